//! Apps whose placements share objects, and users who rearrange them and make mistakes. `oracle::deletions` judges
//! every deletion of their objects.
//!
//! | module | what it does |
//! |---|---|
//! | `objects`, `placements` | what users write, and its manifests |
//! | `controllers` | bind claims, and operate Databases |
//! | `course`, `apps`, `rearrange`, `mistakes`, `operate` | what users do |
//! | `ending`, `data` | what must be true once the faults stop |

mod apps;
mod controllers;
mod course;
mod data;
mod ending;
mod mistakes;
pub(crate) mod objects;
mod operate;
pub(crate) mod placements;
mod rearrange;

pub(crate) use self::course::{Sharing, filter};

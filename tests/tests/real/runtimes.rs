//! Runtimes on a real control plane, whose pods kwok pretends to run: the operator has the rights of deploy/operator
//! and no others, so that a missing one shows.

mod bed;
mod care;
mod deaths;
mod rows;

use windlass_tests::Group;

pub(crate) fn tests() -> Vec<Group> {
    vec![rows::tests(), care::tests(), deaths::tests()]
}

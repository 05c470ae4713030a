//! Tests the objects, references and state of components, and a whole operator.

mod objects;
mod readme;
mod references;
mod state;

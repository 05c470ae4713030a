//! Objects for tests. The tests of the CLI include this module, too.

pub mod placements;
pub mod runs;

//! Objects for tests. The tests of the CLI include this module, too.

pub(crate) mod placements;
pub(crate) mod runs;

//! Lists of cluster names that fit on a line.

/// The maximum number of cluster names in one line.
const NAMED: usize = 8;

/// Joins the first few names, and adds the number of remaining names.
pub fn names(names: &[String]) -> String {
    windlass_api::text::some_of(names, NAMED)
}

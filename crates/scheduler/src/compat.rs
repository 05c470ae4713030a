//! Released items that the product no longer uses. They only keep existing programs compiling.

pub(crate) mod root {

    pub use windlass_api::quantity;
}

//! Released items that the product no longer uses. They only keep existing programs compiling.

pub(crate) mod deletion;

pub(crate) mod report {
    use crate::report::Summary;

    /// The former name of [`Summary`].
    #[deprecated(note = "use `Summary`")]
    pub type Told<'a> = Summary<'a>;
}

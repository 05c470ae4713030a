//! Parts of CEL rules. They use patterns, because Kubernetes 1.30 lacks CEL's `format` library.

/// A CEL expression that checks whether a string is a valid label key.
macro_rules! is_qualified_name {
    ($text:literal) => {
        concat!(
            $text,
            ".matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?",
            "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && ",
            $text,
            ".indexOf('/') <= 253"
        )
    };
}

/// A CEL expression that checks whether a string is a valid label value.
macro_rules! is_label_value {
    ($text:literal) => {
        concat!(
            $text,
            ".matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')"
        )
    };
}

pub(crate) use {is_label_value, is_qualified_name};

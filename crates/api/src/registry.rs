//! The registry of our keys, condition types and reasons. No other product code spells them.
//!
//! An entry declares a constant and its row in the manual. Its comment is the row's text, so its links are relative to
//! the folder of the reference pages. [`crate::reference`] adds the API's enums of conditions and reasons.

/// Declares a constant for each entry, and `ENTRIES` with all their rows.
macro_rules! entries {
    ($($table:literal: $role:ident {
        $(on $object:literal by $writer:literal {
            $($(#[doc = $doc:literal])* $constant:ident = $name:literal, $kind:expr;)*
        })*
    })*) => {
        $($($($(#[doc = $doc])* pub const $constant: &str = $name;)*)*)*

        pub(crate) const ENTRIES: &[super::RegistryEntry] = &[$($($(super::RegistryEntry {
            name: $constant,
            kind: $kind,
            role: super::EntryRole::$role,
            object: $object,
            writer: $writer,
            meaning: concat!($($doc),*),
            table: $table,
        },)*)*)*];
    };
}

pub mod condition_types;
pub mod keys;
pub mod reasons;

/// A key, a condition type or a reason. The descriptions are Markdown.
#[derive(Clone, Copy, Debug)]
pub struct RegistryEntry {
    /// The string in the API.
    pub name: &'static str,
    pub kind: EntryKind,
    pub role: EntryRole,
    /// The object that has it. For a reason, this can be a condition.
    pub object: &'static str,
    pub writer: &'static str,
    pub meaning: &'static str,
    /// The table of the manual that lists it.
    pub table: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    Annotation(ValueFormat),
    Label(ValueFormat),
    /// A property of a cluster.
    Property(ValueFormat),
    Finalizer,
    /// Any other name under our domain, such as that of a controller.
    Identifier,
    Condition,
    Reason,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryRole {
    /// Users set it, directly or with a command.
    Setting,
    /// Windlass writes it, and users must not edit it.
    Record,
}

/// The type of a key's value. The entry's meaning names any special values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueFormat {
    Boolean,
    Digest,
    /// One of a few fixed words.
    Enum,
    Integer,
    Json,
    List,
    Name,
    Text,
    Time,
    Uid,
}

//! The form in which expressions are evaluated.

use crate::pattern::Pattern;
use crate::value::Value;

/// An expression.
#[derive(Debug)]
pub(crate) enum Node {
    Literal(Value),
    /// A top-level field of the object, and the type that its name means if the object lacks it.
    Root(String, Option<Value>),
    /// The variable of a loop, by the number of loops around that loop.
    Variable(usize),
    /// A field or an item: the container, the key, and what the result is.
    Get(Box<[Node; 2]>, FieldAccessMode),
    /// `||` if the flag is true, or else `&&`.
    Logic(Vec<Node>, bool),
    If(Box<[Node; 3]>),
    /// `orValue` if the flag is true, or else `or`.
    Fallback(Box<[Node; 2]>, bool),
    /// Items, and whether each is optional.
    List(Vec<(Node, bool)>),
    /// Keys and values, and whether each value is optional.
    Map(Vec<(Node, Node, bool)>),
    /// A macro: its range, and the expression for each item.
    Loop(Box<[Node; 2]>, ComprehensionKind),
    Matches(Box<Node>, Pattern),
    Call(&'static str, Vec<Node>),
}

/// How a field or an item is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FieldAccessMode {
    Required,
    Optional,
    Test,
}

/// How a macro combines the results for its items.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ComprehensionKind {
    All,
    Exists,
    ExistsOne,
    /// The concatenation of lists, for `map` and `filter`.
    Concat,
    OptMap,
    OptFlatMap,
}

impl Node {
    /// The number of nodes on the longest path to a leaf.
    pub(crate) fn height(&self) -> usize {
        let children: Vec<&Self> = match self {
            Self::Literal(_) | Self::Root(..) | Self::Variable(_) => Vec::new(),
            Self::Get(parts, _) | Self::Fallback(parts, _) | Self::Loop(parts, _) => {
                parts.iter().collect()
            }
            Self::Logic(parts, _) | Self::Call(_, parts) => parts.iter().collect(),
            Self::If(parts) => parts.iter().collect(),
            Self::List(items) => items.iter().map(|(item, _)| item).collect(),
            Self::Map(entries) => entries
                .iter()
                .flat_map(|(key, value, _)| [key, value])
                .collect(),
            Self::Matches(text, _) => vec![text],
        };
        1 + children.into_iter().map(Self::height).max().unwrap_or(0)
    }
}

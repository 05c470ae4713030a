//! The two wordings of a message about an Addon.

use std::fmt;

/// A message about an Addon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// For a condition.
    pub full: String,
    /// For `status.summary`. It doesn't name the placement that the hub has created for the Addon.
    pub plain: String,
}

impl Message {
    /// Adds a sentence.
    pub fn append(&mut self, sentence: &str) {
        for text in [&mut self.full, &mut self.plain] {
            *text = format!("{}. {sentence}", text.trim_end_matches('.'));
        }
    }
}

impl<T: Into<String>> From<T> for Message {
    fn from(text: T) -> Self {
        let full = text.into();
        let plain = full.clone();
        Self { full, plain }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.full)
    }
}

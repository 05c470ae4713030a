//! Limits the memory that reading a file can take.

/// The maximum size of a file, and about what aliases may add to it, in bytes.
pub const LARGEST: usize = 96 * 1024 * 1024;
/// The maximum number of keys and values in a file or a rendered chart. In small maps, they take up to 850 MiB.
pub(super) const MOST_VALUES: usize = 2_000_000;
/// Estimated size of a value in addition to its text. A small map needs more, a large one less.
const EACH: usize = 64;

/// What the documents of a file may take together.
pub struct Budget {
    values: usize,
    /// The bytes of the copies that anchors and aliases need.
    copied: usize,
    most_copied: usize,
}

impl Budget {
    pub(crate) const fn for_aliases(most_copied: usize) -> Self {
        Self {
            values: 0,
            copied: 0,
            most_copied,
        }
    }

    pub(super) fn add_values(&mut self, count: usize) -> Result<(), String> {
        self.values += count;
        match self.values > MOST_VALUES {
            true => Err(format!(
                "there are more than {MOST_VALUES} keys and values up to here; split the input, or leave out a part"
            )),
            false => Ok(()),
        }
    }

    pub(super) fn add_copy(&mut self, size: NodeSize) -> Result<(), String> {
        self.copied += size.bytes + size.values * EACH;
        match self.copied > self.most_copied {
            true => Err(format!(
                "too large after its aliases are expanded: they may add {} MiB; use fewer aliases",
                self.most_copied >> 20
            )),
            false => self.add_values(size.values),
        }
    }
}

impl Default for Budget {
    fn default() -> Self {
        Self::for_aliases(LARGEST)
    }
}

#[derive(Clone, Copy, Default)]
pub(super) struct NodeSize {
    pub values: usize,
    pub bytes: usize,
    /// The levels of maps and lists in the node.
    pub height: usize,
}

impl NodeSize {
    pub(super) fn include(&mut self, part: Self) {
        self.values += part.values;
        self.bytes += part.bytes;
        self.height = self.height.max(part.height + 1);
    }
}

//! Parses chart versions leniently, orders them semantically, and keeps their original spelling.

use std::cmp::Ordering;

use semver::{BuildMetadata, Prerelease, Version};

/// Maximum length of a version, in bytes.
const LONGEST: usize = 256;

/// A version with both its original spelling and its parsed form.
///
/// As in Helm, `v1.2`, `1` and `2024.01.15` parse as 1.2.0, 1.0.0 and 2024.1.15. Archives and tags must be addressed by
/// the original spelling, because the normalized one may not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loose {
    /// The original spelling.
    pub text: String,
    /// The normalized semantic version.
    pub parsed: Version,
}

impl Loose {
    /// Parses a version leniently. Returns `None` if it is invalid.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() > LONGEST {
            return None;
        }
        let rest = text.strip_prefix('v').unwrap_or(text);
        let (rest, build) = split_optional_suffix(rest, '+');
        let (core, pre) = split_optional_suffix(rest, '-');
        let mut numbers = [0_u64; 3];
        let mut parts = core.split('.');
        for (number, part) in numbers.iter_mut().zip(&mut parts) {
            *number = parse_digits(part)?;
        }
        if parts.next().is_some() {
            return None;
        }
        let [major, minor, patch] = numbers;
        let mut parsed = Version::new(major, minor, patch);
        if let Some(pre) = pre {
            parsed.pre = Prerelease::new(pre).ok().filter(|pre| !pre.is_empty())?;
        }
        if let Some(build) = build {
            let build = BuildMetadata::new(build).ok();
            parsed.build = build.filter(|build| !build.is_empty())?;
        }
        Some(Self {
            text: text.to_owned(),
            parsed,
        })
    }

    /// Whether the version has a prerelease suffix, such as `-rc.1`.
    #[must_use]
    pub(crate) fn is_prerelease(&self) -> bool {
        !self.parsed.pre.is_empty()
    }
}

impl Ord for Loose {
    /// Compares by semantic precedence, then by spelling, so that the order is total.
    fn cmp(&self, other: &Self) -> Ordering {
        let meaning = self.parsed.cmp_precedence(&other.parsed);
        meaning.then_with(|| self.text.cmp(&other.text))
    }
}

impl PartialOrd for Loose {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

fn split_optional_suffix(text: &str, at: char) -> (&str, Option<&str>) {
    match text.split_once(at) {
        Some((before, after)) => (before, Some(after)),
        None => (text, None),
    }
}

pub(crate) fn parse_digits(text: &str) -> Option<u64> {
    let plain = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    plain.then(|| text.parse().ok()).flatten()
}

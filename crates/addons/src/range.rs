//! Chooses a chart version from an exact version or a range in Helm's syntax (`^1.2`, `~1.2.0`, `>=1 <2`, `1.2.x`,
//! `1.0 - 1.4`, `1.x || 3.x`).
//!
//! An identical version string always matches. As in Helm, a range includes prereleases only if it names one
//! (`>=1.0.0-0`).

use semver::{Prerelease, Version};
use windlass_api::addon::ChartVersion;

use crate::catalogue::latest;
use crate::version::{Loose, parse_digits};

/// The reason why no version could be chosen.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChoiceError {
    /// The text is neither a version nor a range.
    #[error("spec.chart.version {0:?} is neither a version nor a range such as ^1.2 or >=1.0 <2.0")]
    NotARange(String),
    /// No version matches.
    #[error("the repository offers no version of the chart that matches {0:?}; the newest is {1}")]
    NoMatch(String, String),
    /// The chart has no version that can be placed.
    #[error("the repository offers no version of the chart that can be placed")]
    NoVersion,
    /// The chart has only prereleases, and the Addon didn't request one.
    #[error(
        "the repository has only prereleases of the chart (newest: {0}); to use one, set spec.chart.version to it, or to the range *-0"
    )]
    OnlyPrereleases(String),
    /// The matching version can't be placed.
    #[error("version {0} can't be placed: {1}")]
    Unusable(String, &'static str),
}

/// Returns the best version for `asked`. `versions` must be sorted newest first.
///
/// # Errors
/// If `asked` is invalid, or no usable version matches.
pub fn choose<'a>(
    asked: Option<&str>,
    versions: &'a [ChartVersion],
) -> Result<&'a ChartVersion, ChoiceError> {
    let Some(asked) = asked.map(str::trim).filter(|text| !text.is_empty()) else {
        let newest = latest(versions).ok_or(ChoiceError::NoVersion)?;
        // As in Helm, a range includes prereleases only if it names one.
        return match Loose::parse(&newest.version) {
            Some(version) if version.is_prerelease() => {
                Err(ChoiceError::OnlyPrereleases(newest.version.clone()))
            }
            _ => check_usable(newest),
        };
    };
    if let Some(exact) = versions.iter().find(|version| version.version == asked) {
        return check_usable(exact);
    }
    let range = Range::parse(asked).ok_or_else(|| ChoiceError::NotARange(asked.to_owned()))?;
    let is_offered = |version: &&ChartVersion| {
        version.unavailable.is_none()
            && version.library != Some(true)
            && Loose::parse(&version.version).is_some_and(|loose| range.has(&loose.parsed))
    };
    let mut matching = versions.iter().filter(is_offered);
    let newest = matching
        .clone()
        .find(|version| version.deprecated != Some(true));
    newest.or_else(|| matching.next()).ok_or_else(|| {
        let newest = latest(versions).map_or("none", |latest| &latest.version);
        ChoiceError::NoMatch(asked.to_owned(), newest.to_owned())
    })
}

fn check_usable(version: &ChartVersion) -> Result<&ChartVersion, ChoiceError> {
    use windlass_api::addon::chart::Unavailable;
    let why = match version.unavailable {
        _ if version.library == Some(true) => "it is a library chart, which only other charts use",
        None | Some(Unavailable::ResolvePending) => return Ok(version),
        Some(Unavailable::RemovedFromRepository) => "the repository no longer offers it",
        Some(Unavailable::UnsupportedMediaType) => "its tag does not point to a Helm chart",
    };
    Err(ChoiceError::Unusable(version.version.clone(), why))
}

/// A version range: a list of alternatives, each a list of conditions that must all hold.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Range(Vec<Vec<VersionConstraint>>);

/// One constraint of a range, as an interval.
#[derive(Clone, Debug, PartialEq)]
struct VersionConstraint {
    /// The lower bound, and whether it is inclusive.
    from: Option<(Version, bool)>,
    /// The upper bound, and whether it is inclusive.
    to: Option<(Version, bool)>,
    /// Matches versions outside the interval instead.
    negated: bool,
    names_prerelease: bool,
}

impl Range {
    /// Parses a range. Returns `None` if the text is invalid.
    #[must_use]
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let groups = text
            .split("||")
            .map(parse_constraint_group)
            .collect::<Option<Vec<_>>>()?;
        Some(Self(groups))
    }

    /// Whether the range contains `version`.
    #[must_use]
    pub(crate) fn has(&self, version: &Version) -> bool {
        self.0.iter().any(|group| {
            let named = group.iter().any(|condition| condition.names_prerelease);
            (version.pre.is_empty() || named)
                && group.iter().all(|condition| condition.contains(version))
        })
    }
}

impl VersionConstraint {
    fn contains(&self, version: &Version) -> bool {
        let above = self.from.as_ref().is_none_or(|(from, inclusive)| {
            let order = version.cmp_precedence(from);
            order.is_gt() || (*inclusive && order.is_eq())
        });
        let below = self.to.as_ref().is_none_or(|(to, inclusive)| {
            let order = version.cmp_precedence(to);
            order.is_lt() || (*inclusive && order.is_eq())
        });
        (above && below) != self.negated
    }
}

fn parse_constraint_group(text: &str) -> Option<Vec<VersionConstraint>> {
    if let Some((from, to)) = text.split_once(" - ") {
        return Some(vec![
            parse_constraint(">=", from.trim())?,
            parse_constraint("<=", to.trim())?,
        ]);
    }
    let mut conditions = Vec::new();
    let mut operator = String::new();
    for word in text.split([' ', ',']).filter(|word| !word.is_empty()) {
        let end = word
            .find(|c: char| !"=!<>~^".contains(c))
            .unwrap_or(word.len());
        operator.push_str(&word[..end]);
        if end < word.len() {
            conditions.push(parse_constraint(&operator, &word[end..])?);
            operator.clear();
        }
    }
    (operator.is_empty() && !conditions.is_empty()).then_some(conditions)
}

/// A version that may have missing or wildcard parts, such as `1.2` or `1.x`.
struct PartialVersion {
    numbers: Vec<u64>,
    pre: Prerelease,
}

impl PartialVersion {
    fn parse(text: &str) -> Option<Self> {
        let bare = text.strip_prefix('v').unwrap_or(text);
        let bare = bare.split('+').next().unwrap_or_default();
        let (core, pre) = match bare.split_once('-') {
            Some((core, pre)) => (core, Prerelease::new(pre).ok()?),
            None => (bare, Prerelease::EMPTY),
        };
        let mut numbers = Vec::new();
        let mut is_open = false;
        for part in core.split('.') {
            if matches!(part, "x" | "X" | "*") {
                is_open = true;
            } else if is_open || numbers.len() == 3 {
                return None;
            } else {
                numbers.push(parse_digits(part)?);
            }
        }
        Some(Self { numbers, pre })
    }

    fn number_at(&self, place: usize) -> u64 {
        self.numbers.get(place).copied().unwrap_or(0)
    }

    /// Returns the version with missing parts set to zero.
    fn lower_bound(&self) -> Version {
        let mut version = Version::new(self.number_at(0), self.number_at(1), self.number_at(2));
        version.pre = self.pre.clone();
        version
    }

    /// Returns the lowest later version, including prereleases, that differs in the first `places` numbers. Returns
    /// `None` if `places` is zero, which means that there is no upper bound.
    fn upper_bound(&self, places: usize) -> Option<Version> {
        let mut numbers = [self.number_at(0), self.number_at(1), self.number_at(2)];
        let place = places.checked_sub(1)?;
        numbers[place] = numbers[place].saturating_add(1);
        numbers[place + 1..].fill(0);
        let mut version = Version::new(numbers[0], numbers[1], numbers[2]);
        version.pre = Prerelease::new("0").ok()?;
        Some(version)
    }
}

fn parse_constraint(operator: &str, text: &str) -> Option<VersionConstraint> {
    let partial = PartialVersion::parse(text)?;
    let given = partial.numbers.len();
    let lowest = partial.lower_bound();
    let whole = given == 3;
    let within = |places: usize| {
        let to = partial.upper_bound(places).map(|to| (to, false));
        (Some((lowest.clone(), true)), to)
    };
    let exactly = || {
        if whole {
            (Some((lowest.clone(), true)), Some((lowest.clone(), true)))
        } else {
            within(given)
        }
    };
    let (from, to) = match operator {
        "" | "=" | "==" | "!=" => exactly(),
        "~" | "~>" => within(given.min(2)),
        "^" => {
            let first = partial.numbers.iter().position(|number| *number > 0);
            within(first.map_or(given, |first| first + 1))
        }
        ">=" | "=>" => (Some((lowest, true)), None),
        "<" => (None, Some((lowest, false))),
        ">" if whole => (Some((lowest, false)), None),
        ">" => (Some((partial.upper_bound(given)?, true)), None),
        "<=" | "=<" if whole => (None, Some((lowest, true))),
        "<=" | "=<" => (None, partial.upper_bound(given).map(|to| (to, false))),
        _ => return None,
    };
    Some(VersionConstraint {
        from,
        to,
        negated: operator == "!=",
        names_prerelease: !partial.pre.is_empty(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use windlass_api::addon::chart::Unavailable;

    #[test]
    fn ranges_match_the_same_versions_as_in_helm() {
        let rows: &[(&str, &[&str], &[&str])] = &[
            ("1.2.3", &["1.2.3", "v1.2.3"], &["1.2.4", "1.2.3-rc.1"]),
            ("v1.2.3", &["1.2.3"], &["1.2.4"]),
            ("=1.2.3", &["1.2.3"], &["1.2.4"]),
            ("1.2", &["1.2.0", "1.2.9"], &["1.3.0", "1.1.9"]),
            ("1.2.x", &["1.2.0", "1.2.9"], &["1.3.0"]),
            ("1.x", &["1.0.0", "1.9.9"], &["2.0.0", "0.9.0"]),
            ("*", &["0.0.1", "9.9.9"], &["1.0.0-rc.1"]),
            ("!=1.2.3", &["1.2.4"], &["1.2.3"]),
            ("!=1.2", &["1.3.0"], &["1.2.0", "1.2.7"]),
            (">1.2.3", &["1.2.4"], &["1.2.3"]),
            (">1.2", &["1.3.0"], &["1.2.9"]),
            (">=1.2", &["1.2.0", "2.0.0"], &["1.1.9"]),
            ("<1.2", &["1.1.9"], &["1.2.0"]),
            ("<=1.2", &["1.2.9"], &["1.3.0"]),
            ("<=1.2.3", &["1.2.3"], &["1.2.4"]),
            ("~1.2.3", &["1.2.3", "1.2.9"], &["1.2.2", "1.3.0"]),
            ("~1", &["1.0.0", "1.9.0"], &["2.0.0"]),
            ("^1.2.3", &["1.2.3", "1.9.0"], &["1.2.2", "2.0.0"]),
            ("^0.2.3", &["0.2.3", "0.2.9"], &["0.3.0", "1.0.0"]),
            ("^0.0.3", &["0.0.3"], &["0.0.4"]),
            ("^0.0", &["0.0.0", "0.0.9"], &["0.1.0"]),
            ("^0", &["0.9.0"], &["1.0.0"]),
            (">=1.0 <2.0", &["1.5.0"], &["2.0.0", "0.9.0"]),
            (">= 1.0, < 2.0", &["1.5.0"], &["2.0.0", "0.9.0"]),
            ("1.2 - 1.4.5", &["1.2.0", "1.4.5"], &["1.4.6", "1.1.0"]),
            ("1.x || >=3", &["1.5.0", "3.0.0"], &["2.0.0"]),
            (
                ">=1.0.0-0",
                &["1.0.0-rc.1", "1.1.0-beta", "1.1.0"],
                &["0.9.0"],
            ),
            (
                "^1.2.3-0",
                &["1.2.3-rc.1", "1.5.0-rc.1"],
                &["2.0.0-rc.1", "2.0.0"],
            ),
            ("<2.0.0-0", &["1.9.0"], &["2.0.0-rc.1"]),
            ("*-0", &["1.1.0-rc.1", "0.0.1"], &[]),
            (">=0-0", &["1.1.0-rc.1"], &[]),
            ("^1-0", &["1.0.0-rc.1", "1.1.0-rc.1"], &["2.0.0-rc.1"]),
            ("~1-0", &["1.1.0-rc.1"], &["2.0.0", "0.9.0"]),
            ("1.x-0", &["1.1.0-rc.1"], &["2.0.0"]),
            (
                ">=1.2-beta",
                &["1.2.0-beta", "1.2.0-rc.1", "2.0.0"],
                &["1.2.0-alpha", "1.1.9"],
            ),
            (
                "~1.2.3-rc.1",
                &["1.2.3-rc.2", "1.2.9"],
                &["1.3.0-rc.1", "1.2.3-beta"],
            ),
        ];
        for (text, inside, outside) in rows {
            let range = Range::parse(text).unwrap_or_else(|| panic!("{text} is a range"));
            let has = |version: &str| range.has(&Loose::parse(version).expect("a version").parsed);
            for version in *inside {
                assert!(has(version), "{version} is in {text}");
            }
            for version in *outside {
                assert!(!has(version), "{version} is not in {text}");
            }
        }
    }

    #[test]
    fn invalid_ranges_are_rejected() {
        for text in [
            "latest", "1.2.3.4", ">", "", "1.x.3", "a || 1", ">>1", "1.2.3 ||", "^^1", "-1",
        ] {
            assert_eq!(Range::parse(text), None, "{text:?}");
        }
    }

    fn version(text: &str) -> ChartVersion {
        ChartVersion {
            version: text.to_owned(),
            ..ChartVersion::default()
        }
    }

    #[test]
    fn newest_matching_version_is_chosen() {
        let mut offered: Vec<ChartVersion> = ["3.0.0-rc.1", "v2.1", "2.0.0", "1.1.0", "1.0.0"]
            .map(version)
            .into();
        offered[2].deprecated = Some(true);
        let chosen = |asked| choose(asked, &offered).map(|version| version.version.as_str());
        for (asked, expected) in [
            (None, "v2.1"),
            (Some("  "), "v2.1"),
            (Some("*"), "v2.1"),
            (Some("2.1.0"), "v2.1"),
            (Some("~2.0"), "2.0.0"),
            (Some("1.x"), "1.1.0"),
            (Some("3.0.0-rc.1"), "3.0.0-rc.1"),
            (Some(">=2.0.0-0"), "3.0.0-rc.1"),
        ] {
            assert_eq!(chosen(asked), Ok(expected), "{asked:?}");
        }
        assert_eq!(
            chosen(Some("newest")),
            Err(ChoiceError::NotARange("newest".into()))
        );
        assert_eq!(
            chosen(Some(">=4")),
            Err(ChoiceError::NoMatch(">=4".into(), "v2.1".into()))
        );
        assert_eq!(choose(None, &[]), Err(ChoiceError::NoVersion));
        assert_eq!(
            choose(None, &offered[..1]),
            Err(ChoiceError::OnlyPrereleases("3.0.0-rc.1".into()))
        );
    }

    #[test]
    fn library_and_unavailable_versions_are_not_chosen() {
        let mut offered: Vec<ChartVersion> = ["3.0.0", "2.0.0", "1.0.0"].map(version).into();
        offered[0].unavailable = Some(Unavailable::UnsupportedMediaType);
        offered[1].library = Some(true);
        assert_eq!(
            choose(Some("*"), &offered).map(|v| v.version.as_str()),
            Ok("1.0.0")
        );
        for asked in ["3.0.0", "2.0.0"] {
            let refused = choose(Some(asked), &offered);
            assert!(
                matches!(refused, Err(ChoiceError::Unusable(..))),
                "{refused:?}"
            );
        }
    }
}

//! Selects the version of an Addon's chart from the AddonCharts. Pure.

use jiff::SignedDuration;
use kube::ResourceExt;
use windlass_addons::placed::{Outcome, Why};
use windlass_addons::range::{ChoiceError, choose as newest};
use windlass_addons::version::Loose;
use windlass_api::addon::placed::UpdatePolicy;
use windlass_api::addon::{Addon, AddonChart, AddonStatus, ChartVersion};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{ObjectKey, text};
use windlass_cluster::clock;
use windlass_status::conditions::{find, is_true};

use super::catalogue;
use crate::caches::addons::AddonCaches;

/// How long the search for a missing version may take before the status reports another reason.
const LOOKUP_TIMEOUT: SignedDuration = SignedDuration::from_mins(2);

/// The selected version.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ChosenVersion {
    /// The version. If the catalogue no longer lists it, only its version string is known.
    pub version: ChartVersion,
    /// Whether the Addon keeps the version that is already rendered, regardless of what the repository offers.
    pub is_kept: bool,
    /// The repository now offers another chart under the name of the rendered version.
    pub is_republished: bool,
    /// A newer version that could be rolled out but is not.
    pub held_back: Option<String>,
}

/// Selects the chart version. A version that was selected for the same spec stays, unless the Addon follows new
/// versions. This holds even if the repository or chart no longer exists.
///
/// # Errors
/// What the Addon waits for, or what the user must fix.
pub(super) fn choose_version(
    caches: &AddonCaches,
    addon: &Addon,
    known: &AddonStatus,
) -> Result<ChosenVersion, Outcome> {
    let asked = &addon.spec.chart;
    let chart = catalogue::cached_chart(caches, &asked.repository, &asked.name);
    let versions = chart
        .as_ref()
        .map_or(&[][..], |chart| chart.spec.versions.as_slice());
    choose_version_among(addon, known, versions)
        .map_err(|error| explain_choice_error(caches, addon, chart.as_deref(), &error))
}

/// Like [`choose_version`], but follows no newer version.
pub(super) fn choose_running_version(
    caches: &AddonCaches,
    addon: &Addon,
    known: &AddonStatus,
) -> Result<ChosenVersion, Outcome> {
    let chosen = choose_version(caches, addon, known)?;
    if known.version.as_ref() == Some(&chosen.version.version) {
        return Ok(chosen);
    }
    let mut pinned = addon.clone();
    pinned.spec.update_policy = None;
    choose_version(caches, &pinned, known)
}

/// Like [`choose_version`], but takes the available versions as an argument.
pub(super) fn choose_version_among(
    addon: &Addon,
    known: &AddonStatus,
    versions: &[ChartVersion],
) -> Result<ChosenVersion, ChoiceError> {
    let asked = &addon.spec.chart;
    let follows = addon.spec.update_policy == Some(UpdatePolicy::Automatic);
    let offered = newest(asked.version.as_deref(), versions);
    let same = known.chosen_for.as_ref() == Some(asked);
    let kept = known.version.as_deref().filter(|_| same);
    match (kept, offered) {
        (Some(kept), Ok(offered)) => {
            let is_upgrade = is_newer(offered, kept)
                || offered.version == kept && is_republished(offered, known);
            Ok(if is_upgrade && follows {
                use_offered_version(offered)
            } else {
                ChosenVersion {
                    held_back: is_upgrade.then(|| offered.version.clone()),
                    ..keep_rendered_version(kept, versions, known)
                }
            })
        }
        (Some(kept), Err(_)) => Ok(keep_rendered_version(kept, versions, known)),
        (None, Ok(offered)) => Ok(use_offered_version(offered)),
        (None, Err(error)) => Err(error),
    }
}

fn use_offered_version(offered: &ChartVersion) -> ChosenVersion {
    ChosenVersion {
        version: offered.clone(),
        is_kept: false,
        is_republished: false,
        held_back: None,
    }
}

/// Keeps the rendered chart pinned. To render it again, the hub downloads exactly that chart.
fn keep_rendered_version(
    kept: &str,
    versions: &[ChartVersion],
    known: &AddonStatus,
) -> ChosenVersion {
    let listed = versions.iter().find(|version| version.version == kept);
    ChosenVersion {
        version: ChartVersion {
            version: kept.to_owned(),
            digest: known.chart_digest.clone(),
            ..listed.cloned().unwrap_or_default()
        },
        is_kept: true,
        is_republished: listed.is_some_and(|listed| is_republished(listed, known)),
        held_back: None,
    }
}

/// Whether a version is higher than the current one. If a repository withdraws a version, Addons do not go back to an
/// older one.
fn is_newer(offered: &ChartVersion, kept: &str) -> bool {
    match (Loose::parse(&offered.version), Loose::parse(kept)) {
        (Some(offered), Some(kept)) => offered.parsed.cmp_precedence(&kept.parsed).is_gt(),
        _ => offered.version != kept,
    }
}

/// Whether the repository now offers a different chart under the rendered version.
fn is_republished(offered: &ChartVersion, known: &AddonStatus) -> bool {
    let bare = |digest: &str| digest.trim_start_matches("sha256:").to_ascii_lowercase();
    matches!((&offered.digest, &known.chart_digest), (Some(is), Some(was)) if bare(is) != bare(was))
}

fn has_omitted_versions(chart: &AddonChart) -> bool {
    chart.spec.omitted_versions.is_some()
}

fn explain_choice_error(
    caches: &AddonCaches,
    addon: &Addon,
    chart: Option<&AddonChart>,
    error: &ChoiceError,
) -> Outcome {
    let asked = &addon.spec.chart;
    let name = &asked.repository;
    let Some(repository) = caches.repositories.get(&ObjectKey::cluster(name)) else {
        let message = format!(
            "AddonRepository {name} does not exist; create it, or correct spec.chart.repository"
        );
        return Outcome::Waits(Why::new(reasons::REPOSITORY_NOT_FOUND, message));
    };
    if let ChoiceError::NotARange(_) = error {
        return Outcome::Refused(Why::new(reasons::INVALID_VERSION, error.to_string()));
    }
    let status = repository.status.as_ref();
    let conditions = status
        .and_then(|status| status.conditions.as_deref())
        .unwrap_or_default();
    if !is_true(conditions, condition_types::SYNCED) {
        let reported = find(conditions, condition_types::SYNCED)
            .or_else(|| find(conditions, condition_types::READY));
        let why = reported.map_or("it has not been read yet", |reported| {
            reported.message.as_str()
        });
        let message = format!("the charts of AddonRepository {name} are not known: {why}");
        return Outcome::Waits(Why::new(reasons::REPOSITORY_NOT_READY, message));
    }
    if let (ChoiceError::NoMatch(..), true) = (error, chart.is_some_and(has_omitted_versions))
        && let Some(exact) = asked.version.as_deref().and_then(Loose::parse)
    {
        let generation = addon.metadata.generation.unwrap_or_default();
        let uid = addon.uid().unwrap_or_default();
        let words = format!("{uid} {generation} {}", exact.text);
        let asked_at = caches.wanted.request_read(name, &addon.name_any(), words);
        let read = status.and_then(|status| status.last_successful_sync_time.as_ref());
        let was_read = read.is_some_and(|read| read.0 > asked_at);
        let is_read = repository.spec.suspend != Some(true)
            && clock::now().duration_since(asked_at) < LOOKUP_TIMEOUT;
        if is_read && !was_read {
            let message = format!(
                "Searching the repository for version {}, which the AddonChart does not list.",
                exact.text
            );
            return Outcome::Waits(Why::new(reasons::VERSION_LOOKED_FOR, message));
        }
    }
    if chart.is_none() {
        let message = format!(
            "AddonRepository {name} offers no chart {}; see kubectl get addoncharts",
            asked.name
        );
        return Outcome::Refused(Why::new(reasons::CHART_NOT_FOUND, message));
    }
    let mut message = error.to_string();
    if let (ChoiceError::NoMatch(..), Some(omitted)) =
        (error, chart.and_then(|chart| chart.spec.omitted_versions))
    {
        message = format!(
            "{message}; the AddonChart omits {}. To use an omitted version, write it exactly as the \
             repository does, or raise spec.maxVersions of AddonRepository {name}",
            text::count(omitted, "older version")
        );
    }
    Outcome::Refused(Why::new(reasons::VERSION_NOT_FOUND, message))
}

#[cfg(test)]
mod tests {
    use windlass_api::addon::placed::ChartChoice;

    use super::*;

    /// Selects from `offers` (each `VERSION DIGEST`) for `range`. `runs` is the previous range and the running version.
    /// Returns the selected version, its digest, and the version that is held back.
    fn chosen(
        range: &str,
        policy: UpdatePolicy,
        runs: Option<(&str, &str)>,
        offers: &[&str],
    ) -> String {
        let mut addon = Addon::default();
        addon.spec.chart = ChartChoice {
            version: Some(range.to_owned()),
            ..ChartChoice::default()
        };
        addon.spec.update_policy = Some(policy);
        let mut known = AddonStatus::default();
        if let Some((of, what)) = runs {
            let (version, digest) = what.split_once(' ').expect("two words");
            known.version = Some(version.to_owned());
            known.chart_digest = Some(digest.to_owned());
            known.chosen_for = Some(ChartChoice {
                version: Some(of.to_owned()),
                ..ChartChoice::default()
            });
        }
        let versions: Vec<ChartVersion> = offers
            .iter()
            .map(|offer| {
                let (version, digest) = offer.split_once(' ').expect("two words");
                ChartVersion {
                    version: version.to_owned(),
                    digest: Some(digest.to_owned()),
                    ..ChartVersion::default()
                }
            })
            .collect();
        let Ok(chosen) = choose_version_among(&addon, &known, &versions) else {
            return "none".to_owned();
        };
        let mut words = vec![
            chosen.version.version,
            chosen.version.digest.unwrap_or_default(),
        ];
        words.extend(chosen.is_kept.then(|| "kept".to_owned()));
        words.extend(chosen.is_republished.then(|| "republished".to_owned()));
        words.extend(chosen.held_back.map(|other| format!("not {other}")));
        words.join(" ")
    }

    #[test]
    fn version_choice_follows_range_policy_and_running_version() {
        use UpdatePolicy::{Automatic, Manual};
        let both = ["1.1.0 b", "1.0.0 a"];
        let runs = |of, what| Some((of, what));
        for (what, range, policy, runs, offers, expected) in [
            ("nothing runs", "^1", Manual, None, &both[..], "1.1.0 b"),
            ("one version", "1.0.0", Manual, None, &both, "1.0.0 a"),
            ("none fits", "^2", Manual, None, &both, "none"),
            (
                "news",
                "^1",
                Manual,
                runs("^1", "1.0.0 a"),
                &both,
                "1.0.0 a kept not 1.1.0",
            ),
            (
                "news, followed",
                "^1",
                Automatic,
                runs("^1", "1.0.0 a"),
                &both,
                "1.1.0 b",
            ),
            (
                "asked for anew",
                "~1.1",
                Manual,
                runs("^1", "1.0.0 a"),
                &both,
                "1.1.0 b",
            ),
            (
                "no news",
                "^1",
                Automatic,
                runs("^1", "1.1.0 b"),
                &both,
                "1.1.0 b kept",
            ),
            (
                "a pin",
                "1.0.0",
                Automatic,
                runs("1.0.0", "1.0.0 a"),
                &both,
                "1.0.0 a kept",
            ),
            (
                "no catalogue",
                "^1",
                Automatic,
                runs("^1", "1.0.0 a"),
                &[],
                "1.0.0 a kept",
            ),
            (
                "no catalogue, asked for anew",
                "^2",
                Automatic,
                runs("^1", "1.0.0 a"),
                &[],
                "none",
            ),
            (
                "published anew",
                "^1",
                Manual,
                runs("^1", "1.1.0 was"),
                &both,
                "1.1.0 was kept republished not 1.1.0",
            ),
            (
                "published anew, followed",
                "^1",
                Automatic,
                runs("^1", "1.1.0 was"),
                &both,
                "1.1.0 b",
            ),
        ] {
            assert_eq!(chosen(range, policy, runs, offers), expected, "{what}");
        }
    }
}

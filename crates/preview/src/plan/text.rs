//! Formats the preview of a placement.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use windlass_api::text;
use windlass_plan::identifier::id_of;
use windlass_views::table::{cells, line, table};

use super::ending;
use super::gates::Gates;
pub use super::names::names;
use crate::forecast::deletions::Deletion;
use crate::forecast::hooks::HookGroup;
use crate::forecast::moves::Moves;
use crate::forecast::{
    Blame, Change, Cluster, Decided, End, Fate, Fault, Kind, Preview, Rollout, Variant, Version,
};

/// The preview of a new or changed placement.
pub(crate) fn format_preview(
    preview: &Preview,
    gates: Option<&Gates>,
    moves: &Moves,
    warnings: &[String],
) -> String {
    let mut text = heading(preview, fate(preview, false), warnings);
    text.extend(preview.scheduled.as_ref().map(ending::condition_line));
    text.extend(preview.deleting.as_ref().map(ending::of));
    text.extend(
        preview
            .decided
            .as_ref()
            .map(|found| format_decision(found, gates, moves)),
    );
    text
}

/// Formats the start of the preview for deleting a placement that is not terminating yet.
pub(crate) fn format_deletion_preview(
    preview: &Preview,
    warnings: &[String],
    deletions: &[Deletion],
) -> String {
    let text = heading(preview, fate(preview, true), warnings);
    match deletions.is_empty() && warnings.is_empty() {
        true => text + "no object would be deleted on any cluster\n",
        false => text,
    }
}

/// What becomes of the placement itself.
pub(super) const fn fate(preview: &Preview, deletes: bool) -> &'static str {
    match preview.deleting {
        _ if deletes => "would be deleted",
        Some(_) => "is being deleted",
        None if preview.exists => "exists",
        None => "would be new",
    }
}

fn heading(preview: &Preview, state: &str, warnings: &[String]) -> String {
    let name = match &preview.namespace {
        Some(namespace) => format!("{namespace}/{}", preview.name),
        None => preview.name.clone(),
    };
    format!("{} {name}: {state}\n", preview.kind) + &warning_lines(warnings)
}

pub fn warning_lines(warnings: &[String]) -> String {
    let one = |warning: &String| format!("warning: {}\n", line(warning));
    warnings.iter().map(one).collect()
}

pub(super) fn resources_line(count: usize, version: &Version) -> String {
    let state = if version.new { "new" } else { "unchanged" };
    format!("Resources: {count}, {state} (version {})\n", version.index)
}

fn format_decision(decided: &Decided, gates: Option<&Gates>, moves: &Moves) -> String {
    let mut text = resources_line(decided.resources.len(), &decided.snapshot);
    text.push_str("\nCLUSTERS\n");
    text.push_str(&format_clusters(&decided.clusters));
    text.push_str(&manifests_section(decided));
    text.push_str("\nCHANGES\n");
    text.push_str(&warning_lines(&decided.idle_overrides));
    for pending in &decided.pending {
        let _ = writeln!(
            text,
            "the hub has not processed {pending} yet; this preview includes it, and the clusters that it changes \
             wait for that"
        );
    }
    text.push_str(&format_rollout(&decided.rollout, gates));
    text.push_str(&super::moves::text(moves, true));
    text.extend(gates.map(|gates| gates.text(true)));
    if !decided.update_runs.is_empty() {
        text.push_str("\nUPDATE RUNS\n");
    }
    for run in &decided.update_runs {
        let _ = write!(text, "{}: {}", run.name, line(&run.message));
        let next = text::list(&run.clusters);
        let _ = match next.is_empty() {
            true => writeln!(text),
            false => writeln!(text, "; next: {next}"),
        };
    }
    text.push_str("\nSTATUS AT THE END\n");
    text.extend(decided.conditions.iter().map(ending::condition_line));
    text
}

pub(crate) fn format_hooks(groups: &[HookGroup]) -> String {
    let mut text = String::new();
    for group in groups {
        let _ = writeln!(text, "on {}:", names(&group.clusters));
        for hook in &group.hooks {
            let _ = writeln!(text, "  {}: {}", hook.event, line(&hook.object));
        }
    }
    match text.is_empty() {
        true => text,
        false => format!("\nHOOKS\n{text}"),
    }
}

fn format_clusters(clusters: &[Cluster]) -> String {
    if clusters.is_empty() {
        return "there are no clusters\n".to_owned();
    }
    let (unpicked, others): (Vec<_>, Vec<_>) =
        clusters.iter().partition(|one| one.fate == Fate::Unpicked);
    let mut rows = vec![cells(["CLUSTER", "FATE", "AFFINITY", "SPREAD", "WHY NOT"])];
    for cluster in others.iter().chain(&unpicked) {
        let score = |score: Option<i32>| score.map_or("-".to_owned(), |score| score.to_string());
        let (fate, why) = match cluster.fate {
            Fate::Picked => ("picked", String::new()),
            Fate::Kept => ("kept", String::new()),
            Fate::Dropped => ("dropped", line(&cluster.reason)),
            Fate::Unpicked => ("not picked", line(&cluster.reason)),
        };
        rows.push(cells([
            &cluster.name,
            fate,
            &score(cluster.affinity_score),
            &score(cluster.topology_spread_score),
            &why,
        ]));
    }
    table(&rows)
}

pub(super) fn manifests_section(decided: &Decided) -> String {
    let mut text = "\nMANIFESTS\n".to_owned();
    for variant in &decided.variants {
        text.push_str(&of_variant(variant, &decided.clusters));
    }
    if decided.variants.is_empty() {
        text.push_str("no cluster gets any manifests\n");
    }
    text
}

/// The manifests that a group of clusters gets.
pub fn of_variant(variant: &Variant, clusters: &[Cluster]) -> String {
    if let Some(fault) = &variant.fault {
        return format_render_fault(fault, &variant.clusters, clusters);
    }
    let mut text = format!("on {}:\n", names(&variant.clusters));
    if let Some(manifests) = &variant.manifests {
        for manifest in manifests {
            let yaml = windlass_files::yaml::write(manifest).unwrap_or_default();
            let _ = writeln!(text, "---\n{}", yaml.trim_end());
        }
        return text;
    }
    for resource in &variant.resources {
        let changed = if resource.changed {
            ", changed by overrides"
        } else {
            ""
        };
        let _ = writeln!(text, "  {}{changed}", id_of(&resource.id));
    }
    if variant.resources.is_empty() {
        text.push_str("  nothing\n");
    }
    for left_out in &variant.left_out {
        let _ = writeln!(text, "  {}, left out by overrides", id_of(left_out));
    }
    text
}

pub(super) const fn blame(fault: &Fault) -> &'static str {
    match fault.error_in {
        Blame::Overrides => "the overrides can't be applied",
        Blame::Resources => "the resources can't be placed",
    }
}

/// The text for clusters whose manifests can't be rendered. They keep their current version.
fn format_render_fault(fault: &Fault, on: &[String], clusters: &[Cluster]) -> String {
    let what = blame(fault);
    let kept: BTreeSet<&str> = clusters
        .iter()
        .filter(|cluster| cluster.fate == Fate::Kept)
        .map(|cluster| cluster.name.as_str())
        .collect();
    let (old, new): (Vec<String>, Vec<String>) = on
        .iter()
        .cloned()
        .partition(|cluster| kept.contains(cluster.as_str()));
    let mut text = String::new();
    for (clusters, outcome) in [(old, "keeps its current version"), (new, "gets nothing")] {
        if !clusters.is_empty() {
            let _ = writeln!(
                text,
                "on {}:\n  {outcome}, because {what}: {}",
                names(&clusters),
                line(&fault.error)
            );
        }
    }
    text
}

pub(super) fn format_rollout(rollout: &Rollout, gates: Option<&Gates>) -> String {
    let mut text = String::new();
    for (number, step) in rollout.steps.iter().enumerate() {
        let _ = writeln!(text, "{}. {}", number + 1, describe_step(step, names));
    }
    text + &end(rollout, gates)
}

fn describe_end(rollout: &Rollout, names: fn(&[String]) -> String) -> String {
    let mut text = String::new();
    match &rollout.end {
        End::Complete if rollout.steps.is_empty() => text.push_str("nothing changes on any cluster\n"),
        End::Complete => text.push_str(
            "Each step starts when the clusters of the previous step are ready. This preview assumes that they \
             become ready.\n",
        ),
        End::External if !rollout.steps.is_empty() => text.push_str(
            "nothing else changes without an update run\n",
        ),
        End::External => text.push_str(
            "nothing changes without an update run\n",
        ),
        End::Stuck {
            waiting,
            silent,
            failing,
            refusing,
        } => {
            text.push_str(if waiting.is_empty() {
                "Then the rollout ends, but not all clusters are updated.\n"
            } else {
                "Then the rollout stops at the limits of the strategy.\n"
            });
            for (what, clusters) in [
                ("waiting", waiting),
                ("not answering", silent),
                ("failing because of their overrides", failing),
                ("failing because of the resources", refusing),
            ] {
                if !clusters.is_empty() {
                    let _ = writeln!(text, "  {what}: {}", names(clusters));
                }
            }
        }
        End::Unknown => text.push_str("The rollout continues, but this preview ends here.\n"),
    }
    text
}

/// Describes how a rollout ends, and its bake time, in one or more lines.
pub fn end(rollout: &Rollout, gates: Option<&Gates>) -> String {
    let mut text = describe_gated_end(rollout, gates, names);
    text.extend(bake_sentence(rollout).map(|it| it + "\n"));
    text
}

pub(super) fn bake_sentence(rollout: &Rollout) -> Option<String> {
    Some(format!(
        "The first clusters must stay available for {} s before the others follow \
         (unavailablePeriodSeconds).",
        rollout.bake_seconds?
    ))
}

pub(super) fn describe_gated_end(
    rollout: &Rollout,
    gates: Option<&Gates>,
    names: fn(&[String]) -> String,
) -> String {
    let Some(Gates {
        forecast,
        run_unknown,
    }) = gates
    else {
        return describe_end(rollout, names);
    };
    let sentence = match &rollout.end {
        End::External if *run_unknown => {
            "this preview can't show whether the class starts an update run"
        }
        End::External if forecast.run.is_some() && forecast.holds_back => {
            "the hub starts an update run, and clusters wait for its gates"
        }
        End::External if forecast.run.is_some() => "the hub starts an update run",
        End::External if forecast.no_run.is_some() || !forecast.problems.is_empty() => {
            "the hub starts no new update run now"
        }
        End::Stuck { .. } if forecast.holds_back => {
            let first = match rollout.steps.is_empty() {
                true => "Nothing changes now: the rollout waits for its gates.",
                false => "Then the rollout waits for its gates.",
            };
            let usual = describe_end(rollout, names);
            let clusters = usual.split_once('\n').map_or("", |(_, rest)| rest);
            return format!("{first}\n{clusters}");
        }
        _ => return describe_end(rollout, names),
    };
    format!("{sentence}\n")
}

/// The changes in one step of a rollout.
pub fn describe_step(step: &[Change], names: fn(&[String]) -> String) -> String {
    let kinds = [
        (Kind::Add, "add"),
        (Kind::Update, "update"),
        (Kind::Remove, "remove"),
    ];
    let parts = kinds.iter().filter_map(|(kind, word)| {
        let clusters = step.iter().filter(|change| change.kind == *kind);
        let clusters: Vec<String> = clusters.map(|change| change.cluster.clone()).collect();
        (!clusters.is_empty()).then(|| format!("{word} {}", names(&clusters)))
    });
    parts.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use crate::forecast::Resource;
    use serde_json::json;
    use windlass_api::Condition;
    use windlass_api::placement::ResourceIdentifier;

    use super::*;

    fn cluster(name: &str, fate: Fate, score: Option<i32>, reason: &str) -> Cluster {
        Cluster {
            name: name.to_owned(),
            fate,
            affinity_score: score,
            topology_spread_score: score.map(|_| -1),
            reason: reason.to_owned(),
            why_not: None,
        }
    }

    fn id(kind: &str, namespace: Option<&str>, name: &str) -> ResourceIdentifier {
        ResourceIdentifier {
            kind: kind.to_owned(),
            namespace: namespace.map(str::to_owned),
            name: name.to_owned(),
            ..ResourceIdentifier::default()
        }
    }

    fn preview() -> Preview {
        let change = |cluster: &str, kind| Change {
            cluster: cluster.to_owned(),
            kind,
        };
        let resource = |id, changed| Resource { id, changed };
        let web = id("Namespace", None, "web");
        Preview {
            kind: "ClusterResourcePlacement".to_owned(),
            namespace: None,
            name: "web".to_owned(),
            exists: true,
            deleting: None,
            has_scheduling_notes: false,
            held_edit: None,
            scheduled: serde_json::from_value(json!({"type": "ClusterResourcePlacementScheduled",
                "status": "True", "reason": "SchedulingPolicyFulfilled", "message": "found\n2",
                "lastTransitionTime": "2026-01-01T00:00:00Z"}))
            .unwrap(),
            decided: Some(Decided {
                snapshot: Version {
                    name: "web-1-snapshot".to_owned(),
                    index: 1,
                    new: true,
                },
                resources: vec![web.clone(), id("ConfigMap", Some("web"), "c")],
                clusters: vec![
                    cluster("new", Fate::Picked, Some(50), "picked"),
                    cluster("old", Fate::Kept, Some(0), "picked"),
                    cluster("gone", Fate::Dropped, None, "tainted"),
                    cluster(
                        "other",
                        Fate::Unpicked,
                        Some(3),
                        "does not score high enough",
                    ),
                ],
                variants: vec![
                    Variant {
                        clusters: vec!["new".to_owned()],
                        resources: vec![resource(web.clone(), true)],
                        left_out: vec![id("ConfigMap", Some("web"), "c")],
                        manifests: None,
                        fault: None,
                    },
                    Variant {
                        clusters: vec!["old".to_owned()],
                        resources: vec![resource(web, false)],
                        left_out: Vec::new(),
                        manifests: Some(vec![json!({"kind": "Namespace"})]),
                        fault: None,
                    },
                ],
                pending: Vec::new(),
                idle_overrides: vec!["ResourceOverride web/o has no effect: why".to_owned()],
                rollout: Rollout {
                    bake_seconds: None,
                    endless_wait: None,
                    steps: vec![
                        vec![change("new", Kind::Add), change("gone", Kind::Remove)],
                        vec![change("old", Kind::Update)],
                    ],
                    end: End::Complete,
                },
                update_runs: vec![crate::forecast::RunStep {
                    name: "june".to_owned(),
                    message: "Stage canary is updating".to_owned(),
                    clusters: vec!["old".to_owned()],
                }],
                conditions: vec![Condition {
                    type_: "ClusterResourcePlacementAvailable".to_owned(),
                    status: "True".to_owned(),
                    reason: "ResourceAvailable".to_owned(),
                    message: "on 2 clusters".to_owned(),
                    observed_generation: None,
                    last_transition_time: windlass_api::Time(jiff::Timestamp::UNIX_EPOCH),
                }],
            }),
        }
    }

    #[test]
    fn plan_output_includes_every_section() {
        let expected = "\
ClusterResourcePlacement web: exists
warning: spec.x is dropped
ClusterResourcePlacementScheduled=True (SchedulingPolicyFulfilled): found 2
Resources: 2, new (version 1)

CLUSTERS
CLUSTER   FATE         AFFINITY   SPREAD   WHY NOT
new       picked       50         -1
old       kept         0          -1
gone      dropped      -          -        tainted
other     not picked   3          -1       does not score high enough

MANIFESTS
on new:
  Namespace web, changed by overrides
  ConfigMap web/c, left out by overrides
on old:
---
kind: Namespace

CHANGES
warning: ResourceOverride web/o has no effect: why
1. add new; remove gone
2. update old
Each step starts when the clusters of the previous step are ready. This preview assumes that they become ready.

UPDATE RUNS
june: Stage canary is updating; next: old

STATUS AT THE END
ClusterResourcePlacementAvailable=True (ResourceAvailable): on 2 clusters
";
        assert_eq!(
            format_preview(
                &preview(),
                None,
                &Moves::default(),
                &["spec.x is dropped".to_owned()]
            ),
            expected
        );
    }

    #[test]
    fn the_table_has_all_clusters_and_a_list_only_the_first() {
        let many: Vec<Cluster> = (0..30)
            .map(|n| cluster(&format!("c{n:02}"), Fate::Unpicked, None, "no"))
            .collect();
        assert!(format_clusters(&many).contains("c29"));
        let all: Vec<String> = many.iter().map(|cluster| cluster.name.clone()).collect();
        assert_eq!(
            names(&all),
            "c00, c01, c02, c03, c04, c05, c06, c07 and 22 more"
        );
    }

    #[test]
    fn render_error_distinguishes_kept_and_new_clusters() {
        let fleet = [
            cluster("a", Fate::Kept, None, ""),
            cluster("b", Fate::Picked, None, ""),
        ];
        let rows = [
            (Blame::Overrides, "the overrides can't be applied"),
            (Blame::Resources, "the resources can't be placed"),
        ];
        for (error_in, words) in rows {
            let variant = Variant {
                clusters: vec!["a".to_owned(), "b".to_owned()],
                resources: Vec::new(),
                left_out: Vec::new(),
                manifests: None,
                fault: Some(Fault {
                    error: "bad\npath".to_owned(),
                    error_in,
                }),
            };
            let expected = format!(
                "on a:\n  keeps its current version, because {words}: bad path\non b:\n  gets nothing, because \
                 {words}: bad path\n"
            );
            assert_eq!(of_variant(&variant, &fleet), expected);
        }
    }

    #[test]
    fn stuck_and_empty_rollouts_are_explained() {
        let stuck = Rollout {
            bake_seconds: None,
            endless_wait: None,
            steps: Vec::new(),
            end: End::Stuck {
                waiting: vec!["a".to_owned()],
                silent: vec!["b".to_owned()],
                failing: Vec::new(),
                refusing: Vec::new(),
            },
        };
        assert_eq!(
            format_rollout(&stuck, None),
            "Then the rollout stops at the limits of the strategy.\n  waiting: a\n  not answering: b\n"
        );
        assert_eq!(
            format_rollout(&Rollout::default(), None),
            "nothing changes on any cluster\n"
        );
    }
}

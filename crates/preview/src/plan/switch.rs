//! Previews how the objects on the clusters change if a placement switches from ReportDiff to an apply.
//! [`super::takeovers`] has the same rows.

use std::collections::BTreeSet;

use futures::StreamExt;
use kube::Client;
use serde::Serialize;
use windlass_api::placement::PatchDetail;
use windlass_api::text::{count, some_of};
use windlass_frontend::Failure;
use windlass_frontend::member_clusters::Members;
use windlass_frontend::member_credentials::{Credentials, flag_for};
use windlass_member::diff::between;
use windlass_member::preview::{ObjectPreview, Question};
use windlass_objects::deletion::holds_data;
use windlass_objects::differences::{FieldDiffs, WHOLE_OBJECT};
use windlass_objects::manifest::ManifestId;
use windlass_plan::planner::bindings::apply_strategy;
use windlass_status::defaults::EffectiveApply;
use windlass_views::groups::{self, SharedText};
use windlass_views::table::{cells, line, table};

use super::deletions::DATA;
use crate::comparison::{Compared, Comparison, Objects};
use crate::forecast::{self, HubState};

/// The titles of the sections with these rows.
pub(super) const SWITCH: &str = "FROM REPORTDIFF TO APPLY";
pub(super) const TAKEOVER: &str = "TAKEOVER";

/// The effect of switching from ReportDiff to an apply on one cluster.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ClusterSwitchEffect {
    pub cluster: String,
    /// The objects come from the last report of the cluster's agent, because there are no credentials for the cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    from_report: bool,
    objects: Vec<ObjectSwitchEffect>,
    /// Why the effect on this cluster is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    /// The objects that exist and are not the placement's, without their API versions. None if that is unknown.
    #[serde(skip)]
    pub existing: Option<BTreeSet<ManifestId>>,
}

impl ClusterSwitchEffect {
    pub(super) const fn has_objects(&self) -> bool {
        !self.objects.is_empty()
    }

    pub(super) fn refuses_object(&self) -> bool {
        let mut objects = self.objects.iter();
        objects.any(|it| it.action == SwitchAction::NotApplied)
    }
}

/// The effect of switching from ReportDiff to an apply on one object.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ObjectSwitchEffect {
    object: String,
    action: SwitchAction,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    fields: Vec<PatchDetail>,
    restarts_pods: bool,
    /// Whether the message ends with a warning.
    #[serde(skip)]
    has_warning: bool,
    message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
enum SwitchAction {
    Create,
    TakeOver,
    Update,
    Delete,
    NotApplied,
    /// The object differs. Only the status is known, and it does not name the object's owner.
    Differs,
}

/// Queries the selected clusters. Sends no request unless the placement switches from ReportDiff to an apply.
pub(crate) async fn read(
    hub: &Client,
    state: &HubState,
    own: Credentials,
) -> Result<Vec<ClusterSwitchEffect>, Failure> {
    let placement = &state.picture.placement;
    let mut specs = state.picture.bindings.iter().map(|binding| &binding.spec);
    let reports = specs.any(|spec| EffectiveApply::of(spec.apply_strategy.as_ref()).reports_diff());
    let next = apply_strategy(placement.spec.strategy.as_ref());
    if !reports || EffectiveApply::of(Some(&next)).reports_diff() {
        return Ok(Vec::new());
    }
    let targets = forecast::targets(state).map_err(ToString::to_string)?;
    let members = Members::new(hub, state.picture.clusters.clone())?;
    let members = members.with(own).await?;
    let mut unread: Vec<String> = targets.keys().cloned().collect();
    unread.retain(|cluster| members.lacks_credentials(cluster));
    let comparison = Comparison::new(placement, Question::Delivery, Objects::All, members, None);
    let each = |compared: Compared| cluster_effect(unread.contains(&compared.cluster), compared);
    Ok(comparison.all(targets).map(each).collect().await)
}

pub(super) fn cluster_effect(from_report: bool, compared: Compared) -> ClusterSwitchEffect {
    let existing = compared.objects.iter().filter(|it| it.takeover.is_some());
    let existing = existing.map(|it| it.id.any_version()).collect();
    let existing = (!from_report && compared.error.is_none()).then_some(existing);
    let asked = compared.objects.into_iter().filter_map(object_effect);
    let reported = compared
        .reported
        .into_iter()
        .map(|(id, listed)| reported_effect(&id, listed));
    ClusterSwitchEffect {
        cluster: compared.cluster,
        from_report,
        objects: asked.chain(reported).collect(),
        error: compared.error,
        existing,
    }
}

fn object_effect(object: ObjectPreview) -> Option<ObjectSwitchEffect> {
    let id = &object.id;
    let plain = |action| ObjectSwitchEffect::new(id, action, FieldDiffs::default(), false);
    let (member, hub) = match (object.problem, &object.member, &object.hub) {
        (Some(message), ..) => {
            return Some(ObjectSwitchEffect {
                message,
                ..plain(SwitchAction::NotApplied)
            });
        }
        (_, None, None) => return None,
        (_, None, Some(_)) => return Some(plain(SwitchAction::Create)),
        (_, Some(member), None) => {
            let mut effect = plain(SwitchAction::Delete);
            effect
                .message
                .extend(holds_data(id, member).then_some(DATA));
            return Some(effect);
        }
        (_, Some(member), Some(hub)) => (member, hub),
    };
    let fields = between(id, hub, member);
    let action = match object.takeover.is_some() {
        true => SwitchAction::TakeOver,
        false if fields.is_empty() => return None,
        false => SwitchAction::Update,
    };
    let is_new_template = member.pointer(TEMPLATE) != hub.pointer(TEMPLATE);
    let mut effect = ObjectSwitchEffect::new(id, action, fields, is_new_template);
    effect.has_warning = object.warning.is_some();
    effect
        .message
        .extend(object.warning.map(|warning| format!("; {warning}")));
    Some(effect)
}

fn reported_effect(id: &ManifestId, listed: Vec<PatchDetail>) -> ObjectSwitchEffect {
    if listed.iter().any(|field| field.path == WHOLE_OBJECT) {
        return ObjectSwitchEffect::new(id, SwitchAction::Create, FieldDiffs::default(), false);
    }
    let is_new_template = listed
        .iter()
        .any(|field| field.path.starts_with(TEMPLATE) && field.value_in_hub.is_some());
    ObjectSwitchEffect::new(
        id,
        SwitchAction::Differs,
        FieldDiffs {
            listed,
            ..FieldDiffs::default()
        },
        is_new_template,
    )
}

const UNCHANGED: &str = "no field changes";
/// How many routine rows the default text has.
const ROUTINE_ROWS: usize = 8;
const TEMPLATE: &str = "/spec/template";

impl ObjectSwitchEffect {
    fn new(
        id: &ManifestId,
        action: SwitchAction,
        fields: FieldDiffs,
        is_new_template: bool,
    ) -> Self {
        let rolls = id.group == "apps"
            && ["Deployment", "StatefulSet", "DaemonSet"].contains(&id.kind.as_str());
        let restarts_pods = rolls && is_new_template;
        let message = match (fields.is_empty(), restarts_pods) {
            (true, _) if action == SwitchAction::TakeOver => UNCHANGED.to_owned(),
            (true, _) => String::new(),
            (false, true) => format!("{}; restarts Pods", fields.summary()),
            (false, false) => fields.summary(),
        };
        Self {
            object: id.to_string(),
            action,
            fields: fields.listed,
            restarts_pods,
            has_warning: false,
            message,
        }
    }
}

/// What a switch does to one object, or to several that don't change.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct SwitchRow {
    /// Whether the default text may leave it out: it neither deletes, fails nor warns.
    is_routine: bool,
    object: String,
    action: &'static str,
    details: SharedText,
}

fn rows_of(switch: &ClusterSwitchEffect) -> Vec<SwitchRow> {
    let row = |is_routine, object: &str, action, details: &str| SwitchRow {
        is_routine,
        object: line(object),
        action,
        details: SharedText::of(&line(details), &switch.cluster),
    };
    let is_quiet = |effect: &&ObjectSwitchEffect| {
        effect.action == SwitchAction::TakeOver && effect.fields.is_empty() && !effect.has_warning
    };
    let (quiet, others): (Vec<_>, Vec<_>) = switch.objects.iter().partition(is_quiet);
    let mut rows = Vec::new();
    for effect in others {
        let (is_routine, action) = match effect.action {
            SwitchAction::Create => (true, "create"),
            SwitchAction::TakeOver => (true, "take over"),
            SwitchAction::Update => (true, "update"),
            SwitchAction::Delete => (false, "delete"),
            SwitchAction::NotApplied => (false, "not applied"),
            SwitchAction::Differs => (true, "differs"),
        };
        let is_routine = is_routine && !effect.has_warning;
        rows.push(row(is_routine, &effect.object, action, &effect.message));
    }
    if !quiet.is_empty() {
        rows.push(row(
            true,
            &count(quiet.len(), "object"),
            "take over",
            UNCHANGED,
        ));
    }
    match &switch.error {
        Some(why) => rows.push(row(false, "-", "unknown", why)),
        None if switch.objects.is_empty() => rows.push(row(true, "-", "-", UNCHANGED)),
        None => {}
    }
    rows
}

impl SwitchRow {
    fn cells(&self, clusters: &[String]) -> Vec<String> {
        let details = self.details.on(clusters);
        cells([
            &groups::counted(clusters),
            &self.object,
            self.action,
            &details,
        ])
    }
}

/// Formats a section of the plan; empty if it has no clusters.
pub(crate) fn text(title: &str, switches: &[ClusterSwitchEffect]) -> String {
    let mut rows = vec![cells(["CLUSTER", "OBJECT", "ACTION", "DETAILS"])];
    for switch in switches {
        let only = std::slice::from_ref(&switch.cluster);
        rows.extend(rows_of(switch).iter().map(|it| it.cells(only)));
    }
    switch_section(title, switches, &table(&rows))
}

/// As [`text`], with a row for each group of clusters.
pub(super) fn summary(title: &str, switches: &[ClusterSwitchEffect]) -> String {
    let each = switches.iter().flat_map(|switch| {
        let rows = rows_of(switch).into_iter();
        rows.map(|it| (&switch.cluster, it))
    });
    let mut all = groups::group(each);
    all.sort_by_key(|it| it.news.is_routine);
    let urgent = all.iter().filter(|it| !it.news.is_routine).count();
    let (shown, hidden) = all.split_at(all.len().min(urgent + ROUTINE_ROWS));
    let mut rows = vec![cells(["CLUSTERS", "OBJECT", "ACTION", "DETAILS"])];
    rows.extend(shown.iter().map(|it| it.news.cells(&it.clusters)));
    let mut text = groups::table_with_details(rows);
    if !hidden.is_empty() {
        text += &format!("and {}\n", count(hidden.len(), "more row"));
    }
    switch_section(title, switches, &text)
}

fn switch_section(title: &str, switches: &[ClusterSwitchEffect], table: &str) -> String {
    if switches.is_empty() {
        return String::new();
    }
    let note = report_limitations_note(switches);
    format!("\n{title}\n{table}{note}")
}

/// Says what the reports of agents don't show.
fn report_limitations_note(switches: &[ClusterSwitchEffect]) -> String {
    let unread = switches.iter().filter(|switch| switch.from_report);
    let unread: Vec<&str> = unread.map(|switch| switch.cluster.as_str()).collect();
    if unread.is_empty() {
        return String::new();
    }
    format!(
        "The rows for {} come from an agent's last report, which doesn't show what is taken over, deleted or not \
         applied. To see that, repeat the plan on the command line with{}\n",
        some_of(&unread, 5),
        flag_for(unread.len())
    )
}

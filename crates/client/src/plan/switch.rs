//! Previews how the objects on the clusters change if a placement switches from ReportDiff to an apply.

use futures::StreamExt;
use kube::Client;
use serde::Serialize;
use windlass_api::placement::PatchDetail;
use windlass_api::text::{count, some_of};
use windlass_hub::preview::{self, HubState};
use windlass_member::diff::between;
use windlass_member::preview::{ObjectPreview, Question};
use windlass_plan::planner::bindings::apply_strategy;
use windlass_render::deletion::holds_data;
use windlass_render::differences::{FieldDiffs, WHOLE_OBJECT};
use windlass_render::manifest::ManifestId;
use windlass_status::defaults::EffectiveApply;
use windlass_views::table::{cells, line, table};

use super::deletions::DATA;
use crate::Failure;
use crate::comparison::{Compared, Comparison, Objects};
use crate::member_clusters::Members;
use crate::member_credentials::{Credentials, flag_for};

/// The effect of switching from ReportDiff to an apply on one cluster.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Switch {
    cluster: String,
    /// The objects come from the last report of the cluster's agent, because there are no credentials for the cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    from_report: bool,
    objects: Vec<Effect>,
    /// Why the effect on this cluster is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

/// The effect of switching from ReportDiff to an apply on one object.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Effect {
    object: String,
    action: Action,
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
enum Action {
    Create,
    TakeOver,
    Update,
    Delete,
    NotApplied,
    /// The object differs. Only the status is known, and it does not name the object's owner.
    Differs,
}

/// Queries the selected clusters. Sends no request unless the placement switches from ReportDiff to an apply.
pub async fn read(
    hub: &Client,
    state: &HubState,
    own: Credentials,
) -> Result<Vec<Switch>, Failure> {
    let placement = &state.picture.placement;
    let mut specs = state.picture.bindings.iter().map(|binding| &binding.spec);
    let reports = specs.any(|spec| EffectiveApply::of(spec.apply_strategy.as_ref()).reports_diff());
    let next = apply_strategy(placement.spec.strategy.as_ref());
    if !reports || EffectiveApply::of(Some(&next)).reports_diff() {
        return Ok(Vec::new());
    }
    let targets = preview::targets(state).map_err(ToString::to_string)?;
    let members = Members::new(hub, state.picture.clusters.clone())?;
    let members = members.with(own).await?;
    let mut unread: Vec<String> = targets.keys().cloned().collect();
    unread.retain(|cluster| members.lacks_credentials(cluster));
    let comparison = Comparison::new(placement, Question::Delivery, Objects::All, members, None);
    let each = |compared: Compared| of_cluster(unread.contains(&compared.cluster), compared);
    Ok(comparison.all(targets).map(each).collect().await)
}

fn of_cluster(from_report: bool, compared: Compared) -> Switch {
    let asked = compared.objects.into_iter().filter_map(of_object);
    let reported = compared
        .reported
        .into_iter()
        .map(|(id, listed)| of_report(&id, listed));
    Switch {
        cluster: compared.cluster,
        from_report,
        objects: asked.chain(reported).collect(),
        error: compared.error,
    }
}

fn of_object(object: ObjectPreview) -> Option<Effect> {
    let id = &object.id;
    let plain = |action| Effect::new(id, action, FieldDiffs::default(), false);
    let (member, hub) = match (object.problem, &object.member, &object.hub) {
        (Some(message), ..) => {
            return Some(Effect {
                message,
                ..plain(Action::NotApplied)
            });
        }
        (_, None, None) => return None,
        (_, None, Some(_)) => return Some(plain(Action::Create)),
        (_, Some(member), None) => {
            let mut effect = plain(Action::Delete);
            effect
                .message
                .extend(holds_data(id, member).then_some(DATA));
            return Some(effect);
        }
        (_, Some(member), Some(hub)) => (member, hub),
    };
    let fields = between(id, hub, member);
    let action = match object.is_takeover {
        true => Action::TakeOver,
        false if fields.is_empty() => return None,
        false => Action::Update,
    };
    let is_new_template = member.pointer(TEMPLATE) != hub.pointer(TEMPLATE);
    let mut effect = Effect::new(id, action, fields, is_new_template);
    effect.has_warning = object.warning.is_some();
    effect
        .message
        .extend(object.warning.map(|warning| format!("; {warning}")));
    Some(effect)
}

fn of_report(id: &ManifestId, listed: Vec<PatchDetail>) -> Effect {
    if listed.iter().any(|field| field.path == WHOLE_OBJECT) {
        return Effect::new(id, Action::Create, FieldDiffs::default(), false);
    }
    let is_new_template = listed
        .iter()
        .any(|field| field.path.starts_with(TEMPLATE) && field.value_in_hub.is_some());
    Effect::new(
        id,
        Action::Differs,
        FieldDiffs {
            listed,
            ..FieldDiffs::default()
        },
        is_new_template,
    )
}

const UNCHANGED: &str = "no field changes";
const TEMPLATE: &str = "/spec/template";

impl Effect {
    fn new(id: &ManifestId, action: Action, fields: FieldDiffs, is_new_template: bool) -> Self {
        let rolls = id.group == "apps"
            && ["Deployment", "StatefulSet", "DaemonSet"].contains(&id.kind.as_str());
        let restarts_pods = rolls && is_new_template;
        let message = match (fields.is_empty(), restarts_pods) {
            (true, _) if action == Action::TakeOver => UNCHANGED.to_owned(),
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

/// Formats the plan's section on a switch from ReportDiff; empty if there is no switch.
pub fn text(switches: &[Switch]) -> String {
    if switches.is_empty() {
        return String::new();
    }
    let mut rows = vec![cells(["CLUSTER", "OBJECT", "ACTION", "DETAILS"])];
    for switch in switches {
        let objects = &switch.objects;
        let mut row = |object: &str, action: &str, details: &str| {
            rows.push(cells([
                &switch.cluster,
                &line(object),
                action,
                &line(details),
            ]));
        };
        let is_quiet = |effect: &&Effect| {
            effect.action == Action::TakeOver && effect.fields.is_empty() && !effect.has_warning
        };
        let (quiet, others): (Vec<_>, Vec<_>) = objects.iter().partition(is_quiet);
        for effect in others {
            let action = match effect.action {
                Action::Create => "create",
                Action::TakeOver => "take over",
                Action::Update => "update",
                Action::Delete => "delete",
                Action::NotApplied => "not applied",
                Action::Differs => "differs",
            };
            row(&effect.object, action, &effect.message);
        }
        if !quiet.is_empty() {
            row(&count(quiet.len(), "object"), "take over", UNCHANGED);
        }
        match &switch.error {
            Some(why) => row("-", "unknown", why),
            None if objects.is_empty() => row("-", "-", UNCHANGED),
            None => {}
        }
    }
    format!(
        "\nFROM REPORTDIFF TO APPLY\n{}{}",
        table(&rows),
        limits(switches)
    )
}

/// Says what the reports of agents don't show.
fn limits(switches: &[Switch]) -> String {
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

//! Describes what stays on a cluster that was given up: the AppliedWorks, and their objects as far as the hub knows
//! them. On the cluster, each AppliedWork lists its objects (`status.appliedResources`).

use std::fmt;

use windlass_api::placement::ResourceIdentifier;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, PLACEMENT_GROUP, text};

/// Maximum number of objects that are listed per AppliedWork.
const NAMED_OBJECTS: usize = 20;
/// Maximum length of the list in bytes.
const LONGEST: usize = 16 << 10;

/// The AppliedWorks and objects that one placement leaves on a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LeftBehind {
    /// Names of the AppliedWorks on the cluster.
    pub applied_works: Vec<String>,
    /// The placement that the AppliedWorks belong to.
    pub placement: String,
    /// The last selected objects, as `Kind namespace/name`; empty if the placement no longer exists.
    pub objects: Vec<String>,
}

impl LeftBehind {
    /// The objects of a placement on a cluster. For a deleted placement, only its name is known.
    #[must_use]
    pub(crate) fn of(
        placement: &ObjectKey,
        applied_works: Vec<String>,
        live: Option<&Placement>,
    ) -> Self {
        let selected = live.and_then(|live| live.status.as_ref()?.selected_resources.as_deref());
        Self {
            applied_works,
            placement: placement.to_string(),
            objects: selected
                .unwrap_or_default()
                .iter()
                .map(describe_object)
                .collect(),
        }
    }
}

fn describe_object(object: &ResourceIdentifier) -> String {
    // An envelope itself is not placed, and the list does not show its content.
    let is_envelope = object.group.as_deref() == Some(PLACEMENT_GROUP)
        && ["ResourceEnvelope", "ClusterResourceEnvelope"].contains(&object.kind.as_str());
    let what = if is_envelope { "the content of " } else { "" };
    match &object.namespace {
        Some(namespace) => format!("{what}{} {namespace}/{}", object.kind, object.name),
        None => format!("{what}{} {}", object.kind, object.name),
    }
}

impl fmt::Display for LeftBehind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "AppliedWork{} {} of placement {}",
            if self.applied_works.len() > 1 {
                "s"
            } else {
                ""
            },
            self.applied_works.join(", "),
            self.placement
        )?;
        let more = self.objects.len().saturating_sub(NAMED_OBJECTS);
        match self.objects.get(..NAMED_OBJECTS).unwrap_or(&self.objects) {
            [] => Ok(()),
            named if more > 0 => write!(f, " with {} and {more} more", named.join(", ")),
            named => write!(f, " with {}", named.join(", ")),
        }
    }
}

/// The first entry of the [`list`], and the number of the others.
#[must_use]
pub(crate) fn first(left: &[LeftBehind]) -> String {
    let all = left.iter().map(ToString::to_string);
    let first = all.min_by(|a, b| text::natural_order(a, b));
    match left.len() {
        0 | 1 => first.unwrap_or_default(),
        total => format!("{}; and {} more", first.unwrap_or_default(), total - 1),
    }
}

/// The list in one line, sorted. Entries that do not fit are counted.
#[must_use]
pub(crate) fn list(left: &[LeftBehind]) -> String {
    let mut left: Vec<&LeftBehind> = left.iter().collect();
    left.sort_by_cached_key(|one| text::natural(&one.to_string()));
    let mut text = String::new();
    for (index, one) in left.iter().enumerate() {
        let one = one.to_string();
        if text.len() + one.len() > LONGEST {
            let more = text::count(left.len() - index, "more AppliedWork");
            return format!("{text}; and {more}");
        }
        if !text.is_empty() {
            text.push_str("; ");
        }
        text.push_str(&one);
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn placement(objects: usize) -> Placement {
        let object = |n: usize| match n {
            0 => json!({ "version": "v1", "kind": "Namespace", "name": "web" }),
            n => {
                json!({ "version": "v1", "kind": "ConfigMap", "name": format!("c{n}"), "namespace": "web" })
            }
        };
        let selected: Vec<_> = (0..objects).map(object).collect();
        serde_json::from_value(json!({
            "metadata": { "name": "web" }, "spec": { "resourceSelectors": [] },
            "status": { "selectedResources": selected },
        }))
        .unwrap()
    }

    fn left(name: &str, objects: usize) -> LeftBehind {
        let live = (objects > 0).then(|| placement(objects));
        LeftBehind::of(
            &ObjectKey::cluster(name),
            vec![format!("{name}-work")],
            live.as_ref(),
        )
    }

    #[test]
    fn leftover_list_names_applied_works_and_their_objects() {
        assert_eq!(
            list(&[left("web", 2), left("app", 1), left("gone", 0)]),
            "AppliedWork app-work of placement app with Namespace web; \
             AppliedWork gone-work of placement gone; \
             AppliedWork web-work of placement web with Namespace web, ConfigMap web/c1"
        );
        let many = list(&[left("web", 50)]);
        assert!(many.ends_with("ConfigMap web/c19 and 30 more"), "{many}");
    }

    #[test]
    fn leftover_entry_lists_agent_works_and_mentions_envelope_content() {
        let mut live = placement(1);
        let envelope = json!({ "group": "placement.kubernetes-fleet.io", "version": "v1beta1",
            "kind": "ResourceEnvelope", "name": "inside", "namespace": "web" });
        let selected = &mut live.status.as_mut().unwrap().selected_resources;
        selected
            .as_mut()
            .unwrap()
            .push(serde_json::from_value(envelope).unwrap());
        let works = ["web-work", "web-work-envelope-1"].map(str::to_owned);
        let left = LeftBehind::of(&ObjectKey::cluster("web"), works.into(), Some(&live));
        assert_eq!(
            left.to_string(),
            "AppliedWorks web-work, web-work-envelope-1 of placement web with Namespace web, \
             the content of ResourceEnvelope web/inside"
        );
    }

    #[test]
    fn long_leftover_list_is_truncated_to_fit_a_condition() {
        let all: Vec<LeftBehind> = (0..1000).map(|n| left(&format!("p{n:04}"), 20)).collect();
        let text = list(&all);
        assert!(text.len() < LONGEST + 100, "{}", text.len());
        let counted: usize = text.rsplit(' ').nth(2).unwrap().parse().unwrap();
        assert_eq!(counted + text.matches("AppliedWork p").count(), 1000);
    }
}

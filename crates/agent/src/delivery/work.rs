//! A Work as the agent caches it, and which Works belong to a desired state.

use std::sync::Arc;

use kube::ResourceExt;
use kube::core::ObjectMeta;
use kube_derive::Resource;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use windlass_api::member::AGENT_PROTOCOL;
use windlass_api::placement::{ReportBackStrategy, ReportBackStrategyType};
use windlass_api::pull::{ManifestCondition, Work};
use windlass_api::registry::keys;
use windlass_api::{Condition, ObjectKey, labels};
use windlass_cluster::Index;
use windlass_objects::parent::Parent;
use windlass_objects::secret_values::SecretValues;
use windlass_plan::works::agent::order::{AgentOrder, Part, Task, UnreadableOrder};
use windlass_plan::works::agent::question::Answer;
use windlass_plan::works::agent::report::AgentReport;
use windlass_plan::works::meta::written;
use windlass_status::digest::Digest;

/// Index of Works: their placement.
pub(super) const BY_PLACEMENT: &str = "placement";

/// A Work on the hub. The agent writes only its status, so the spec is never sent.
#[derive(Clone, Debug, Default, Serialize, Deserialize, Resource)]
#[resource(inherit = Work)]
pub(super) struct HubWork {
    pub metadata: ObjectMeta,
    #[serde(default, skip_serializing)]
    spec: HubWorkSpec,
    #[serde(default)]
    pub status: Option<HubWorkStatus>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct HubWorkSpec {
    workload: HubWorkManifests,
    report_back_strategy: Option<ReportBackStrategy>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct HubWorkManifests {
    /// A JSON array. As text, it needs a tenth of the memory.
    #[serde(deserialize_with = "deserialize_raw_json")]
    manifests: Option<Box<str>>,
}

fn deserialize_raw_json<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Box<str>>, D::Error> {
    let list = Option::<Value>::deserialize(from)?;
    Ok(list.map(|list| list.to_string().into()))
}

/// KubeFleet's status of a Work, with the report for the hub.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct HubWorkStatus {
    pub conditions: Vec<Condition>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub manifest_conditions: Vec<ManifestCondition>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub report: Option<String>,
}

/// A desired state with the manifests of its Works: all that the agent needs to carry it out.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StoredDesiredState {
    /// The text of the desired state.
    pub order: String,
    /// For each Work of the desired state, its manifests as a JSON array.
    pub works: Vec<String>,
    /// The values that these refer to.
    #[serde(default, skip_serializing_if = "SecretValues::is_empty")]
    pub values: SecretValues,
}

impl HubWork {
    pub(crate) fn placement_index() -> Index<Self> {
        Index {
            name: BY_PLACEMENT,
            values: |work| vec![work.placement().to_string()],
        }
    }

    pub(super) fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    pub(super) fn placement(&self) -> ObjectKey {
        let label = |key: &str| self.labels().get(key).map_or("", String::as_str);
        ObjectKey::namespaced(
            label(labels::PARENT_NAMESPACE),
            label(labels::PARENT_PLACEMENT),
        )
    }

    pub(crate) fn desired_state_json(&self) -> Option<&str> {
        self.annotations().get(keys::ORDER).map(String::as_str)
    }

    pub(super) fn is_paused(&self) -> bool {
        let both = self
            .desired_state_json()
            .zip(self.annotations().get(keys::PAUSED));
        both.is_some_and(|(desired_state, paused)| {
            Digest::of_bytes(desired_state.as_bytes()).is(paused)
        })
    }

    /// The report in which the agent has declined the current desired state, because of a copy that runs.
    pub(crate) fn declining_report(&self) -> Option<AgentReport> {
        let report: AgentReport =
            serde_json::from_str(self.status.as_ref()?.report.as_ref()?).ok()?;
        let desired_state = Digest::of_bytes(self.desired_state_json()?.as_bytes());
        (report.findings.found.is_some() && report.order == desired_state).then_some(report)
    }

    pub(super) fn answer(&self) -> Option<Answer> {
        serde_json::from_str(self.annotations().get(keys::ANSWER)?).ok()
    }

    /// Whether the status must contain the statuses of the objects.
    pub(crate) fn reports_back(&self) -> bool {
        let strategy = self.spec.report_back_strategy.as_ref();
        strategy.is_some_and(|it| it.type_ == ReportBackStrategyType::Mirror)
    }

    fn manifests(&self) -> &str {
        self.spec.workload.manifests.as_deref().unwrap_or("[]")
    }

    /// About how many bytes the Work has without its status.
    pub(super) fn size(&self) -> usize {
        let annotations = self.annotations().values().map(String::len);
        self.manifests().len() + annotations.sum::<usize>()
    }

    /// Whether the Work has the content that a desired state lists, and nobody has edited it since the hub wrote it.
    pub(crate) fn matches_part(&self, part: &Part) -> bool {
        let generation = self.metadata.generation.unwrap_or_default();
        self.annotations().get(keys::WRITTEN) == Some(&written(generation, part.digest))
    }

    /// Whether two versions of a Work differ only in their status.
    pub(crate) fn equals_ignoring_status(&self, other: &Self) -> bool {
        let (own, other) = (&self.metadata, &other.metadata);
        (own.generation, &own.uid, &own.annotations)
            == (other.generation, &other.uid, &other.annotations)
    }

    /// The request that replaces the status of this version of the Work.
    pub(crate) fn with_status(&self, status: HubWorkStatus) -> Self {
        let metadata = ObjectMeta {
            name: self.metadata.name.clone(),
            namespace: self.metadata.namespace.clone(),
            uid: self.metadata.uid.clone(),
            resource_version: self.metadata.resource_version.clone(),
            ..ObjectMeta::default()
        };
        Self {
            metadata,
            spec: HubWorkSpec::default(),
            status: Some(status),
        }
    }
}

/// The names that the first Work of a placement may have.
pub(super) fn first_work_names(placement: ObjectKey) -> [String; 2] {
    let rival = None;
    let parent = Parent { placement, rival };
    [parent.usual_name(), parent.hashed_name()]
}

/// The desired state on a Work, with its manifests. None if the Work has no desired state, or if the hub has not
/// written all Works yet.
pub(super) fn assemble_desired_state(
    head: &HubWork,
    find: impl Fn(&str) -> Option<Arc<HubWork>>,
) -> Option<StoredDesiredState> {
    let text = head.desired_state_json()?;
    let desired_state = AgentOrder::parse(text).inspect_err(|error| match error {
        UnreadableOrder::OtherProtocol(protocol) => tracing::error!(
            "the hub's order has protocol {protocol}, but the agent has {AGENT_PROTOCOL}; the app keeps its version \
             until both run the same release"
        ),
        UnreadableOrder::Damaged => tracing::error!("the hub's order is damaged; the app keeps its version"),
    });
    let manifests = |part: &Part| {
        let work = find(&part.name).filter(|work| work.matches_part(part))?;
        Some(work.manifests().to_owned())
    };
    let works = match desired_state.ok()?.task {
        Task::Deliver(version) => {
            // Somebody may have copied the Work under another name.
            version.works.first().filter(|it| it.name == head.name())?;
            version.works.iter().map(manifests).collect::<Option<_>>()?
        }
        _ => Vec::new(),
    };
    let desired_state = text.to_owned();
    Some(StoredDesiredState {
        order: desired_state,
        works,
        values: SecretValues::default(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::registry::keys::WRITTEN;
    use windlass_objects::deletion::Protection;
    use windlass_objects::revision::Known;
    use windlass_plan::works::agent::order::Version;

    use super::*;

    /// The two Works of a desired state, as the hub writes them.
    fn works() -> Vec<HubWork> {
        let part = |name: &str| Part::new(name.to_owned(), Digest::of_bytes(name.as_bytes()), None);
        let work = |part: &Part| -> HubWork {
            let annotations = json!({WRITTEN: written(1, part.digest)});
            let metadata = json!({"name": part.name, "generation": 1, "annotations": annotations});
            serde_json::from_value(json!({"metadata": metadata})).unwrap()
        };
        let mut version = Version::new(Digest::of_bytes(b""), &[], Vec::new(), Known::default());
        version.works = vec![part("web-work"), part("web-1")];
        let mut works = Vec::from_iter(version.works.iter().map(work));
        let parent = Parent {
            placement: ObjectKey::cluster("web"),
            rival: None,
        };
        let desired_state =
            AgentOrder::new(parent, Protection::Off, Task::Deliver(Box::new(version)));
        let annotations = works[0].annotations_mut();
        annotations.insert(keys::ORDER.to_owned(), desired_state.text());
        works
    }

    #[test]
    fn desired_state_counts_only_if_all_its_works_are_as_the_hub_wrote_them() {
        type Change = fn(&mut Vec<HubWork>);
        let rows: [(&str, Change, bool); 6] = [
            ("complete", |_| (), true),
            ("one is missing", |works| works.truncate(1), false),
            (
                "the first is edited",
                |works| works[0].metadata.generation = Some(2),
                false,
            ),
            (
                "the second is edited",
                |works| works[1].metadata.generation = Some(2),
                false,
            ),
            (
                "one has another version",
                |works| {
                    let other = written(1, Digest::of_bytes(b"other"));
                    works[1]
                        .annotations_mut()
                        .insert(keys::WRITTEN.to_owned(), other);
                },
                false,
            ),
            (
                "the order is on a copy",
                |works| {
                    works.push(works[0].clone());
                    works[0].metadata.name = Some("copy".to_owned());
                },
                false,
            ),
        ];
        for (about, change, counts) in rows {
            let mut works = works();
            change(&mut works);
            let find = |name: &str| {
                works
                    .iter()
                    .find(|it| it.name() == name)
                    .cloned()
                    .map(Arc::new)
            };
            assert_eq!(
                assemble_desired_state(&works[0], find).is_some(),
                counts,
                "{about}"
            );
        }
    }
}

//! Compares the clusters of a placement with the hub's latest content, for `windlass diff` and `windlass plan`.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::{FutureExt, Stream, StreamExt, stream};
use kube::{Client, ResourceExt};
use windlass_api::binding::BindingStatus;
use windlass_api::placement::PatchDetail;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, names, text};
use windlass_cluster::{ApiError, Gate};
use windlass_frontend::member_clusters::{Members, Use, unanswered};
use windlass_frontend::suggest;
use windlass_member::preview::{ObjectPreview, Question};
use windlass_member::{Desired, Member, MemberOptions};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::revision::Known;
use windlass_objects::secret_values::first_with_references;
use windlass_objects::sync::ApplyTerms;
use windlass_plan::binding_status::incomplete::lists_all_differences;
use windlass_plan::binding_status::report::ignored;
use windlass_plan::identifier::id_of;
use windlass_plan::planner::bindings::apply_strategy;
use windlass_plan::planner::protection::level;
use windlass_plan::render::Refusal;
use windlass_plan::works::names as works;
use windlass_status::defaults::allows_overwrite;
use windlass_status::digest::Digest;

use crate::forecast::Target;

/// How many clusters are compared concurrently.
const CLUSTERS_AT_ONCE: usize = 16;
/// The maximum number of concurrent requests to one cluster.
const REQUESTS_AT_ONCE: usize = 8;

/// The inputs of a comparison, and the access to the member clusters.
pub struct Comparison<'a> {
    placement: &'a Placement,
    question: Question,
    objects: Objects,
    members: Members,
    member: Option<Client>,
}

/// Which objects of a cluster to compare.
#[derive(Clone, Copy)]
pub enum Objects {
    /// The objects in the desired state, and the objects that the hub would delete.
    All,
    /// Only the objects in the desired state.
    Listed,
}

/// The result of comparing one cluster with its desired state.
#[derive(Default)]
pub struct Compared {
    /// The cluster's name.
    pub cluster: String,
    /// The objects as read from the cluster.
    pub objects: Vec<ObjectPreview>,
    /// The differences from the binding's status. Used if the user has no credentials for the cluster.
    pub reported: Vec<(ManifestId, Vec<PatchDetail>)>,
    /// Why the result may be incomplete.
    pub error: Option<String>,
}

impl<'a> Comparison<'a> {
    /// Creates a comparison. If `member` is set, it is used instead of the hub's credentials.
    pub fn new(
        placement: &'a Placement,
        question: Question,
        objects: Objects,
        members: Members,
        member: Option<Client>,
    ) -> Self {
        Self {
            placement,
            question,
            objects,
            members,
            member,
        }
    }

    /// Compares each cluster with its desired state. The results are in the order of the cluster names.
    pub fn all(&self, targets: BTreeMap<String, Target>) -> impl Stream<Item = Compared> {
        let mut targets: Vec<_> = targets.into_iter().collect();
        targets.sort_by_cached_key(|(cluster, _)| text::natural(cluster));
        // Boxed, because the compiler can't prove that a stream of borrowing futures can move between threads.
        let each = targets
            .into_iter()
            .map(|(cluster, target)| self.one(cluster, target).boxed());
        stream::iter(each.collect::<Vec<_>>()).buffered(CLUSTERS_AT_ONCE)
    }

    /// Compares one cluster with its desired state.
    pub async fn one(&self, cluster: String, target: Target) -> Compared {
        let client = match &self.member {
            Some(client) => Ok(client.clone()),
            None => self.members.connect(&cluster, Use::Read).await,
        };
        let answer = match (target.manifests, client) {
            (Err(Refusal::Override(why) | Refusal::Content(why)), _) => Err(why),
            // The user has asked for more than the last report.
            (Ok(_), Err(why)) if self.members.has_own_credentials(&cluster) => Err(why),
            (Ok(_), Err(why)) => {
                let why = format!(
                    "{why}; {}",
                    own_credentials(&ObjectKey::of(self.placement), &cluster)
                );
                return reported(cluster, target.status.unwrap_or_default(), &why);
            }
            (Ok(manifests), Ok(client)) => {
                if let Some(object) = first_with_references(manifests.iter().map(|it| &it.object)) {
                    let why = format!(
                        "the values of {object} are missing on the hub, or you may not get their Secret \
                         (docs/reference/secrets.md)"
                    );
                    return reported(cluster, target.status.unwrap_or_default(), &why);
                }
                let answer = self.preview_on_cluster(&cluster, client, manifests).await;
                answer.map_err(|error| unanswered(&cluster, &error))
            }
        };
        Compared {
            cluster,
            error: answer.as_ref().err().cloned(),
            objects: answer.unwrap_or_default(),
            reported: Vec::new(),
        }
    }

    async fn preview_on_cluster(
        &self,
        cluster: &str,
        client: Client,
        manifests: Arc<[Arc<Manifest>]>,
    ) -> Result<Vec<ObjectPreview>, ApiError> {
        let member = Member::start(MemberOptions {
            cluster: cluster.to_owned(),
            client,
            gate: Gate::default(),
            wake: Arc::new(|_, _| {}),
            concurrency: REQUESTS_AT_ONCE,
        });
        let placement = self.placement;
        let parent = works::parent(ObjectKey::of(placement), |_| false);
        let has_kubefleet =
            self.members.has_agent(cluster) && !self.members.has_windlass_agent(cluster);
        let answer = async {
            let mut known = Known::default();
            known.wanted.placement_uid = placement.uid().unwrap_or_default();
            let desired = Desired {
                work_name: member.work_name(&parent).await?,
                parent,
                work_namespace: names::member_namespace(cluster),
                digest: Digest::of_bytes(b"preview"),
                manifests,
                known,
                health_rules: None,
                terms: ApplyTerms {
                    strategy: apply_strategy(placement.spec.strategy.as_ref()),
                    allows_overwrite: has_kubefleet
                        || allows_overwrite(placement.spec.strategy.as_ref()),
                    ignored: ignored(placement),
                    ..ApplyTerms::default()
                },
            };
            let protection = level(placement);
            match self.objects {
                Objects::All => member.preview(&desired, protection, self.question).await,
                Objects::Listed => {
                    member
                        .preview_listed(&desired, protection, self.question)
                        .await
                }
            }
        };
        let answer = answer.await;
        member.stop();
        answer
    }
}

/// The advice for a user who can't use the hub's credentials for a cluster.
pub fn own_credentials(placement: &ObjectKey, cluster: &str) -> String {
    format!(
        "to compare with your own credentials: windlass diff {placement} --cluster {cluster} --member-kubeconfig FILE{}",
        suggest::flags()
    )
}

/// Reads the differences from a binding's status. Only ReportDiff lists them all; otherwise `why` becomes the error.
pub fn reported(cluster: String, status: BindingStatus, why: &str) -> Compared {
    let is_complete = lists_all_differences(&status);
    let drifted = status.drifted_placements.into_iter().flatten();
    let diffed = status.diffed_placements.into_iter().flatten();
    let all = drifted
        .map(|of| (of.identifier, of.observed_drifts))
        .chain(diffed.map(|of| (of.identifier, of.observed_diffs)));
    Compared {
        reported: all
            .map(|(id, fields)| (id_of(&id), fields.unwrap_or_default()))
            .collect(),
        error: (!is_complete).then(|| why.to_owned()),
        objects: Vec::new(),
        cluster,
    }
}

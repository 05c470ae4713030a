//! Delivery to clusters with the Windlass agent. The agent runs the apply engine, and reports what it returns. From
//! there on, the hub does the same as in push mode.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::work::RemovalMode;
use windlass_api::{ObjectKey, names};
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_member::wants::Wants;
use windlass_objects::deletion::{Protection, Want};
use windlass_objects::hooks::has_hooks;
use windlass_objects::hooks::late::LateHooks;
use windlass_objects::hooks::record::RolloutDirection;
use windlass_objects::parent::{Parent, Rival};
use windlass_objects::revision::{Kept, Unknown};
use windlass_objects::secret_values::{SecretValues, conceal};
use windlass_objects::sync::State;
use windlass_plan::binding_status::clock::About;
use windlass_plan::binding_status::report::{RemovalWait, ignored};
use windlass_plan::planner::protection::level;
use windlass_plan::removal;
use windlass_plan::works::agent::order::{AgentOrder, OrderId, Part, Task, Version, limits};
use windlass_plan::works::agent::question::{Answer, Question};
use windlass_plan::works::agent::report::{AgentReport, unreadable_report_message};
use windlass_plan::works::layout::{layout, packed};
use windlass_plan::works::meta::WorkMeta;
use windlass_plan::works::plan::{DesiredWorks, Item, Plan};
use windlass_plan::works::read::{Seen, read};
use windlass_status::conditions::{find, status};

use super::found::reported_copy;
use super::pull::desired_works;
use super::remove::unreachable_wait_message;
use super::{Delivery, PreparedDelivery, placement_key_of};
use crate::members::DeliveryKind;
use crate::members::status::conditions_of;
use crate::pull::deliver::is_report_diff;

/// When the hub checks an answer again that may change without an event.
const LATER: Duration = Duration::from_secs(60);

/// The state of a desired state.
enum AgentResponse {
    /// The agent's report, and when to check the hub's answer to its question again.
    Report(Box<AgentReport>, Next),
    /// The agent has this much time left to report.
    Waits(Duration),
    /// The agent has not reported in time.
    Late,
}

impl Delivery {
    /// Writes the Works and the desired state of a binding if necessary, and copies the agent's report to the binding.
    pub(super) async fn deliver_to_agent(
        self: &Arc<Self>,
        sending: &PreparedDelivery<'_>,
    ) -> Result<Next, ApiError> {
        let (binding, content, digest) = (sending.binding, &sending.content, sending.digest);
        let cluster = &binding.spec.target_cluster;
        let mut desired =
            desired_works(binding, Some(sending.placement), Some(content), Vec::new());
        let known = self.known_versions(sending);
        desired.strategy.clone_from(&binding.spec.apply_strategy);
        desired.accepted.clone_from(&known.accepted);
        desired.report_back = self.report_back_strategy(&content.placement);
        let packs = packed::layout(&sending.manifests, |it| self.sizes.json_size(it));
        let (groups, places) = packs.unwrap_or_else(|| layout(&sending.manifests));
        desired.groups = groups;
        if self.world.pull.agent(cluster).is_none()
            || !self.keep_applied_work_name(binding, &mut desired).await?
        {
            return Ok(Next::Event);
        }
        let plan = self.pull.plan(cluster, &desired);
        let has_desired_state = self
            .first_work(&desired, &plan)
            .is_some_and(|it| it.order().is_some());
        // KubeFleet's agent has recorded no version on the cluster, so only its Works show whose objects these are.
        if let Some(record) = plan.kept.clone().filter(|_| !has_desired_state) {
            let why = Unknown::Placement;
            return self
                .report_kept_version(binding, content, digest, &Kept { why, record })
                .await;
        }
        let version = Version::new(digest, &sending.manifests, places, known);
        let desired_state = self.build_desired_state(sending, version, &desired, &plan);
        match self
            .pull
            .write_for_agent(&desired, &plan, &desired_state.text())
            .await
        {
            Ok(true) => self.pull.expect_report(&ObjectKey::of(&**binding)),
            Ok(false) => {}
            Err(error) => return self.handle_work_write_error(binding, digest, error).await,
        }
        let head = self.first_work(&desired, &plan);
        let wants = self.wants_for_version(sending);
        match self
            .process_agent_report(binding, head.as_deref(), &*wants)
            .await?
        {
            AgentResponse::Waits(left) => Ok(Next::After(left)),
            AgentResponse::Late => self.report_awaiting_agent(sending, &desired, &plan).await,
            AgentResponse::Report(report, again) => {
                if report.lacks_values {
                    self.pull.restore_values(&desired, &plan).await?;
                }
                // Surplus Works stay until this report, because they name the AppliedWorks that the agent takes over.
                if matches!(report.state, State::Delivered(_)) {
                    let mut surplus = self.world.pull.works_of(cluster, &content.placement);
                    surplus.retain(|work| plan.items.iter().all(|it| it.name != work.name_any()));
                    self.pull.withdraw(&surplus).await?;
                }
                let report = report.into_report(cluster, &sending.manifests);
                let next = self
                    .report_delivery(sending, report, DeliveryKind::WindlassAgent)
                    .await?;
                Ok(earlier_requeue(next, again))
            }
        }
    }

    /// Runs while the hub can't write a new desired state. The agent keeps repairing the last version, unless the
    /// placement is being deleted, the agent has declined that version, or a user has changed what may be repaired.
    pub(super) async fn pause_outdated_desired_state(
        &self,
        binding: &Binding,
        placement: &Placement,
    ) -> Result<(), ApiError> {
        let cluster = &binding.spec.target_cluster;
        let works = self
            .world
            .pull
            .works_of(cluster, &placement_key_of(binding));
        let requested = works.iter().find_map(|it| Some((it, it.order()?.limits?)));
        let Some((head, requested)) = requested else {
            return Ok(());
        };
        let strategy = binding.spec.apply_strategy.clone().unwrap_or_default();
        let is_outdated = placement.metadata.deletion_timestamp.is_some()
            || reported_copy(head).is_some()
            || requested != limits(&strategy, &ignored(placement), level(placement));
        self.pull.set_paused(head, is_outdated).await
    }

    fn build_desired_state(
        &self,
        sending: &PreparedDelivery<'_>,
        mut version: Version,
        desired: &DesiredWorks,
        plan: &Plan,
    ) -> AgentOrder {
        let part = |item: &Item| {
            let group = &desired.groups[item.group];
            let mut part = Part::new(item.name.clone(), item.digest, group.envelope.clone());
            part.is_packed = group.is_pack();
            part
        };
        version.works = plan.items.iter().map(part).collect();
        version.terms = self.apply_terms(sending);

        // Only hooks need to know that a version goes forward, and the field would rewrite the Work.
        version
            .terms
            .direction
            .take_if(|it| *it == RolloutDirection::Forward && !has_hooks(&sending.manifests));
        version.health_rules = sending.rules.agent_rules();
        let parent = self.parent_named_after_work(sending.binding, plan);
        AgentOrder::new(
            parent,
            level(sending.placement),
            Task::Deliver(Box::new(version)),
        )
    }

    /// Reports that the agent has not answered yet.
    async fn report_awaiting_agent(
        &self,
        sending: &PreparedDelivery<'_>,
        desired: &DesiredWorks,
        plan: &Plan,
    ) -> Result<Next, ApiError> {
        let seen = plan.items.iter().take(1).map(|item| Seen {
            name: &item.name,
            live: None,
            is_current: false,
        });
        let reading = read(&seen.collect::<Vec<_>>(), is_report_diff(desired));
        let about = About::Given(sending.digest, &sending.content);
        let late = self
            .set_awaiting_agent_status(sending.binding, |terms, it| {
                terms.status_awaiting_agent(it, about, reading)
            })
            .await?;
        Ok(Next::Event.sooner(late))
    }

    /// Tells the agent to remove or orphan a binding's objects. Then it deletes the Works, and removes the binding's
    /// finalizer.
    pub(super) async fn remove_by_agent(
        self: &Arc<Self>,
        binding: &Binding,
        live: Option<&Placement>,
        mode: RemovalMode,
    ) -> Result<Next, ApiError> {
        let cluster = &binding.spec.target_cluster;
        let Some(head) = self.request_agent_removal(binding, live, mode).await? else {
            let message = format!("waiting for the namespace of cluster {cluster} on the hub");
            return self
                .report_removal_wait(binding, RemovalWait::Blocked(message))
                .await;
        };
        let wants = self.wants_for_removal(binding, live, mode);
        let heard = self
            .process_agent_report(binding, Some(&head), &*wants)
            .await?;
        let (report, again) = match (heard, self.outage_wait_reason(cluster, mode)) {
            (AgentResponse::Report(report, again), outage)
                if report.state.ends_removal() || outage.is_none() =>
            {
                (report, again)
            }
            // The agent reports nothing new until it gets another answer, also after its cluster has recovered.
            (AgentResponse::Report(_, again), Some(wait)) => {
                return self.report_removal_wait(binding, wait).await.map(|_| again);
            }
            (_, Some(wait)) => return self.report_removal_wait(binding, wait).await,
            (AgentResponse::Waits(left), None) => return Ok(Next::After(left)),
            (_, None) => {
                let wait = self.agent_wait_reason(cluster, &[head.name_any()]);
                return self.report_removal_wait(binding, wait).await;
            }
        };
        if report.state.ends_removal() {
            self.withdraw_desired_state(cluster, &placement_key_of(binding))
                .await?;
        }
        // The agent retries, and its next report triggers the next reconcile.
        self.report_removal(binding, report.into_report(cluster, &[]))
            .await?;
        Ok(again)
    }

    /// What a removal waits for, if the agent is silent or reports that its cluster does not answer.
    fn outage_wait_reason(&self, cluster: &str, mode: RemovalMode) -> Option<RemovalWait> {
        let is_unhealthy = self.world.cluster(cluster).is_some_and(|known| {
            let healthy = find(conditions_of(&known), condition_types::HEALTHY);
            healthy.is_some_and(|it| status(it) == Status::False)
        });
        let why = match self.members.is_agent_silent(cluster) {
            true => "its agent does not report",
            false => is_unhealthy.then_some("its agent can't reach its API server")?,
        };
        let wait = unreachable_wait_message(cluster, mode);
        Some(RemovalWait::Blocked(format!("{wait}: {why}")))
    }

    /// Puts the desired state on the placement's first Work, and returns that. A placement without a Work gets an empty
    /// one, because it may have received objects from another placement. None while no Work can be written.
    async fn request_agent_removal(
        self: &Arc<Self>,
        binding: &Binding,
        live: Option<&Placement>,
        mode: RemovalMode,
    ) -> Result<Option<Arc<WorkMeta>>, ApiError> {
        let cluster = &binding.spec.target_cluster;
        if self.world.pull.agent(cluster).is_none() {
            return Ok(None);
        }
        let desired = desired_works(binding, live, None, layout(&[]).0);
        let plan = self.pull.plan(cluster, &desired);
        let task = Task::Remove {
            mode,
            placement_uid: live.and_then(ResourceExt::uid),
            binding_uid: binding.uid().unwrap_or_default(),
        };
        let protection = live.map_or(Protection::Off, level);
        let mut desired_state = AgentOrder::new(
            self.parent_named_after_work(binding, &plan),
            protection,
            task,
        );
        desired_state.skips_delete_hooks = live.is_some_and(removal::skips_delete_hooks);
        desired_state.deletes_data = self
            .wants_for_removal(binding, live, mode)
            .removal_deletes_data();
        let mut late_hooks = Box::pin(self.late_hooks(binding, live, mode)).await?;
        let objects = late_hooks
            .as_mut()
            .map(LateHooks::objects_mut)
            .unwrap_or_default();
        let values = SecretValues::of(objects.iter().map(|it| &**it));
        objects.into_iter().for_each(conceal);
        desired_state.late_hooks = late_hooks.map(Box::new);
        let desired_state = desired_state.text();
        let before = self.first_work(&desired, &plan);
        match &before {
            Some(head) => {
                // The Work's own values are no longer needed, so those of the hooks take their place.
                let is_due = head.order() != OrderId::of(&desired_state)
                    || current_report(head, cluster).is_some_and(|it| it.lacks_values);
                if is_due && !values.is_empty() {
                    self.pull.write_values(head, &values).await?;
                }
                self.pull
                    .set_desired_state(head, &binding.name_any(), &desired_state)
                    .await?;
            }
            None => drop(
                self.pull
                    .write_for_agent(&desired, &plan, &desired_state)
                    .await?,
            ),
        }
        let head = self.first_work(&desired, &plan);
        if before.and_then(|it| it.order()) != head.as_ref().and_then(|it| it.order()) {
            self.pull.expect_report(&ObjectKey::of(binding));
        }
        Ok(head)
    }

    /// Reads the agent's report on the current desired state, and answers its question.
    async fn process_agent_report(
        &self,
        binding: &Binding,
        head: Option<&WorkMeta>,
        wants: &dyn Wants,
    ) -> Result<AgentResponse, ApiError> {
        let key = ObjectKey::of(binding);
        let cluster = &binding.spec.target_cluster;
        let report = head.and_then(|head| current_report(head, cluster));
        let report = report.filter(|_| !self.members.awaits_new_agent(cluster));
        let (Some(head), Some(report)) = (head, report) else {
            return Ok(self
                .pull
                .remaining_report_wait(&key)
                .map_or(AgentResponse::Late, AgentResponse::Waits));
        };
        let mut again = Next::Event;
        if let Some(question) = &report.question {
            let answer = answer_agent_question(question, wants).await;
            again = next_check(&answer, wants.placement());
            if self.pull.write_answer(head, &answer).await? && question.is_open {
                self.pull.expect_report(&key);
            }
            // The next report follows in a moment, so this one is not worth a write.
            if let Some(left) = self
                .pull
                .remaining_report_wait(&key)
                .filter(|_| question.is_open)
            {
                return Ok(AgentResponse::Waits(left));
            }
        }
        if self.pull.end_report_wait(&key) {
            let placement = self.world.placements.get(wants.placement());
            for it in &report.deleted_claims {
                self.world.observer.report_pvc_deleted(
                    placement.as_deref(),
                    binding,
                    &it.id,
                    &it.uid,
                    it.cause,
                );
            }
        }
        Ok(AgentResponse::Report(Box::new(report), again))
    }

    /// The first Work of a plan, from the cache.
    fn first_work(&self, desired: &DesiredWorks, plan: &Plan) -> Option<Arc<WorkMeta>> {
        let key = ObjectKey::namespaced(&desired.namespace, &plan.items.first()?.name);
        self.world.pull.works.get(&key)
    }

    /// The placement of a binding, such that a new AppliedWork gets the name of its first Work.
    fn parent_named_after_work(&self, binding: &Binding, plan: &Plan) -> Parent {
        let mut parent = self.parent_of(&binding.spec.target_cluster, placement_key_of(binding));
        let is_hashed = plan
            .items
            .first()
            .and_then(|it| names::unhashed(&it.name))
            .is_some();
        parent.rival = parent.rival.map(|_| match is_hashed {
            true => Rival::Wins,
            false => Rival::Loses,
        });
        parent
    }
}

/// The report on a Work's current desired state. A report that can't be read becomes a message for the user.
fn current_report(head: &WorkMeta, cluster: &str) -> Option<AgentReport> {
    let desired_state = head.order()?.text;
    let unsupported = |_| {
        AgentReport::new(
            desired_state,
            State::Unsupported(unreadable_report_message(cluster)),
        )
    };
    let report = head.report()?.unwrap_or_else(unsupported);
    (report.order == desired_state).then_some(report)
}

/// Asks the placements what the apply engine would ask them in push mode.
async fn answer_agent_question(question: &Question, wants: &dyn Wants) -> Answer {
    let ids = question.objects();
    let assessments = match ids.is_empty() {
        true => Vec::new(),
        false => wants.assess(&ids).await,
    };
    let mut replaced = Vec::new();
    for (id, source_uid) in &question.replaced {
        replaced.push(wants.is_replaced(id, source_uid).await);
    }
    let all = assessments.iter().flat_map(|it| &it.facts.wants);
    let wanting = all.filter_map(|want| match want {
        Want::Wanted(placement) => Some(placement),
        _ => None,
    });
    let wanting: BTreeSet<&ObjectKey> = wanting.collect();
    let new_owners = wanting
        .into_iter()
        .filter_map(|it| wants.heir(it))
        .collect();
    Answer::new(
        question,
        assessments.into_iter().map(|it| it.facts).collect(),
        replaced,
        new_owners,
    )
}

/// When an answer may have changed without an event.
fn next_check(answer: &Answer, own: &ObjectKey) -> Next {
    let check = |want: &Want| match want {
        Want::Wanted(placement) if placement == own => Next::After(LATER),
        Want::Wanted(_) => Next::Event,
        _ => Next::Backoff(None),
    };
    // An object also counts as not replaced if the hub has failed to read its earlier version.
    let first = match answer.replaced.contains(&false) {
        true => Next::After(LATER),
        false => Next::Event,
    };
    answer.wants().map(check).fold(first, earlier_requeue)
}

fn earlier_requeue(one: Next, other: Next) -> Next {
    match other {
        Next::Event => one,
        Next::After(delay) => one.sooner(Some(delay)),
        Next::Backoff(_) => other,
    }
}

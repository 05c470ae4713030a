//! Sends the notifications of classes to their webhooks.
//!
//! A reconcile only puts a request into the queue of its receiver. While a queue has requests, one task sends them in
//! order. So a receiver that is down delays neither a rollout nor another receiver. The queues are in memory: a hub
//! that dies loses them, and the next one repeats nothing.

mod queues;
mod slack;
pub mod trial;
mod webhook;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use kube::ResourceExt;
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use windlass_api::class::{GateCondition, NotificationEvent, class_of};
use windlass_api::placement::{PlacementStatus, VersionStatus};
use windlass_api::run::UpdateRunStatus;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_api::version::VersionName;
use windlass_api::{ObjectKey, text};
use windlass_cluster::{Writer, clock};
use windlass_gates::Class;
use windlass_gates::notification::{Body, Notice, NoticeVersion, of_run, retry};
use windlass_plan::move_plan::{Phase, Step};
use windlass_plan::owner::placement_of_run;
use windlass_status::transitions::{blocked_moves, new_gate_problems};

use self::queues::{EnqueueOutcome, Queues};
use self::webhook::WebhookFailure;
use crate::endpoint::EndpointSecrets;
use crate::observe::notifications::NotificationOutcome;
use crate::world::World;

/// Maximum number of requests that wait for one receiver.
const CAPACITY: usize = 1000;
/// How long a hub that ends waits for pending requests.
const LAST_CHANCE: Duration = Duration::from_secs(2);

/// A request that waits to be sent.
struct PendingNotification {
    class: Arc<Class>,
    event: String,
    title: String,
    body: Body,
    since: clock::Instant,
}

/// Sends notifications. Clones share their state.
#[derive(Clone)]
pub(crate) struct Notifier {
    world: Arc<World>,
    secrets: EndpointSecrets,
    queues: Arc<Mutex<Queues<PendingNotification>>>,
    tasks: Arc<Mutex<Vec<JoinHandle<()>>>>,
}

impl Notifier {
    /// Creates the notifier. It starts a task only when there is something to send.
    pub(crate) fn new(world: World, writer: Writer) -> Self {
        Self {
            secrets: EndpointSecrets::new(world.addons.secrets.clone(), writer),
            world: Arc::new(world),
            queues: Arc::new(Mutex::new(Queues::new(CAPACITY))),
            tasks: Arc::default(),
        }
    }

    /// Reports that the hub has replaced the status of `run` with `new`.
    pub(crate) fn notify_run_status(&self, run: &UpdateRun, new: Option<&UpdateRunStatus>) {
        let placement = self.world.placements.get(&placement_of_run(run));
        let class = placement.and_then(|placement| self.class_with_receivers(&placement));
        if let Some((class, new)) = class.zip(new) {
            let checks = self.world.classes.checks_of(run);
            for notice in of_run(run, new, &checks, clock::now()) {
                let index = new.resource_snapshot_index_used.as_ref();
                let version =
                    index.and_then(|it| self.version(&placement_of_run(run), it.parse().ok()?));
                self.enqueue(&class, &notice.with_version(version));
            }
        }
    }

    /// Reports that a new cause blocks the rollout of a placement.
    pub(crate) fn notify_rollout_blocked(&self, placement: &Placement, summary: &str) {
        if let Some(class) = self.class_with_receivers(placement) {
            let notice = Notice::blocked(placement, summary, clock::now());
            self.enqueue(&class, &notice.with_version(self.latest_version(placement)));
        }
    }

    fn version(&self, placement: &ObjectKey, index: u64) -> Option<NoticeVersion> {
        let groups = self.world.groups_of(placement);
        let (_, group) = groups.iter().find(|(at, _)| **at == index)?;
        Some(NoticeVersion {
            index,
            name: VersionName::from_annotations(group.master.as_ref()?.annotations()),
            images: Vec::new(),
        })
    }

    fn latest_version(&self, placement: &Placement) -> Option<NoticeVersion> {
        let key = ObjectKey::of(placement);
        let index = self.world.groups_of(&key).latest()?.0;
        // The caller's placement predates the status that it has just written, which lists the images.
        let listed = self.world.placements.get(&key);
        let version = listed
            .as_ref()
            .and_then(|it| VersionStatus::find(it.versions(), index));
        let sets = version.into_iter().flat_map(|it| &it.image_sets);
        let images = BTreeSet::from_iter(sets.flat_map(|it| it.images.iter().cloned()));
        Some(NoticeVersion {
            images: Vec::from_iter(images),
            ..self.version(&key, index)?
        })
    }

    /// Reports a step of a move, after its binding was written.
    pub(crate) fn notify_move_step(&self, placement: &Placement, step: &Step) {
        let Some(class) = self.class_with_receivers(placement) else {
            return;
        };
        let event = match step.phase {
            Phase::Started => NotificationEvent::MoveStarted,
            Phase::Cancelled => NotificationEvent::MoveCancelled,
            _ => NotificationEvent::MoveFinished,
        };
        let notice = Notice::moved(
            placement,
            event,
            step.reason,
            &step.from,
            step.to.as_deref(),
            &step.message,
            clock::now(),
        );
        self.enqueue(&class, &notice);
    }

    /// Reports that the hub has replaced the status of `placement` with `new`.
    pub(crate) fn notify_placement_status(
        &self,
        placement: &Placement,
        new: Option<&PlacementStatus>,
    ) {
        let old = placement.status.as_ref();
        for gate in new.into_iter().flat_map(|new| new_gate_problems(old, new)) {
            // A class that applies only in part blocks nothing.
            if gate.type_ != GateCondition::ClassApplied.as_str() {
                self.notify_rollout_blocked(placement, &gate.message);
            }
        }
        for condition in new.into_iter().flat_map(|new| blocked_moves(old, new)) {
            if let Some(class) = self.class_with_receivers(placement) {
                let notice = Notice::move_blocked(placement, condition, clock::now());
                self.enqueue(&class, &notice);
            }
        }
    }

    /// Gives pending requests a moment, and then ends all tasks. Call this before the process ends.
    pub(crate) async fn shut_down(&self) {
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        tokio::select! {
            biased;
            _ = join_all(&mut tasks) => {}
            () = clock::sleep(LAST_CHANCE) => {}
        }
        tasks.iter().for_each(JoinHandle::abort);
        for (receiver, unsent) in self.queues.lock().pending_counts() {
            let unsent = text::count(unsent, "notification");
            tracing::warn!(receiver, "the hub ends, and drops {unsent}");
        }
    }

    /// The placement's condition ClassReady reports a class that it can't use.
    fn class_with_receivers(&self, placement: &Placement) -> Option<Arc<Class>> {
        let class = self.world.classes.last_valid_class(class_of(placement)?)?;
        class.admits(&ObjectKey::of(placement)).ok()?;
        (!class.spec().notifications.is_empty()).then_some(class)
    }

    fn enqueue(&self, class: &Arc<Class>, notice: &Notice) {
        for (receiver, body) in notice.requests(class) {
            let pending = PendingNotification {
                class: Arc::clone(class),
                event: notice.event(),
                title: notice.title().to_owned(),
                body,
                since: clock::monotonic(),
            };
            let added = self.queues.lock().add(receiver, pending);
            match added {
                EnqueueOutcome::First => self.spawn_worker(receiver),
                EnqueueOutcome::Behind => {}
                EnqueueOutcome::Displaced(oldest) => {
                    let why = format!("{CAPACITY} newer ones wait; check the receiver");
                    self.report_undelivered(receiver, &oldest, NotificationOutcome::Dropped, &why);
                }
            }
        }
    }

    fn spawn_worker(&self, receiver: &str) {
        let task = clock::spawn(
            "notifications",
            self.clone().run_worker(receiver.to_owned()),
        );
        let mut tasks = self.tasks.lock();
        tasks.retain(|task| !task.is_finished());
        tasks.push(task);
    }

    async fn run_worker(self, receiver: String) {
        let next = || self.queues.lock().next(&receiver);
        while let Some(pending) = next() {
            match self.send_with_retries(&receiver, &pending).await {
                Ok(()) => {
                    let (observer, class) = (&self.world.observer, pending.class.name());
                    observer
                        .notifications
                        .increment(class, &receiver, NotificationOutcome::Sent);
                    tracing::debug!(receiver, event = pending.event, "a notification was sent");
                }
                Err(failure) => {
                    self.report_undelivered(
                        &receiver,
                        &pending,
                        NotificationOutcome::Failed,
                        &failure.why,
                    );
                    clock::sleep(retry::receiver_cooldown(
                        failure.retry_after.filter(|_| failure.is_temporary),
                    ))
                    .await;
                }
            }
        }
    }

    /// Sends a request until it succeeds, or until its failure is final.
    async fn send_with_retries(
        &self,
        receiver: &str,
        pending: &PendingNotification,
    ) -> Result<(), WebhookFailure> {
        let mut retries = 0;
        loop {
            // Each attempt uses the Secret's current content.
            let attempt = async {
                webhook::post(
                    &*self.secrets.endpoint_client(receiver).await?,
                    &pending.body,
                )
                .await
            };
            let Err(failure) = attempt.await else {
                return Ok(());
            };
            let age = clock::monotonic().saturating_duration_since(pending.since);
            let delay = retry::delay(retries, failure.retry_after, age);
            let Some(delay) = delay.filter(|_| failure.is_temporary) else {
                return Err(failure);
            };
            let (event, why) = (&pending.event, &failure.why);
            match retries {
                0 => tracing::info!(receiver, event, "a notification is retried: {why}"),
                _ => tracing::debug!(receiver, event, "a notification is retried: {why}"),
            }
            clock::sleep(delay).await;
            retries += 1;
        }
    }

    fn report_undelivered(
        &self,
        receiver: &str,
        pending: &PendingNotification,
        outcome: NotificationOutcome,
        why: &str,
    ) {
        let PendingNotification { event, title, .. } = pending;
        let note = format!(
            "The webhook in Secret {receiver} did not get the event {event} ({title}): {why}"
        );
        let (observer, class) = (&self.world.observer, pending.class.object());
        observer.report_lost_notification(class, receiver, outcome, note);
    }
}

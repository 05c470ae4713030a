//! Asks the hub before an object is removed. A sync does not wait for the answer: it ends with an open question, and
//! the answer triggers the next sync.
//!
//! An answer allows a removal only in the first sync after it, and only if the question is recent by the agent's own
//! clock. So an answer that an outage has delayed deletes nothing. Later syncs use the answer to hold objects, which
//! costs no write on the hub.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use parking_lot::Mutex;
use windlass_api::{ObjectKey, backoff};
use windlass_cluster::clock::{self, Instant};
use windlass_member::wants::{Assessment, Freshness, Wants};
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::deletion::{Cause, Permit, Protection};
use windlass_objects::manifest::ManifestId;
use windlass_objects::parent::Parent;
use windlass_plan::works::agent::order::AgentOrder;
use windlass_plan::works::agent::question::{Answer, Question};
use windlass_plan::works::agent::report::Deleted;

/// How long after a question its answer is current. Each late answer doubles this, so that objects are removed even if
/// the hub or the member is slow.
const PATIENCE: Duration = Duration::from_secs(10);
/// How often [`PATIENCE`] doubles at most.
const MAX_DOUBLINGS: u32 = 6;
/// The first and the longest [`RemovalInquiry::min_retry_delay`].
const PAUSE: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(30));
/// The longest time for which an answer is current.
pub(super) const MAX_PATIENCE: Duration = PATIENCE.saturating_mul(1 << MAX_DOUBLINGS);

/// When the agent last worked on the removal of each placement.
pub(super) type LastRemovalTimes = Arc<Mutex<BTreeMap<ObjectKey, Instant>>>;

/// The agent's question about one desired state.
#[derive(Clone, Debug, Default)]
pub(super) struct RemovalInquiry {
    /// The question, and when it was asked.
    asked: Option<(Question, Instant)>,
    /// When the answer for the running sync stops being current, if it is new.
    expiry: Option<Instant>,
    late_answers: u32,
    /// How often an answer was too old to act on, since the objects were last settled.
    repeats: u32,
}

/// What one sync may rely on.
#[derive(Debug, Default)]
pub(super) struct AnsweredHubFacts {
    facts: BTreeMap<ManifestId, HubFacts>,
    replaced: BTreeMap<(ManifestId, String), bool>,
    new_owners: Vec<Parent>,
    /// For a new answer: when its question was asked, and until when it is current.
    current: Option<(Instant, Instant)>,
}

/// What a sync has asked about, and what it has deleted.
#[derive(Debug, Default)]
pub(super) struct InquiryLog {
    objects: BTreeSet<ManifestId>,
    replaced: BTreeSet<(ManifestId, String)>,
    /// The answer lacked an object.
    is_incomplete: bool,
    /// The answer was too old to act on.
    is_outdated: bool,
    pub deleted_claims: Vec<Deleted>,
}

impl RemovalInquiry {
    pub(crate) fn question(&self) -> Option<&Question> {
        self.asked.as_ref().map(|(question, _)| question)
    }

    /// The shortest delay before a retry. The engine retries some removals several times a second, and each attempt
    /// would cost writes on the hub.
    pub(crate) fn min_retry_delay(&self) -> Duration {
        match self.repeats.checked_sub(1) {
            None => Duration::ZERO,
            Some(earlier) => backoff::delay(PAUSE.0, earlier, PAUSE.1),
        }
    }

    /// Reads the hub's answer at the start of a sync.
    pub(crate) fn begin_sync(&mut self, answer: Option<Answer>) -> AnsweredHubFacts {
        self.expiry = None;
        let (Some((question, at)), Some(answer)) = (&mut self.asked, answer) else {
            return AnsweredHubFacts::default();
        };
        let Some(facts) = answer.facts(question) else {
            return AnsweredHubFacts::default();
        };
        let until = *at + PATIENCE * (1 << self.late_answers);
        let is_new = std::mem::take(&mut question.is_open);
        self.expiry = is_new.then_some(until);
        AnsweredHubFacts {
            facts,
            replaced: question
                .replaced
                .iter()
                .cloned()
                .zip(answer.replaced)
                .collect(),
            new_owners: answer.heirs,
            current: is_new.then_some((*at, until)),
        }
    }

    /// Updates the question at the end of a sync. `is_settled`: no object waits for anything.
    pub(crate) fn finish_sync(&mut self, needs: &InquiryLog, is_settled: bool, now: Instant) {
        if !needs.is_incomplete && !needs.is_outdated {
            if is_settled {
                *self = Self::default();
            }
            return;
        }
        if needs.is_outdated {
            let was_late = self.expiry.is_some_and(|expiry| now >= expiry);
            self.late_answers = MAX_DOUBLINGS.min(self.late_answers + u32::from(was_late));
            self.repeats = self.repeats.saturating_add(1);
        }
        // A sync skips objects that wait for a retry, so the question keeps those of earlier syncs.
        let old = self.question();
        let earlier = old.map(Question::objects).unwrap_or_default();
        let others = earlier.iter().filter(|id| !needs.objects.contains(id));
        let mut replaced = needs.replaced.clone();
        replaced.extend(old.iter().flat_map(|old| old.replaced.clone()));
        let id = format!("{:016x}", clock::random());
        let objects = needs.objects.iter().chain(others).cloned();
        let new = Question::new(id, objects, Vec::from_iter(replaced));
        let stands = |old: &Question| {
            earlier == new.objects()
                && old.replaced == new.replaced
                && (old.is_open || !needs.is_outdated)
        };
        if !old.is_some_and(stands) {
            self.asked = Some((new, now));
        }
    }
}

impl AnsweredHubFacts {
    /// The objects that a new answer allows to recreate.
    pub(crate) fn newly_recreatable(&self) -> impl Iterator<Item = &ManifestId> {
        let replaced = self.replaced.iter();
        let new = replaced.filter(|(_, is_replaced)| **is_replaced && self.current.is_some());
        new.map(|((id, _), _)| id)
    }

    fn assess(&self, id: &ManifestId, now: Instant) -> Assessment {
        let Some(facts) = self.facts.get(id) else {
            let mut unknown = Assessment::new(Cause::Removed);
            unknown.freshness = Freshness::Missing;
            return unknown;
        };
        let mut assessment = Assessment::from(facts.clone());
        if self.current.is_none_or(|(_, until)| now >= until) {
            assessment.freshness = Freshness::Earlier;
        }
        assessment
    }
}

/// Answers the apply engine during one sync, and records what it asks.
pub(super) struct AnsweredWants {
    placement: ObjectKey,
    protection: Protection,
    knowledge: AnsweredHubFacts,
    removals: LastRemovalTimes,
    needs: Mutex<InquiryLog>,
}

impl AnsweredWants {
    pub(super) fn new(
        desired_state: &AgentOrder,
        knowledge: AnsweredHubFacts,
        removals: LastRemovalTimes,
    ) -> Self {
        Self {
            placement: desired_state.parent.placement.clone(),
            protection: desired_state.protection,
            knowledge,
            removals,
            needs: Mutex::default(),
        }
    }

    pub(crate) fn take_inquiry_log(&self) -> InquiryLog {
        std::mem::take(&mut self.needs.lock())
    }
}

impl Wants for AnsweredWants {
    fn placement(&self) -> &ObjectKey {
        &self.placement
    }

    fn protection(&self) -> Protection {
        self.protection
    }

    fn assess<'a>(&'a self, ids: &'a [ManifestId]) -> BoxFuture<'a, Vec<Assessment>> {
        let now = clock::monotonic();
        let all: Vec<_> = ids
            .iter()
            .map(|id| self.knowledge.assess(id, now))
            .collect();
        let mut needs = self.needs.lock();
        needs.objects.extend(ids.iter().cloned());
        needs.is_incomplete |= all.iter().any(|it| it.freshness == Freshness::Missing);
        ready(all).boxed()
    }

    /// The answer depends only on the desired state, so it is never outdated.
    fn is_replaced<'a>(&'a self, id: &'a ManifestId, source_uid: &'a str) -> BoxFuture<'a, bool> {
        let key = (id.clone(), source_uid.to_owned());
        let answer = self.knowledge.replaced.get(&key).copied();
        let mut needs = self.needs.lock();
        needs.is_incomplete |= answer.is_none();
        needs.replaced.insert(key);
        ready(answer.unwrap_or_default()).boxed()
    }

    fn heir(&self, placement: &ObjectKey) -> Option<Parent> {
        let (asked, _) = self.knowledge.current?;
        // A removal that has run since the question would miss the objects.
        let removed = self.removals.lock().get(placement).copied();
        let mut new_owners = self.knowledge.new_owners.iter();
        let new_owner = new_owners.find(|new_owner| new_owner.placement == *placement)?;
        removed
            .is_none_or(|at| at < asked)
            .then(|| new_owner.clone())
    }

    fn deleted(&self, permit: &Permit) {
        let claims = Deleted::for_volume_claims(permit);
        self.needs.lock().deleted_claims.extend(claims);
    }

    fn ask_again(&self) {
        self.needs.lock().is_outdated = true;
    }
}

#[cfg(test)]
mod tests;

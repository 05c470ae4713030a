//! The facts by which the Pods of a workload are judged.

use jiff::Timestamp;

use super::evidence::Evidence;
use super::objects::Pod;

/// The seconds that a Pod may wait for a node, or for an object that is applied with it.
pub(super) const SHORT_WAIT: i64 = 10;

/// What all Pods of a workload share.
pub(super) struct Context<'a> {
    pub evidence: &'a Evidence,
    pub is_job: bool,
    /// The last diagnosis found a container that keeps failing.
    pub was_restarting: bool,
    /// When the workload's last Pod was created.
    pub newest: Option<Timestamp>,
    pub now: Timestamp,
}

impl Context<'_> {
    /// The seconds since a time.
    pub fn age(&self, time: Option<Timestamp>) -> Option<i64> {
        time.map(|time| self.now.duration_since(time).as_secs())
    }

    pub fn has_waited(&self, pod: &Pod, seconds: i64) -> bool {
        let age = self.age(pod.metadata.creation_timestamp);
        age.is_none_or(|age| age >= seconds)
    }
}

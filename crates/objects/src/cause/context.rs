use jiff::Timestamp;

use super::evidence::Evidence;
use super::objects::Pod;

/// Seconds that a Pod may wait for a node, or for a Secret or ConfigMap that is applied with it, before it is reported.
pub(super) const SHORT_WAIT: i64 = 10;

/// The inputs that are the same for diagnosing each Pod of a workload.
pub(super) struct DiagnosisContext<'a> {
    pub evidence: &'a Evidence,
    pub is_job: bool,
    /// The last diagnosis found a container that keeps failing.
    pub was_restarting: bool,
    /// The watch of Pods has seen a crash loop that is not over.
    pub is_crash_looping: bool,
    /// When the workload's last Pod was created.
    pub newest: Option<Timestamp>,
    pub now: Timestamp,
}

impl DiagnosisContext<'_> {
    /// Returns the seconds elapsed since `time`.
    pub(crate) fn seconds_since(&self, time: Option<Timestamp>) -> Option<i64> {
        time.map(|time| self.now.duration_since(time).as_secs())
    }

    pub(super) fn has_waited(&self, pod: &Pod, seconds: i64) -> bool {
        let age = self.seconds_since(pod.metadata.creation_timestamp);
        age.is_none_or(|age| age >= seconds)
    }
}

//! A report counts only for the cluster that made it. If another cluster takes the name, the bindings keep what they ask
//! for, and lose all that they say about the earlier cluster.
//!
//! The MemberCluster gets a new mark with each replacement, and a binding records the mark that its reports belong to.
//! Most have neither. Delivery resets a binding whose mark differs; until then, plans see it as if it was reset.

use std::collections::HashMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;

use crate::record::{
    AVAILABLE_DIGESTS, LAST_AVAILABLE, REPLACE_VERSION, REPORTER, ReportingCluster,
};

/// Records that another cluster has the name from now on.
pub fn mark_replaced(cluster: &mut MemberCluster, now: Timestamp) {
    cluster
        .annotations_mut()
        .insert(keys::CLUSTER_SINCE.to_owned(), now.to_string());
}

/// The mark of the last replacement.
#[must_use]
pub fn cluster_since(cluster: &MemberCluster) -> Option<&String> {
    cluster.annotations().get(keys::CLUSTER_SINCE)
}

/// What a new binding records about its cluster.
pub(crate) fn reporter_of(cluster: &MemberCluster) -> Option<ReportingCluster> {
    Some(ReportingCluster {
        cluster_since: cluster_since(cluster)?.clone(),
        reset_at: None,
    })
}

/// The cluster that has the name now, if the binding still describes an earlier one.
#[must_use]
pub fn new_reporter(binding: &Binding, cluster: &MemberCluster) -> Option<ReportingCluster> {
    reporter_of(cluster).filter(|new| {
        REPORTER
            .get(binding)
            .is_none_or(|it| it.cluster_since != new.cluster_since)
    })
}

/// Removes what a binding's cluster has reported or proved.
pub fn discard_reports(binding: &mut Binding) {
    binding.status = None;
    LAST_AVAILABLE.set(binding, None);
    AVAILABLE_DIGESTS.set(binding, None);
    REPLACE_VERSION.set(binding, None);
    binding.annotations_mut().remove(keys::DATA);
    binding.annotations_mut().remove(keys::HAD_ENDPOINTS);
}

/// Discards the reports of the bindings that delivery has not reset yet.
pub(crate) fn discard_outdated_reports(
    bindings: &mut [Arc<Binding>],
    clusters: &[Arc<MemberCluster>],
) {
    let replaced = clusters.iter().filter(|it| cluster_since(it).is_some());
    let replaced: HashMap<_, _> = replaced.map(|it| (it.name_any(), it)).collect();
    for binding in bindings {
        let cluster = replaced.get(&binding.spec.target_cluster);
        if cluster.is_some_and(|it| new_reporter(binding, it).is_some()) {
            discard_reports(Arc::make_mut(binding));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_count_until_the_cluster_gets_a_new_mark() {
        let cluster = |second: Option<i64>| {
            let mut cluster = MemberCluster::new("east", Default::default());
            if let Some(second) = second {
                mark_replaced(&mut cluster, Timestamp::constant(second, 0));
            }
            Arc::new(cluster)
        };
        // Columns: the mark at the time of the report, the mark now, and whether the report counts.
        for (then, now, counts) in [
            (None, None, true),
            (None, Some(1), false),
            (Some(1), Some(1), true),
            (Some(1), Some(2), false),
            (Some(2), Some(1), false),
            (Some(1), None, true),
        ] {
            let mut binding = Binding::new("web-east", Default::default());
            binding.spec.target_cluster = "east".to_owned();
            binding.status = Some(Default::default());
            LAST_AVAILABLE.set(&mut binding, Some(&Default::default()));
            REPORTER.set(&mut binding, reporter_of(&cluster(then)).as_ref());
            let mut all = [Arc::new(binding)];
            discard_outdated_reports(&mut all, &[cluster(now)]);
            let left = [all[0].status.is_some(), LAST_AVAILABLE.is_set(&all[0])];
            assert_eq!(left, [counts; 2], "{then:?} {now:?}");
        }
    }
}

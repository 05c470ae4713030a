//! Released items that the product no longer uses. They only keep existing programs compiling.

pub(crate) mod run {
    use std::collections::{BTreeMap, BTreeSet};

    use jiff::Timestamp;
    use windlass_api::run::{ClusterStatus, ClusterVersion};

    use crate::run::{RunCluster, RunGates, RunInput, RunPlan, RunView, Wait, next_step};

    /// Clusters for which the specs of their bindings don't show what a run must do.
    #[derive(Clone, Debug, Default)]
    #[non_exhaustive]
    pub struct Exceptions<'a> {
        /// Clusters to update even if they have the run's snapshots, because the run's labels change their overrides.
        pub relabelled: BTreeSet<&'a str>,
        /// Clusters whose overrides the run changed through labels, so that a rollback must restore the labels.
        pub relabelled_back: BTreeSet<&'a str>,
        /// The version that a rollback gives a cluster, if that is not the one that its binding had before the run.
        pub ran: BTreeMap<&'a str, ClusterVersion>,
        /// Clusters that are no longer selected, but whose resources protection keeps.
        pub protected: BTreeSet<&'a str>,
        /// A sentence about the clusters in progress that report a problem.
        pub blocked: Option<String>,
        /// The checks, windows and dependencies that hold the run back.
        pub gates: Gates<'a>,
        /// The run is only for some of the selected clusters, so the others have not joined later.
        pub is_partial: bool,
        /// Clusters whose work another cluster has taken over. The run skips them.
        pub replaced: BTreeSet<&'a str>,
        /// Unhealthy clusters whose replicas the others run. The run skips them, but a rollback waits for them.
        pub absent: BTreeSet<&'a str>,
        /// The entries for replacements that the run doesn't have yet, by the cluster that they replace.
        pub replacements: BTreeMap<&'a str, ClusterStatus>,
        /// Replacements that have the run's version, so that they don't wait for the next run.
        pub updated: BTreeSet<&'a str>,
        /// Clusters that must not be removed yet, because others have not taken over their replicas.
        pub draining: BTreeSet<&'a str>,
        /// Clusters that run no replica of a divided workload.
        pub without_replicas: BTreeSet<&'a str>,
    }

    /// The gates of a run.
    #[derive(Clone, Debug, Default)]
    #[non_exhaustive]
    pub struct Gates<'a> {
        /// What every cluster waits for before it changes.
        pub all: Option<Wait>,
        /// What single clusters wait for before they get a version. It completes a sentence that ends with "waits".
        pub clusters: BTreeMap<&'a str, String>,
        /// The checks that have not released a stage, by the stage's name.
        pub checks: BTreeMap<String, Vec<Wait>>,
        /// The stages that have checks, and whether no other stage can stand in for it if it loses its clusters.
        pub checked: BTreeMap<String, bool>,
        /// The name of a stage whose check has failed, and why.
        pub failed: Option<(String, String)>,
    }

    /// Decides the next step of an initialized run.
    #[must_use]
    pub fn advance(view: &RunView<'_>, now: Timestamp) -> RunPlan {
        next_step(view, &RunInput::default(), now)
    }

    /// As [`advance`], with exceptions for some clusters.
    #[must_use]
    pub fn advance_with(
        view: &RunView<'_>,
        exceptions: &Exceptions<'_>,
        now: Timestamp,
    ) -> RunPlan {
        next_step(view, &input_of(exceptions.clone()), now)
    }

    fn input_of<'a>(exceptions: Exceptions<'a>) -> RunInput<'a> {
        let gates = exceptions.gates;
        let mut input = RunInput {
            blocked: exceptions.blocked,
            gates: RunGates {
                all: gates.all,
                checks: gates.checks,
                checked: gates.checked,
                failed: gates.failed,
                ..RunGates::default()
            },
            is_partial: exceptions.is_partial,
            ..RunInput::default()
        };
        let mut mark = |names: BTreeSet<&'a str>, set: fn(&mut RunCluster)| {
            for name in names {
                set(input.cluster_mut(name));
            }
        };
        mark(exceptions.relabelled, |it| it.is_relabelled = true);
        mark(exceptions.relabelled_back, |it| {
            it.is_relabelled_back = true;
        });
        mark(exceptions.protected, |it| it.is_protected = true);
        mark(exceptions.replaced, |it| it.is_replaced = true);
        mark(exceptions.absent, |it| it.is_absent = true);
        mark(exceptions.updated, |it| it.is_updated_replacement = true);
        mark(exceptions.draining, |it| it.is_draining = true);
        mark(exceptions.without_replicas, |it| it.lacks_replicas = true);
        for (name, version) in exceptions.ran {
            input.cluster_mut(name).rollback_version = Some(Box::new(version));
        }
        for (name, entry) in exceptions.replacements {
            input.cluster_mut(name).replacement = Some(Box::new(entry));
        }
        for (name, what) in gates.clusters {
            input.cluster_mut(name).update_wait = Some(Wait::on_cluster(&what, name));
        }
        input
    }

    #[cfg(test)]
    mod tests {
        use super::*;

        #[test]
        fn exceptions_of_a_cluster_become_one_value() {
            let exceptions = Exceptions {
                relabelled: ["a"].into(),
                absent: ["a", "b"].into(),
                ran: [("b", ClusterVersion::default())].into(),
                gates: Gates {
                    clusters: [("a", "for db".to_owned())].into(),
                    ..Gates::default()
                },
                ..Exceptions::default()
            };
            let a = RunCluster {
                is_relabelled: true,
                is_absent: true,
                update_wait: Some(Wait::expected("for db on cluster a".to_owned())),
                ..RunCluster::ORDINARY
            };
            let b = RunCluster {
                is_absent: true,
                rollback_version: Some(Box::default()),
                ..RunCluster::ORDINARY
            };
            assert_eq!(
                input_of(exceptions).clusters,
                BTreeMap::from([("a", a), ("b", b)])
            );
        }
    }
}

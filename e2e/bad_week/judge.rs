//! Judges an event by what the client has recorded, and by nothing else.

pub(super) mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The clusters in a batch: the default of 25 %, rounded up.
const BATCH: usize = 1;
/// A node routes to a Pod a moment after it is ready, which no hub can see. An app that moves takes twice as
/// long to start.
const ROUTING: Duration = Duration::from_secs(8);
/// How long a Pod's failure may take to reach the placement's status on a busy machine.
const REPORTING: Duration = Duration::from_secs(20);

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Answer {
    pub version: String,
    /// The random text that the app has written to its volume when that was empty.
    pub file: Option<String>,
}

/// What a placement promises while it is `Ready`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Promise {
    pub version: String,
    pub clusters: BTreeSet<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Sample {
    /// The time since the start of the event.
    pub at: Duration,
    /// By cluster. One that doesn't answer has no entry.
    pub answers: BTreeMap<String, Answer>,
    pub promise: Option<Promise>,
}

impl Sample {
    pub(super) fn serves(&self, cluster: &str, version: &str) -> bool {
        let answer = self.answers.get(cluster);
        answer.is_some_and(|it| it.version == version)
    }

    fn breaks_promise(&self, cluster: &str) -> bool {
        let promise = self.promise.as_ref();
        promise
            .is_some_and(|it| it.clusters.contains(cluster) && !self.serves(cluster, &it.version))
    }
}

#[derive(Clone)]
pub(super) enum Occasion {
    PlannedWork,
    Mishap,
    /// The hub may take `notice` to find out that it has lost this cluster.
    Loss {
        cluster: String,
        notice: Duration,
    },
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Violation {
    MoreThanOneBatchDown,
    PlannedWorkLeftNoCopy,
    FileLost,
    ReadyWithoutItsVersion,
}

/// One app during one event.
pub(super) struct Recording {
    pub occasion: Occasion,
    /// How many clusters should answer.
    pub copies: usize,
    pub samples: Vec<Sample>,
}

impl Recording {
    pub(super) fn violations(&self) -> Vec<Violation> {
        let too_many_down = self.longest(|it| self.down(it) > BATCH) > ROUTING;
        let silences = self.stretches(|it| it.answers.is_empty());
        let outages = silences.filter(|it| *it > ROUTING).count();
        let no_copy = match self.occasion {
            Occasion::PlannedWork => outages > 0,
            // The loss explains one. The return is planned work.
            Occasion::Loss { .. } => outages > 1,
            Occasion::Mishap => false,
        };
        let found = [
            too_many_down.then_some(Violation::MoreThanOneBatchDown),
            no_copy.then_some(Violation::PlannedWorkLeftNoCopy),
            self.loses_a_file().then_some(Violation::FileLost),
            self.breaks_a_promise()
                .then_some(Violation::ReadyWithoutItsVersion),
        ];
        found.into_iter().flatten().collect()
    }

    /// The most clusters that were down at a time, however briefly.
    pub(super) fn most_down(&self) -> usize {
        let down = self.samples.iter().map(|it| self.down(it));
        down.max().unwrap_or(0)
    }

    /// The total time for which at least so many clusters were down.
    pub(super) fn time_with_down(&self, clusters: usize) -> Duration {
        let pairs = self.samples.windows(2);
        let down = pairs.filter(|pair| self.down(&pair[0]) >= clusters);
        down.map(|pair| pair[1].at - pair[0].at).sum()
    }

    fn down(&self, sample: &Sample) -> usize {
        self.copies.saturating_sub(sample.answers.len())
    }

    /// The times from one sample to another for which something held throughout.
    fn stretches(&self, holds: impl Fn(&Sample) -> bool) -> impl Iterator<Item = Duration> {
        let stretches = self.samples.split(move |it| !holds(it));
        stretches.filter_map(|it| Some(it.last()?.at - it.first()?.at))
    }

    fn longest(&self, holds: impl Fn(&Sample) -> bool) -> Duration {
        self.stretches(holds).max().unwrap_or_default()
    }

    fn loses_a_file(&self) -> bool {
        let mut first = BTreeMap::new();
        let mut answers = self.samples.iter().flat_map(|it| &it.answers);
        answers
            .any(|(cluster, answer)| *first.entry(cluster).or_insert(&answer.file) != &answer.file)
    }

    fn breaks_a_promise(&self) -> bool {
        let promises = self.samples.iter().filter_map(|it| it.promise.as_ref());
        let clusters: BTreeSet<&String> = promises.flat_map(|it| &it.clusters).collect();
        clusters.into_iter().any(|name| {
            let allowed = match &self.occasion {
                Occasion::Loss { cluster, notice } if cluster == name => *notice + REPORTING,
                _ => REPORTING,
            };
            self.longest(|it| it.breaks_promise(name)) > allowed
        })
    }
}

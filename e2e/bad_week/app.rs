//! One app on its own node port: what its owner does, and what the client sees of it.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use windlass_tests::time::monotonic;

use super::bed::{Bed, Mode};
use super::client::{self, PERIOD};
use super::judge::{Occasion, Promise, Recording, Sample};
use super::manifests::{self, Version, Workload};

/// How long one step may take on a busy machine.
const PATIENCE: Duration = Duration::from_secs(300);

/// The error says why an event can't go on.
pub(super) type Played<T = ()> = Result<T, String>;

#[derive(Clone, Copy)]
struct Placed {
    version: Version,
    generation: i64,
}

pub(super) struct App<'a> {
    pub bed: &'a Bed,
    pub mode: Mode,
    /// Also that of its placement and its namespace.
    pub name: String,
    workload: Workload,
    copies: usize,
    port: u16,
    placed: Mutex<Option<Placed>>,
}

impl<'a> App<'a> {
    /// An app for both clusters of a mode.
    pub(super) fn new(bed: &'a Bed, mode: Mode, name: &str, workload: Workload) -> Self {
        let name = format!("{name}-{}", mode.name());
        Self {
            bed,
            mode,
            name,
            workload,
            copies: 2,
            port: bed.node_port(),
            placed: Mutex::default(),
        }
    }

    /// An app that runs once, and starts slowly.
    pub(super) fn single(bed: &'a Bed, mode: Mode, name: &str) -> Self {
        Self {
            copies: 1,
            ..Self::new(bed, mode, name, Workload::Slow)
        }
    }

    /// A policy that names both clusters, so that a drain leaves the app alone.
    pub(super) fn on_both(&self) -> String {
        format!("--cluster-names {}", self.mode.clusters().join(","))
    }

    pub(super) fn install(&self, flags: &str) -> Played {
        self.place(Version::Good(1), flags)?;
        self.until_ready(Version::Good(1))
    }

    pub(super) fn place(&self, version: Version, flags: &str) -> Played {
        let (name, fleet) = (&self.name, &self.bed.fleet);
        let file = fleet.kubeconfig(name).with_extension("yaml");
        std::fs::write(&file, manifests::app(self.workload, version, self.port)).unwrap();
        *self.placed.lock() = None;
        self.command(&format!(
            "place -f {} --default-namespace {name} --create-namespace --no-wait {flags}",
            file.display()
        ))?;
        let generation = fleet.get("hub", &format!("crp {name}"), "{.metadata.generation}");
        let generation = generation.parse().unwrap();
        *self.placed.lock() = Some(Placed {
            version,
            generation,
        });
        Ok(())
    }

    /// Runs a command that takes the placement's name.
    pub(super) fn command(&self, command: &str) -> Played<String> {
        self.bed.windlass(&format!("{command} {}", self.name))
    }

    fn sample(&self, began: Instant) -> Sample {
        let ask = |cluster: &str| Some((cluster.to_owned(), client::ask(cluster, self.port)?));
        let placed = *self.placed.lock();
        Sample {
            at: monotonic() - began,
            promise: placed.and_then(|placed| {
                let clusters = self
                    .bed
                    .placements
                    .ready_on(&self.name, placed.generation)?;
                Some(Promise {
                    version: placed.version.answer(),
                    clusters: clusters.into_iter().collect(),
                })
            }),
            answers: self.mode.clusters().into_iter().filter_map(ask).collect(),
        }
    }

    /// Returns the first sample of which something holds. Its time counts from this call.
    pub(super) fn until(&self, what: &str, holds: impl Fn(&Sample) -> bool) -> Played<Sample> {
        let began = monotonic();
        loop {
            let sample = self.sample(began);
            if holds(&sample) {
                return Ok(sample);
            }
            if sample.at > PATIENCE {
                let (Ok(status) | Err(status)) = self.command("status");
                return Err(format!(
                    "{}: not within {PATIENCE:?}: {what}\n{status}",
                    self.name
                ));
            }
            std::thread::park_timeout(2 * PERIOD);
        }
    }

    fn runs(&self, sample: &Sample, version: Version) -> bool {
        sample.answers.len() == self.copies
            && sample
                .answers
                .values()
                .all(|it| it.version == version.answer())
    }

    pub(super) fn until_all_answer(&self, version: Version) -> Played {
        let what = format!("all copies answer {}", version.answer());
        self.until(&what, |it| self.runs(it, version)).map(drop)
    }

    pub(super) fn until_ready(&self, version: Version) -> Played {
        let what = format!("it is Ready, and all copies answer {}", version.answer());
        self.until(&what, |it| it.promise.is_some() && self.runs(it, version))
            .map(drop)
    }

    pub(super) fn until_one_answers(&self, version: Version) -> Played {
        let answer = version.answer();
        let has_it = |it: &Sample| it.answers.values().any(|it| it.version == answer);
        self.until(&format!("a copy answers {answer}"), has_it)
            .map(drop)
    }

    pub(super) fn until_one_is_down(&self) -> Played {
        self.until("a copy is down", |it| it.answers.len() < self.copies)
            .map(drop)
    }

    pub(super) fn until_only_on(&self, cluster: &str) -> Played {
        let is_there = |it: &Sample| it.promise.is_some() && it.answers.keys().eq([cluster]);
        self.until(
            &format!("it is Ready, and only {cluster} answers"),
            is_there,
        )
        .map(drop)
    }

    /// Nobody steps in for a while, so that harm has time to spread.
    pub(super) fn unattended_for(&self, seconds: u64) -> Played {
        self.until("the time passes", |it| it.at.as_secs() >= seconds)
            .map(drop)
    }

    /// Records the app while the steps run, and has the recording judged.
    pub(super) fn during(
        &self,
        event: &str,
        occasion: Occasion,
        steps: impl FnOnce() -> Played,
    ) -> Played {
        let began = monotonic();
        let mut samples = vec![self.sample(began)];
        let played = std::thread::scope(|scope| {
            // A panic drops the sender, too.
            let (_running, ended) = mpsc::channel();
            let samples = &mut samples;
            scope.spawn(move || {
                while goes_on(&ended) {
                    samples.push(self.sample(began));
                }
            });
            steps()
        });
        samples.push(self.sample(began));
        let recording = Recording {
            occasion,
            copies: self.copies,
            samples,
        };
        self.bed.report.add(event, &self.name, &recording);
        played
    }
}

fn goes_on(ended: &Receiver<()>) -> bool {
    ended.recv_timeout(PERIOD) == Err(RecvTimeoutError::Timeout)
}

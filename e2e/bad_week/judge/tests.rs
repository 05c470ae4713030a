//! Tests of the judge. They need no fleet.

use std::time::Duration;

use super::Occasion::{self, Loss, Mishap, PlannedWork};
use super::Violation::{
    FileLost, MoreThanOneBatchDown, PlannedWorkLeftNoCopy, ReadyWithoutItsVersion,
};
use super::{Answer, Promise, Recording, Sample};

/// Each stretch is `SECONDS A B [READY]`: the answers of two clusters as `VERSION[/FILE]` or `-`, and the version with
/// which the placement is `Ready` on both.
fn recording(occasion: Occasion, copies: usize, stretches: &str) -> Recording {
    let clusters = ["a", "b"].map(String::from);
    let mut samples = Vec::new();
    for stretch in stretches.split(", ") {
        let words: Vec<&str> = stretch.split(' ').collect();
        let answers = clusters
            .iter()
            .zip(&words[1..])
            .filter_map(|(cluster, text)| {
                let mut parts = text.split('/').map(String::from);
                let version = parts.next().filter(|it| it != "-")?;
                Some((
                    cluster.clone(),
                    Answer {
                        version,
                        file: parts.next(),
                    },
                ))
            });
        for _ in 0..words[0].parse::<u32>().unwrap() {
            samples.push(Sample {
                at: Duration::from_secs(samples.len() as u64),
                answers: answers.clone().collect(),
                promise: words.get(3).map(|version| Promise {
                    version: (*version).to_owned(),
                    clusters: clusters.clone().into(),
                }),
            });
        }
    }
    Recording {
        occasion,
        copies,
        samples,
    }
}

pub(crate) fn judge_finds_each_violation_and_no_other() {
    let loss = || Loss {
        cluster: "a".to_owned(),
        notice: Duration::from_secs(60),
    };
    for (occasion, copies, stretches, expected) in [
        (Mishap, 2, "90 - v1, 90 v2 -", None),
        (Mishap, 2, "9 - v1, 10 - -", Some(MoreThanOneBatchDown)),
        (PlannedWork, 1, "9 v1 -, 9 - -, 9 - v1", None),
        (
            PlannedWork,
            1,
            "10 - -, 9 - v1",
            Some(PlannedWorkLeftNoCopy),
        ),
        (loss(), 1, "90 - -, 9 - v1", None),
        (
            loss(),
            1,
            "90 - -, 9 - v1, 10 - -, 9 v1 -",
            Some(PlannedWorkLeftNoCopy),
        ),
        (Mishap, 2, "1 v1/x v1/y, 9 - v1/y, 1 v2/x v1/y", None),
        (Mishap, 1, "1 v1/x -, 9 - -, 1 v1/z -", Some(FileLost)),
        (Mishap, 1, "1 v1/x -, 1 v1 -", Some(FileLost)),
        (Mishap, 2, "21 - v1 v1, 90 - v1, 90 v1 v1 v1", None),
        (Mishap, 2, "22 - v1 v1", Some(ReadyWithoutItsVersion)),
        (Mishap, 2, "22 v2 v1 v2", Some(ReadyWithoutItsVersion)),
        (loss(), 2, "81 - v1 v1", None),
        (loss(), 2, "82 - v1 v1", Some(ReadyWithoutItsVersion)),
        (loss(), 2, "22 v1 - v1", Some(ReadyWithoutItsVersion)),
    ] {
        let found = recording(occasion, copies, stretches).violations();
        assert_eq!(found, Vec::from_iter(expected), "{stretches}");
    }
}

pub(crate) fn judge_counts_short_outages_in_its_figures() {
    let recording = recording(Mishap, 2, "2 - -, 9 - v1, 1 - -, 5 v1 v1");
    assert_eq!(recording.most_down(), 2);
    assert_eq!(
        [1, 2].map(|it| recording.time_with_down(it).as_secs()),
        [12, 3]
    );
}

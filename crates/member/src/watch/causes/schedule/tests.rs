use serde_json::{Value, json};
use windlass_api::cause::Cause;
use windlass_cluster::clock;

use super::*;

/// The schedule of a Work with one Job, in seconds since its start.
struct Bench(DiagnosisSchedule, Instant);

fn crash(code: u8) -> Option<Diagnosis> {
    let finding = Finding::new(Cause::CrashLoop, code.to_string());
    Some(Diagnosis::Found(finding))
}

impl Bench {
    fn waiting() -> Self {
        let mut bench = Self(DiagnosisSchedule::default(), clock::monotonic());
        bench.sees(0, &json!({"active": 1}));
        bench
    }

    fn at(&self, second: u64) -> Instant {
        self.1 + Duration::from_secs(second)
    }

    fn sees(&mut self, second: u64, status: &Value) -> Option<Duration> {
        let id = ManifestId {
            group: "batch".into(),
            version: "v1".into(),
            kind: "Job".into(),
            namespace: Some("web".into()),
            name: "app".into(),
        };
        let live = serde_json::from_value(json!({"metadata": {"uid": "u"}, "status": status}));
        let seen = WorkloadState {
            workload: Workload::of(&id, &live.unwrap()).unwrap(),
            id,
            is_applied_now: true,
        };
        self.0.record_workloads("work", vec![seen], self.at(second))
    }

    /// Runs the next round, and returns its second. `result` is none if its requests fail.
    fn round(&mut self, result: Option<Option<Diagnosis>>) -> Option<u64> {
        let at = self.0.next_round()?;
        let checks = self.0.begin_round(at);
        self.0.finish_round(checks, result.map(|it| vec![it]), at);
        Some((at - self.1).as_secs())
    }

    fn shown(&self, second: u64) -> Option<Diagnosis> {
        self.0
            .diagnoses("work", self.at(second))
            .into_values()
            .next()
    }
}

#[test]
fn delay_between_workload_checks_grows_over_time() {
    let seconds = |result: Option<Diagnosis>, rounds| {
        let mut bench = Bench::waiting();
        let all = (0..rounds).filter_map(|_| bench.round(Some(result.clone())));
        all.collect::<Vec<_>>()
    };
    assert_eq!(seconds(crash(1), 7), [5, 10, 20, 40, 80, 140, 200]);
    assert_eq!(
        seconds(None, 12),
        [5, 7, 9, 12, 16, 22, 29, 39, 52, 69, 93, 123]
    );
}

#[test]
fn new_cause_is_reported_sooner_than_a_new_exit_code() {
    let mut bench = Bench::waiting();
    bench.round(Some(crash(1)));
    let mut second = 0;
    while bench.shown(second) == crash(1) {
        second = bench.round(Some(crash(2))).unwrap();
    }
    assert_eq!((second, bench.shown(second)), (320, crash(2)));
    let memory = Some(Diagnosis::Found(Finding::new(Cause::OutOfMemory, "")));
    bench.round(Some(memory.clone()));
    assert_eq!(bench.shown(second), memory);
    bench.round(None);
    assert_eq!(
        bench.shown(second),
        memory,
        "a failed request proves nothing"
    );
}

#[test]
fn a_job_keeps_its_cause_between_two_crashes() {
    let mut bench = Bench::waiting();
    bench.round(Some(crash(1)));
    assert_eq!(bench.sees(6, &json!({"active": 1, "ready": 1})), Some(CALM));
    assert_eq!(bench.0.next_round(), None);
    assert_eq!((bench.shown(65), bench.shown(66)), (crash(1), None));
    bench.sees(100, &json!({"active": 1}));
    assert_eq!(bench.shown(100), crash(1));
    bench.sees(
        101,
        &json!({"conditions": [{"type": "Complete", "status": "True"}]}),
    );
    assert_eq!(bench.shown(101), None);
}

#[test]
fn a_failed_job_is_checked_once() {
    let mut bench = Bench::waiting();
    bench.sees(
        1,
        &json!({"conditions": [{"type": "Failed", "status": "True"}]}),
    );
    assert_eq!(bench.round(Some(crash(1))), Some(5));
    assert_eq!((bench.0.next_round(), bench.shown(9999)), (None, crash(1)));
}

#[test]
fn workload_checks_stop_when_a_work_is_no_longer_delivered() {
    let mut bench = Bench::waiting();
    let rounds = std::iter::from_fn(|| bench.round(Some(crash(1))));
    assert_eq!(rounds.take(100).last(), Some(800));
}

#[test]
fn replicas_are_not_steady_for_a_minute_after_a_crash() {
    let id = ManifestId {
        group: "apps".into(),
        version: "v1".into(),
        kind: "Deployment".into(),
        namespace: Some("web".into()),
        name: "app".into(),
    };
    let state = |ready: u32| {
        let live = json!({"metadata": {"uid": "u", "generation": 1}, "spec": {"replicas": 1},
            "status": {"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": ready,
                "availableReplicas": ready, "conditions": [{"type": "Available", "status": "True"}]}});
        let workload = Workload::of(&id, &serde_json::from_value(live).unwrap()).unwrap();
        vec![WorkloadState {
            id: id.clone(),
            workload,
            is_applied_now: true,
        }]
    };
    for (cause, calm) in [(Cause::CrashLoop, Some(CALM)), (Cause::ProbeFailed, None)] {
        let mut bench = Bench(DiagnosisSchedule::default(), clock::monotonic());
        bench.0.record_workloads("work", state(0), bench.at(0));
        bench.round(Some(Some(Diagnosis::Found(Finding::new(
            cause,
            String::new(),
        )))));
        assert_eq!(
            bench.0.record_workloads("work", state(1), bench.at(6)),
            calm
        );
        let is_between = |second| bench.0.is_between_crashes("work", &id, bench.at(second));
        assert_eq!((is_between(65), is_between(66)), (calm.is_some(), false));
        assert_eq!(bench.shown(7), None);
    }
}

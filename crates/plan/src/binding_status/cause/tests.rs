use jiff::Timestamp;
use windlass_api::binding::BindingStatus;
use windlass_api::registry::condition_types::WORKLOAD_FAILING;
use windlass_api::scoped::Binding;
use windlass_objects::cause::Source;
use windlass_status::digest::Digest;

use super::*;
use crate::binding_status::refused::filled;

const SENTENCE: &str = "Deployment b can't pull";

type Row = (&'static str, &'static str, Availability, Option<Diagnosis>);

fn waits(name: &'static str, diagnosis: Option<Diagnosis>) -> Row {
    let why = Availability::NotYet("0 of 1".to_owned());
    ("Deployment", name, why, diagnosis)
}

fn found() -> Option<Diagnosis> {
    let finding = Finding::new(Cause::ImagePull, "can't pull");
    Some(Diagnosis::Found(finding))
}

fn status(before: Option<&BindingStatus>, version: &[u8], rows: &[Row]) -> BindingStatus {
    let mut diagnoses = Diagnoses::new();
    let mut manifests = Vec::new();
    for (kind, name, available, diagnosis) in rows.iter().cloned() {
        let id = ManifestId {
            kind: kind.into(),
            name: name.into(),
            ..ManifestId::default()
        };
        diagnoses.extend(diagnosis.map(|it| (id.clone(), it)));
        manifests.push(ManifestOutcome {
            id,
            envelope: None,
            problem: None,
            available: Some(available),
            generation: version.len().try_into().unwrap(),
            live: None,
        });
    }
    let binding = Binding {
        status: before.cloned(),
        ..Binding::default()
    };
    let about = Some((Digest::of_bytes(version), "snapshot"));
    filled(&binding, about, Timestamp::UNIX_EPOCH, |report| {
        report.diagnosed(&manifests, &[], &[], &[], &diagnoses);
    })
}

fn said(status: &BindingStatus, type_: &str) -> String {
    let found = find(status.conditions.as_deref().unwrap(), type_);
    found.map_or(String::new(), |it| {
        format!("{} {}: {}", it.status, it.reason, it.message)
    })
}

#[test]
fn failure_cause_appears_in_conditions_and_failed_placements() {
    let failed = (
        "Job",
        "b",
        Availability::Failed("Too late.".to_owned()),
        None,
    );
    let running = ("Job", "b", Availability::Available, found());
    let denied = "no right to list pods on the cluster";
    let pull = format!("True ImagePull: {SENTENCE}");
    let among_others = format!("{SENTENCE}. 2 objects are not available");
    for (rows, condition, available, entry) in [
        (vec![waits("b", None)], "", "0 of 1", Some("0 of 1")),
        (
            vec![waits("b", found())],
            &pull,
            SENTENCE,
            Some("can't pull"),
        ),
        (
            vec![waits("a", None), waits("b", found())],
            &pull,
            &among_others,
            Some("can't pull"),
        ),
        (
            vec![waits("b", Some(Diagnosis::Denied(Source::Pods)))],
            "",
            denied,
            Some(denied),
        ),
        (
            vec![failed],
            "True ObjectFailed: Job b has failed: Too late",
            "Too late",
            Some("Too late."),
        ),
        (
            vec![running],
            "True ImagePull: Job b can't pull",
            "Job b can't pull. All",
            None,
        ),
    ] {
        let told = status(None, b"1", &rows);
        assert_eq!(said(&told, WORKLOAD_FAILING), condition);
        assert!(said(&told, "Available").contains(available), "{told:?}");
        let last = told.failed_placements.iter().flatten().last();
        assert_eq!(last.is_some(), entry.is_some());
        assert!(
            last.zip(entry)
                .is_none_or(|(it, end)| it.condition.message.ends_with(end))
        );

        let blind: Vec<Row> = rows
            .into_iter()
            .map(|(kind, name, it, _)| (kind, name, it, None))
            .collect();
        let verdict =
            |it: &BindingStatus| said(it, "Available").split(':').next().map(str::to_owned);
        assert_eq!(verdict(&told), verdict(&status(None, b"1", &blind)));
    }
}

#[test]
fn failure_cause_survives_a_restart_but_not_a_new_version() {
    let before = status(None, b"1", &[waits("a", None), waits("b", found())]);
    let unchecked = ["a", "b"].map(|name| waits(name, Some(Diagnosis::Unchecked)));
    assert_eq!(status(Some(&before), b"1", &unchecked), before);
    let next = status(Some(&before), b"22", &unchecked);
    assert!(!format!("{next:?}").contains("can't pull"), "{next:?}");
}

#[test]
fn failing_workload_stays_unavailable_until_its_pods_are_checked() {
    let ready = |diagnosis| [("Deployment", "b", Availability::Available, diagnosis)];
    let failing = status(None, b"1", &[waits("b", found())]);
    let healthy = status(Some(&failing), b"1", &ready(None));
    assert!(said(&healthy, "Available").starts_with("True"));
    for before in [failing, healthy] {
        assert_eq!(
            status(Some(&before), b"1", &ready(Some(Diagnosis::Unchecked))),
            before
        );
    }
}

use serde_json::json;
use windlass_api::Time;
use windlass_api::work::{AppliedResourceMeta, AppliedWorkStatus};

use super::*;

const HOUR: i64 = 3600;

fn digest(text: &str) -> Digest {
    Digest::of_bytes(text.as_bytes())
}

fn revision(uid: &str, index: u64, hash: &str) -> Revision {
    Revision {
        placement_uid: uid.into(),
        index,
        hash: hash.into(),
        binding: "binding-uid".into(),
        generation: 7,
    }
}

/// Builds an AppliedWork with one object, created one hour after the epoch.
fn work(record: Option<&str>) -> AppliedWork {
    let mut work = AppliedWork::default();
    work.metadata.creation_timestamp = Some(Time(Timestamp::from_second(HOUR).unwrap()));
    work.status = Some(AppliedWorkStatus {
        applied_resources: Some(vec![AppliedResourceMeta::default()]),
        digest: record.map(str::to_owned),
        applied_version: record.map(AppliedVersion::named),
    });
    work
}

/// The hub's placement "mine" has snapshots 2 and 3. Snapshots 0 and 1 were already deleted.
fn known() -> Known {
    Known {
        wanted: revision("mine", 3, "cccccccccc"),
        equal: vec![digest("the same in other words")],
        snapshots: [(2, "bbbbbbbbbb".to_owned()), (3, "cccccccccc".to_owned())].into(),
        created: Some(Timestamp::UNIX_EPOCH),
        ..Known::default()
    }
}

#[test]
fn hub_overwrites_only_applied_versions_that_it_knows() {
    let record = |content: &str, uid: &str, index: u64, hash: &str| {
        let earlier = Revision {
            generation: 6,
            ..revision(uid, index, hash)
        };
        Record::new(Some(digest(content)), &earlier).to_string()
    };
    let plain = |content: &str| digest(content).to_string();
    let begun = |uid: &str, index| Record::new(None, &revision(uid, index, "x")).to_string();
    let unknown_version = Standing::Kept(Unknown::Version);
    let unknown_placement = Standing::Kept(Unknown::Placement);
    for (about, text, expected) in [
        (
            "what is wanted",
            record("wanted", "mine", 3, "cccccccc"),
            Standing::Ours,
        ),
        (
            "the version before",
            record("old", "mine", 2, "bbbbbbbb"),
            Standing::Ours,
        ),
        (
            "one whose snapshot is deleted",
            record("old", "mine", 0, "aaaaaaaa"),
            Standing::Ours,
        ),
        (
            "a later one",
            record("new", "mine", 5, "eeeeeeee"),
            unknown_version,
        ),
        (
            "another one of that number",
            record("new", "mine", 3, "dddddddd"),
            unknown_version,
        ),
        (
            "a later one, half delivered",
            begun("mine", 5),
            unknown_version,
        ),
        (
            "the same from another placement",
            record("wanted", "other", 9, "c"),
            Standing::Taken,
        ),
        (
            "the same with another hash",
            record("the same in other words", "other", 9, "c"),
            Standing::Taken,
        ),
        (
            "other content of another placement",
            record("x", "other", 2, "b"),
            unknown_placement,
        ),
        (
            "begun by another placement",
            begun("other", 0),
            unknown_placement,
        ),
        (
            "from before versions were recorded",
            plain("old"),
            Standing::Ours,
        ),
    ] {
        let standing = judge(&work(Some(&text)), digest("wanted"), &known(), None);
        assert_eq!(standing, expected, "{about}");
    }
    assert_eq!(
        judge(&work(None), digest("wanted"), &known(), None),
        Standing::Ours
    );
}

#[test]
fn unfinished_takeover_resumes_unless_the_version_is_unknown() {
    let mut record = Record::new(None, &revision("mine", 3, "cccccccc"));
    record.is_taking = true;
    let text = record.to_string();
    assert!(text.ends_with("/7/taking"), "{text}");
    let known = known();
    let judged = |text: &str| judge(&work(Some(text)), digest("wanted"), &known, None);
    assert_eq!(judged(&text), Standing::Taken);
    assert_eq!(judged(text.trim_end_matches("/taking")), Standing::Ours);
    let later = text.replace("/3/", "/9/");
    assert_eq!(judged(&later), Standing::Kept(Unknown::Version));
}

/// The hub was restored from a backup taken during a rollout, or before overrides changed.
#[test]
fn undone_binding_generation_counts_as_an_unknown_version() {
    let mut later = revision("mine", 3, "cccccccc");
    later.generation = 8;
    let mut of_another = later.clone();
    of_another.binding = "deleted-since".into();
    for (about, revision, expected) in [
        (
            "a later wish of the binding",
            later,
            Standing::Kept(Unknown::Version),
        ),
        ("of an earlier binding", of_another, Standing::Ours),
        (
            "another snapshot in the binding's generation",
            revision("mine", 2, "bbbbbbbb"),
            Standing::Kept(Unknown::Version),
        ),
    ] {
        let text = Record::new(Some(digest("other overrides")), &revision).to_string();
        let standing = judge(&work(Some(&text)), digest("wanted"), &known(), None);
        assert_eq!(standing, expected, "{about}");
    }
}

#[test]
fn unversioned_applied_work_is_matched_by_creation_time() {
    let young = Known {
        created: Some(Timestamp::from_second(3 * HOUR).unwrap()),
        ..known()
    };
    for (about, record, expected) in [
        ("the hub's", Some("old"), Standing::Kept(Unknown::Placement)),
        ("the same content", Some("wanted"), Standing::Taken),
        ("another implementation's", None, Standing::Taken),
    ] {
        let text = record.map(|record| digest(record).to_string());
        let standing = judge(&work(text.as_deref()), digest("wanted"), &young, None);
        assert_eq!(standing, expected, "{about}");
    }
    let plain = digest("old").to_string();
    for (reported, expected) in [(2, Standing::Kept(Unknown::Placement)), (4, Standing::Ours)] {
        let with_report = Known {
            reported: Some(Timestamp::from_second(reported * HOUR).unwrap()),
            ..young.clone()
        };
        let standing = judge(&work(Some(&plain)), digest("wanted"), &with_report, None);
        assert_eq!(standing, expected, "reported on after {reported} h");
    }
    let mut empty = work(None);
    empty.status = None;
    assert_eq!(
        judge(&empty, digest("wanted"), &young, None),
        Standing::Ours
    );
}

#[test]
fn unknown_version_is_kept_until_its_exact_record_is_accepted() {
    let text = Record::new(Some(digest("new")), &revision("mine", 5, "eeeeeeee")).to_string();
    let live = work(Some(&text));
    let judged = |known: &Known| judge(&live, digest("wanted"), known, None);
    let mut later = known();
    // The hub gives new snapshots higher indexes than any that it has seen on clusters.
    later.snapshots.insert(7, "ffffffff".into());
    later.wanted = revision("mine", 7, "ffffffff");
    later.wanted.generation += 1;
    assert_eq!(
        judged(&later),
        Standing::Ours,
        "the number alone does not tell"
    );
    later.kept = Some(text.clone());
    assert_eq!(judged(&later), Standing::Kept(Unknown::Version));
    later.accepted = Some(text.clone());
    assert_eq!(judged(&later), Standing::Taken);
    later.accepted = Some(format!("{text}x"));
    assert_eq!(judged(&later), Standing::Kept(Unknown::Version));
}

#[test]
fn version_record_round_trips_through_its_string_form() {
    let full = Record::new(Some(digest("a")), &revision("u-1", 4, "0123456789"));
    let begun = Record::new(None, &revision("u-1", 4, "01234567"));
    let plain = Record {
        digest: Some(digest("a").to_string()),
        revision: None,
        is_taking: false,
    };
    for record in [full, begun, plain, Record::default()] {
        assert_eq!(Record::parse(&record.to_string()), record);
    }
    assert_eq!(
        Record::parse("d/u/x/h"),
        Record {
            digest: Some("d".into()),
            revision: None,
            is_taking: false,
        },
        "a number that can't be read"
    );
}

#[test]
fn counts_from_a_later_state_of_the_binding_are_kept() {
    let counts = |serial, counts: &str, content: &str| {
        ReplicaCountsRevision::new(serial, digest(counts), digest(content))
    };
    let wanted = counts(5, "3", "v1 with 3");
    let kept = Standing::Kept(Unknown::Version);
    for (recorded, uid, binding, generation, expected) in [
        (
            counts(4, "6", "v1 with 6"),
            "mine",
            "binding-uid",
            7,
            Standing::Ours,
        ),
        (counts(5, "6", "v1 with 6"), "mine", "binding-uid", 7, kept),
        (counts(9, "6", "v1 with 6"), "mine", "binding-uid", 7, kept),
        (
            counts(9, "3", "v1 with 3"),
            "mine",
            "binding-uid",
            7,
            Standing::Ours,
        ),
        (
            counts(9, "6", "v1 with 6"),
            "mine",
            "binding-uid",
            6,
            Standing::Ours,
        ),
        (
            counts(9, "6", "v1 with 6"),
            "mine",
            "another",
            7,
            Standing::Ours,
        ),
        (
            counts(9, "3", "v1 with 3"),
            "earlier",
            "another",
            1,
            Standing::Taken,
        ),
        (
            counts(9, "6", "v1 with 6"),
            "earlier",
            "another",
            1,
            Standing::Kept(Unknown::Placement),
        ),
    ] {
        let revision = Revision {
            binding: binding.into(),
            generation,
            ..revision(uid, 3, "cccccccc")
        };
        let record = Record::new(Some(digest("old")), &revision);
        let mut current = work(None);
        set_version(&mut current, Some(record.into_version(Some(&recorded))));
        let found = judge(&current, digest("wanted"), &known(), Some(&wanted));
        assert_eq!(found, expected, "{current:?}");
    }
}

#[test]
fn version_is_also_written_in_the_form_that_earlier_releases_read() {
    let revision = json!({"placementUID": "u", "index": 5, "hash": "h", "bindingUID": "b", "bindingGeneration": 7});
    let counts = json!({"serial": 2, "digest": "c", "contentDigest": "o"});
    for (field, text) in [
        (json!({"digest": "d"}), "d"),
        (json!({"digest": "d", "revision": revision}), "d/u/5/h/b/7"),
        (
            json!({"revision": revision, "takingOver": true}),
            "/u/5/h/b/7/taking",
        ),
        (
            json!({"revision": revision, "replicaCounts": counts}),
            "/u/5/h/b/7//2.c.o",
        ),
        (
            json!({"revision": revision, "replicaCounts": counts, "takingOver": true}),
            "/u/5/h/b/7/taking/2.c.o",
        ),
    ] {
        let mut written = AppliedWork::default();
        set_version(&mut written, serde_json::from_value(field.clone()).unwrap());
        assert_eq!(
            json!(written)["status"],
            json!({"appliedVersion": field, "digest": text})
        );
        assert_eq!(json!(version_of(&work(Some(text)))), field);
    }
}

#[test]
fn rebuilt_hub_takes_over_the_retained_data_of_its_own_version() {
    let kept = Standing::Kept(Unknown::Placement);
    for (kind, hash, expected) in [
        ("PersistentVolumeClaim", "cccccccc", Standing::Taken),
        ("PersistentVolumeClaim", "dddddddd", kept),
        ("ConfigMap", "cccccccc", kept),
    ] {
        let mut left = work(Some(
            &Record::new(None, &revision("other", 9, hash)).to_string(),
        ));
        left.status.as_mut().unwrap().applied_resources = Some(vec![AppliedResourceMeta {
            kind: Some(kind.to_owned()),
            ..AppliedResourceMeta::default()
        }]);
        assert_eq!(
            judge(&left, digest("wanted"), &known(), None),
            expected,
            "{kind} {hash}"
        );
    }
}

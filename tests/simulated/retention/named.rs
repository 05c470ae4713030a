//! The ways to delete data (docs/reference/deletion.md#delete-data). The suite `remove` has the commands.

use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::app::{
    MEMBER, bind, claim, database, install_operator, is_ready, operate, place, placement, retained,
    running, select, sends_event, shows_left_data, stateful_set, write,
};
use super::{place_with_claim, place_with_stateful_set};
use crate::deletions::app::{delete, is_deleted, uid};
use crate::recover::command;

pub(super) fn tests() -> Group {
    let list = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("retention-named", &[MEMBER]) };
        disposable_data_goes_with_its_objects,
        protection_wins_over_disposable_data,
        a_disposable_app_spares_what_an_earlier_one_of_its_name_has_left,
        a_named_removal_deletes_the_claims_of_a_stateful_set_and_their_volume,
        a_named_removal_deletes_what_the_app_has_left_earlier,
        a_named_removal_spares_the_data_of_others,
        a_kept_claim_keeps_its_volume_and_the_removal_finishes,
        orphans_delete_lists_and_deletes_the_claims_of_a_stateful_set,
    };
    list.build()
}

fn annotate(fleet: &Fleet, app: &str, annotations: &str) {
    fleet.kubectl("hub", &format!("annotate crp {app} {annotations}"));
}

fn delete_with_data(fleet: &Fleet, app: &str) {
    let uid = fleet.get("hub", &format!("crp {app}"), "{.metadata.uid}");
    annotate(fleet, app, &format!("windlass.dev/delete-data={uid}"));
    delete(fleet, app);
}

fn disposable_data_goes_with_its_objects(fleet: &Fleet) {
    install_operator(fleet);
    let main = database("shop", "cache", "main");
    place(
        fleet,
        "cache",
        &[main.clone(), claim("cache", "data"), stateful_set("cache")],
    );
    operate(fleet, "shop", "cache");
    fleet.apply(MEMBER, &claim("cache", "data-db-0").to_string());
    for name in ["data", "data-db-0"] {
        bind(fleet, "cache", name);
    }
    annotate(fleet, "cache", "windlass.dev/disposable-data=true");
    write(fleet, "cache", &[main]);
    is_deleted(fleet, "pvc data", "cache");
    is_deleted(fleet, "pvc data-db-0", "cache");
    select(fleet, "cache", "none");
    is_deleted(fleet, "ns cache", "cache");
    sends_event(
        fleet,
        "ClaimDeleted",
        "PersistentVolumeClaim cache/main-1 on cluster member-1",
    );
}

fn protection_wins_over_disposable_data(fleet: &Fleet) {
    let data = place_with_claim(fleet, "both");
    annotate(
        fleet,
        "both",
        "windlass.dev/disposable-data=true windlass.dev/deletion-protection=true",
    );
    write(fleet, "both", &[running("both", "web")]);
    retained(fleet, "pvc data", "both");
    delete_with_data(fleet, "both");
    assert_eq!(uid(fleet, "pvc data", "both"), data);
}

fn a_named_removal_deletes_the_claims_of_a_stateful_set_and_their_volume(fleet: &Fleet) {
    place_with_stateful_set(fleet, "ledger");
    delete_with_data(fleet, "ledger");
    for what in ["ns ledger", "pv ledger-data-db-0"] {
        assert_eq!(uid(fleet, what, "ledger"), "", "{what}");
    }
}

fn a_named_removal_deletes_what_the_app_has_left_earlier(fleet: &Fleet) {
    place_with_claim(fleet, "early");
    write(fleet, "early", &[running("early", "web")]);
    shows_left_data(fleet, MEMBER, "early", "PersistentVolumeClaim early/data");
    delete_with_data(fleet, "early");
    assert_eq!(uid(fleet, "ns early", "early"), "");
    shows_left_data(fleet, MEMBER, "early", "");
}

fn a_named_removal_spares_the_data_of_others(fleet: &Fleet) {
    place(fleet, "host", &[running("host", "web")]);
    is_ready(fleet, "host");
    fleet.apply(MEMBER, &claim("host", "pg-backup-2025").to_string());
    let theirs = bind(fleet, "host", "pg-backup-2025");
    fleet.kubectl(MEMBER, "annotate ns host windlass.dev/allow-cascade=true");
    delete_with_data(fleet, "host");
    assert_eq!(uid(fleet, "pvc pg-backup-2025", "host"), theirs);

    let left = place_with_stateful_set(fleet, "former");
    delete(fleet, "former");
    write(fleet, "former", &[running("former", "web")]);
    fleet.apply("hub", &placement("later", "former", MEMBER).to_string());
    is_ready(fleet, "later");
    delete_with_data(fleet, "later");
    assert_eq!(uid(fleet, "pvc data-db-0", "former"), left);
}

fn a_kept_claim_keeps_its_volume_and_the_removal_finishes(fleet: &Fleet) {
    let data = place_with_stateful_set(fleet, "kept");
    fleet.kubectl(
        MEMBER,
        "annotate pvc data-db-0 -n kept windlass.dev/keep=true",
    );
    delete_with_data(fleet, "kept");
    assert_eq!(uid(fleet, "pvc data-db-0", "kept"), data);
    let volume = fleet.get(
        MEMBER,
        "pv kept-data-db-0",
        "{.metadata.deletionTimestamp}{.kind}",
    );
    assert_eq!(volume, "PersistentVolume");
}

fn orphans_delete_lists_and_deletes_the_claims_of_a_stateful_set(fleet: &Fleet) {
    place_with_stateful_set(fleet, "rest");
    delete(fleet, "rest");
    let printed = command(fleet, "orphans delete rest --cluster member-1 --yes").unwrap();
    assert!(
        printed.contains("delete   PersistentVolumeClaim rest/data-db-0"),
        "{printed}"
    );
    eventually("the Namespace and the volume are gone", || {
        ["ns rest", "pv rest-data-db-0"].map(|it| uid(fleet, it, "rest")) == ["", ""]
    });
    shows_left_data(fleet, MEMBER, "rest", "");
}

fn a_disposable_app_spares_what_an_earlier_one_of_its_name_has_left(fleet: &Fleet) {
    let data = place_with_claim(fleet, "name");
    delete(fleet, "name");
    place(fleet, "name", &[running("name", "preview")]);
    annotate(fleet, "name", "windlass.dev/disposable-data=true");
    is_ready(fleet, "name");
    delete(fleet, "name");
    assert_eq!(uid(fleet, "pvc data", "name"), data);
}

//! Apps whose files lack their Namespace.

use windlass_tests::Fleet;
use windlass_tests::place::{App, NAMESPACE, config_map, has_all};

pub(super) fn created_namespace_stays_while_objects_are_in_it(fleet: &Fleet) {
    let (app, map) = (App::new(fleet, "created"), config_map("a", "1"));
    app.try_place(&[&map], "--create-namespace").unwrap();
    for (command, expected) in [
        (
            "windlass place $NS -f $NS.yaml --dry-run",
            "Version 0 is unchanged",
        ),
        ("windlass plan $NS -f $NS.yaml", "Version 0 is unchanged"),
        ("windlass place $NS -f $NS.yaml", "unchanged: 2 objects"),
    ] {
        let printed = app.run(command).unwrap();
        has_all(&printed, &[expected]);
        assert!(!printed.contains("--create-namespace"), "{printed}");
    }
    has_all(
        &app.run("windlass place $NS -f $NS.yaml --print").unwrap(),
        &["the files lack the Namespace created"],
    );
    has_all(
        &app.try_place(&[&map], "--prune").unwrap(),
        &["unchanged: 2 objects"],
    );
}

pub(super) fn refusal_advises_to_keep_a_namespace_that_is_in_use(fleet: &Fleet) {
    let (app, map) = (App::new(fleet, "in-use"), config_map("a", "1"));
    app.place(&[&map], "");
    has_all(
        &app.try_place(&[&map], "").unwrap_err(),
        &[
            "drops Namespace in-use (holds data)",
            "to keep it, put it in the files, or add --create-namespace",
        ],
    );
}

pub(super) fn missing_namespace_ends_the_wait_unless_another_app_may_bring_it(fleet: &Fleet) {
    let place = |app: App<'_>, timeout: &str| {
        app.write(&[&config_map("a", "1")]);
        let command = format!("windlass place $NS -f $NS.yaml --timeout {timeout}; echo exit $?");
        app.run(&command).unwrap()
    };
    let app = App::new(fleet, "homeless");
    has_all(
        &place(app, "90s"),
        &[
            "exit 4",
            "The files lack the Namespace homeless; put it in them, or add --create-namespace",
        ],
    );
    app.place(&[&config_map("a", "1")], "");

    let (landlord, lodger) = (App::new(fleet, "landlord"), App::new(fleet, "lodger"));
    let namespace = NAMESPACE.replace("$NS", lodger.name);
    landlord
        .try_place(&[&namespace], "--clusters env=prod")
        .unwrap();
    has_all(&place(lodger, "9s"), &["exit 3"]);
    fleet.kubectl("hub", "delete crp lodger landlord --wait=false");
}

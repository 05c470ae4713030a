//! Users decide only in their own name, and the log records it.

use serde_json::{Value, json};
use windlass_tests::eventually;

use super::{ADMIN, Bed, SCOPES, annotation};

pub(super) fn decisions_need_the_own_name_and_skips_a_right(bed: &Bed) {
    let role = "create clusterrole editor --verb=get,patch --resource=clusterresourceplacements,resourceplacements,memberclusters";
    bed.fleet.kubectl("hub", role);
    bed.fleet.kubectl(
        "hub",
        "create clusterrolebinding editor --clusterrole=editor --user=editor",
    );
    eventually("the role is in force", || {
        bed.ask("editor", "get crp shop", "").is_ok()
    });
    let (own_name, right) = ("only in their own name", "may not skip windows");
    for scope in &SCOPES {
        for (who, decision, value, by, expected) in [
            ("editor", "pause", "true", "editor", ""),
            ("editor", "pause", "true", "tenant", own_name),
            ("editor", "skip-windows", "latest", "editor", right),
            ("editor", "skip-dependencies", "latest", "editor", right),
            ("tenant", "skip-windows", "latest", "tenant", ""),
            ("tenant", "skip-windows", "latest", "editor", own_name),
        ] {
            let key = format!("windlass.dev/{decision}");
            let patch =
                json!({ "metadata": { "annotations": { format!("{key}-by"): by, key: value } } });
            bed.expect_patch(who, scope.placement, &patch, expected);
        }
        for (by, expected) in [("tenant", ""), ("editor", own_name)] {
            let patch = annotation("windlass.dev/abort-by", Some(by));
            bed.expect_patch("tenant", &bed.only(scope.runs), &patch, expected);
        }
    }
    for (who, by, expected) in [
        ("editor", "editor", ""),
        ("editor", "tenant", own_name),
        ("tenant", "tenant", "cannot"),
    ] {
        let pause = json!({ "windlass.dev/pause": "true", "windlass.dev/pause-by": by });
        let patch = json!({ "metadata": { "annotations": pause } });
        bed.expect_patch(who, "membercluster member-1", &patch, expected);
    }
}

pub(super) fn names_cover_reasons_versions_and_states(bed: &Bed) {
    let own_name = "only in their own name";
    let marks = |values: Value| {
        let all = values.as_object().unwrap().iter();
        let all =
            Value::from_iter(all.map(|(key, it)| (format!("windlass.dev/{key}"), it.clone())));
        json!({ "metadata": { "annotations": all } })
    };
    for scope in &SCOPES {
        let write = |values| {
            let patch = format!(
                "patch {} --type=merge --patch-file /dev/stdin",
                scope.placement
            );
            bed.ask(ADMIN, &patch, &marks(values).to_string()).unwrap();
        };
        write(
            json!({"pause": "false", "pause-by": "ann", "pause-reason": "a", "placed-by": "ann", "placed-content": "a"}),
        );
        for (values, expected) in [
            (json!({"pause-reason": "b"}), own_name),
            (json!({"pause-reason": null}), own_name),
            (json!({"paused-for": "3"}), own_name),
            (json!({"paused-for": "3", "pause-by": "tenant"}), ""),
            (json!({"pause-reason": "b", "pause-by": "tenant"}), ""),
            (json!({"pause": "true", "pause-by": null}), ""),
            (
                json!({"pause": null, "pause-by": null, "pause-reason": null}),
                "",
            ),
            (
                json!({"placed-by": "bob"}),
                "remove the annotation windlass.dev/placed-by",
            ),
            (json!({"placed-content": "b"}), own_name),
            (json!({"placed-content": "b", "placed-by": "tenant"}), ""),
            (json!({"placed-content": "b", "placed-by": null}), ""),
            (json!({"placed-content": null, "revision": "b"}), ""),
        ] {
            bed.expect_patch("tenant", scope.placement, &marks(values), expected);
        }
        write(json!({"pause-reason": "rollback to version 3"}));
        for (version, expected) in [("3", ""), ("4", own_name)] {
            let patch = marks(json!({ "paused-for": version }));
            bed.expect_patch("tenant", scope.placement, &patch, expected);
        }
        write(json!({"pause-reason": "a", "placed-by": null, "placed-content": null}));
        let run = bed.only(scope.runs);
        let generation = bed.fleet.get("hub", &run, "{.metadata.generation}");
        let next = generation.parse::<u64>().unwrap() + 1;
        for (by, expected) in [
            (format!("{next}/tenant"), ""),
            (format!("{next}/ann"), own_name),
            (format!("{}/tenant", next + 1), own_name),
        ] {
            let mut patch = marks(json!({ "state-by": by }));
            patch["spec"] = json!({ "state": "Stop" });
            bed.expect_patch("tenant", &run, &patch, expected);
        }
    }
    let role = "create clusterrole charts --verb=create --resource=addons.addons.windlass.dev";
    bed.fleet.kubectl("hub", role);
    let binding = "create clusterrolebinding charts --clusterrole=charts --user=tenant";
    bed.fleet.kubectl("hub", binding);
    let addon = |by: &str| {
        let mut addon = marks(json!({ "placed-by": by }));
        addon["metadata"]["name"] = json!("dns");
        (addon["apiVersion"], addon["kind"]) =
            (json!("addons.windlass.dev/v1alpha1"), json!("Addon"));
        addon["spec"] = json!({ "chart": { "repository": "none", "name": "dns", "version": "1.0.0" }, "namespace": "dns", "placement": { "inline": {} } });
        addon.to_string()
    };
    eventually("the tenant may create an Addon", || {
        let question = "auth can-i create addons.addons.windlass.dev";
        bed.ask("tenant", question, "").is_ok()
    });
    bed.expect("tenant", "create -f -", &addon("tenant"), "");
    bed.expect("tenant", "create -f -", &addon("ann"), own_name);
}

/// The log of each scope's placement.
const LOGS: [&str; 2] = ["cplog shop", "plog shop -n shop"];

pub(super) fn log_names_who_stops_and_resumes_a_run(bed: &Bed) {
    for (scope, log) in SCOPES.iter().zip(LOGS) {
        let name = bed.names(scope.runs);
        let hub = bed.fleet.kubeconfig("hub");
        let namespace = scope.runs.split(' ').skip(1);
        for (command, action) in [("stop", "RunStopped"), ("resume", "RunResumed")] {
            let args = ["run", command, &name, "--kubeconfig", hub.to_str().unwrap()];
            let args = args.into_iter().chain(namespace.clone());
            bed.fleet.windlass(&Vec::from_iter(args)).unwrap();
            let path = format!("{{.spec.entries[?(@.action==\"{action}\")].user}}");
            eventually("the log has the user", || {
                !bed.fleet.get("hub", log, &path).is_empty()
            });
        }
    }
}

pub(super) fn log_has_verified_names_and_only_the_hub_writes_it(bed: &Bed) {
    for (scope, log) in SCOPES.iter().zip(LOGS) {
        // A guard rail counts only a few seconds after its installation.
        let mut attempt = 0;
        eventually("the log has a verified name", || {
            attempt += 1;
            let values = format!(
                "windlass.dev/pause=true windlass.dev/pause-by=tenant windlass.dev/pause-reason={attempt}"
            );
            let pause = format!("annotate --overwrite {} {values}", scope.placement);
            bed.ask("tenant", &pause, "").unwrap();
            let path = "{.spec.entries[?(@.user==\"tenant\")].verified}";
            bed.fleet.get("hub", log, path).contains("true")
        });
        let resume = format!(
            "annotate --overwrite {} windlass.dev/pause=false",
            scope.placement
        );
        bed.ask("tenant", &resume, "").unwrap();
        let only_hub = "only the hub does";
        bed.expect_patch(
            "tenant",
            log,
            &json!({ "spec": { "entries": null } }),
            only_hub,
        );
        bed.expect("tenant", &format!("delete {log}"), "", only_hub);
        bed.expect(
            "tenant",
            "create -f -",
            &bed.copy(log).to_string(),
            only_hub,
        );
    }
}

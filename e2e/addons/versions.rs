//! Which chart version runs, and how charts with random values behave.

use windlass_tests::charts::Chart;
use windlass_tests::eventually;

use super::bed::{Bed, MEMBERS, addon};

const CONFIG: &str = "
apiVersion: v1
kind: ConfigMap
metadata: {name: small}
data:
  version: {{ .Chart.Version | quote }}
  text: {{ .Files.Get \"text\" | trim | quote }}
  value: {{ .Values.value | default \"none\" | quote }}
";

const RANDOM: &str = "
apiVersion: v1
kind: Secret
metadata: {name: random}
stringData: {key: {{ randAlphaNum 16 | quote }}, value: {{ .Values.value | default \"none\" | quote }}}
";

/// Packs a chart whose ConfigMap shows its version, and a chart with random values.
pub(super) fn publish(bed: &Bed, version: &str, text: &str) {
    let chart = Chart::new("small", version);
    bed.pack(
        &chart
            .file("templates/config.yaml", CONFIG)
            .file("text", text),
    );
    let chart = Chart::new("random", version);
    bed.pack(&chart.file("templates/secret.yaml", RANDOM));
}

fn runs(bed: &Bed, namespace: &str, expected: &str) -> bool {
    let path = "{.data.version} {.data.text}";
    bed.is_everywhere(&format!("cm small -n {namespace}"), path, expected)
}

const POLICIES: [(&str, &str, &str); 3] = [
    ("manual", "^1.0.0", ""),
    ("auto", "^1.0.0", "  updatePolicy: Automatic"),
    ("pinned", "1.0.0", "  updatePolicy: Automatic"),
];

pub(super) fn update_policy_controls_upgrades_to_newer_chart_versions(bed: &Bed) {
    for (name, range, more) in POLICIES {
        bed.apply(&addon(name, "small", range, more));
    }
    for (name, ..) in POLICIES {
        bed.ready(name);
        assert!(runs(bed, name, "1.0.0 one"), "{name}");
    }
    let before = bed.trace("manual");
    publish(bed, "1.1.0", "two");
    publish(bed, "3.0.0", "too far");
    bed.refresh();
    eventually("Automatic follows", || {
        bed.status("auto", "version") == "1.1.0" && runs(bed, "auto", "1.1.0 two")
    });
    eventually("Manual says so", || {
        bed.status("manual", "availableVersion") == "1.1.0"
    });
    assert_eq!(bed.status("pinned", "availableVersion"), "");
    // Removing the version from the repository doesn't affect the Addons that run it.
    std::fs::remove_file(bed.helm.path("charts/small-1.0.0.tgz")).unwrap();
    bed.refresh();
    let mark =
        "{.items[?(@.spec.chart==\"small\")].spec.versions[?(@.version==\"1.0.0\")].unavailable}";
    eventually("the catalogue marks it", || {
        bed.get("addoncharts", mark) == "RemovedFromRepository"
    });
    for name in ["manual", "pinned"] {
        bed.ready(name);
        assert!(runs(bed, name, "1.0.0 one"), "{name}");
    }
    assert_eq!(bed.trace("manual"), before);
    manual_policy_upgrades_only_on_request(bed);
}

fn manual_policy_upgrades_only_on_request(bed: &Bed) {
    bed.apply(&addon("manual", "small", "~1.1.0", ""));
    eventually("it is asked for", || runs(bed, "manual", "1.1.0 two"));
    bed.ready("manual");
    assert_eq!(bed.status("manual", "availableVersion"), "");
    // The same version is republished with other content.
    let before = bed.trace("manual");
    publish(bed, "1.1.0", "two again");
    bed.refresh();
    eventually("Automatic takes it", || {
        runs(bed, "auto", "1.1.0 two again")
    });
    eventually("Manual says so", || {
        bed.status("manual", "availableVersion") == "1.1.0"
    });
    bed.ready("manual");
    assert_eq!(bed.trace("manual"), before);
    assert!(runs(bed, "manual", "1.1.0 two"));
    // New values need the original chart, which is gone. The objects keep running, and the message says what to do.
    let values = "  values: {value: new}";
    bed.apply(&addon("manual", "small", "~1.1.0", values));
    bed.says("manual", "ChartRepublished", "updatePolicy: Automatic");
    assert!(runs(bed, "manual", "1.1.0 two"));
    let more = format!("{values}\n  updatePolicy: Automatic");
    bed.apply(&addon("manual", "small", "~1.1.0", &more));
    eventually("it is asked for", || runs(bed, "manual", "1.1.0 two again"));
    bed.ready("manual");
    for name in ["auto", "pinned", "manual"] {
        bed.fleet
            .kubectl("hub", &format!("delete addon {name} --wait=false"));
    }
}

pub(super) fn chart_with_random_values_causes_no_spurious_rollout(bed: &mut Bed) {
    bed.apply(&addon("random", "random", "1.0.0", ""));
    bed.ready("random");
    let key =
        |bed: &Bed| MEMBERS.map(|it| bed.fleet.get(it, "secret random -n random", "{.data.key}"));
    let first = key(bed);
    assert_eq!(first.each_ref().map(String::len), [24; 2]);
    assert_ne!(first[0], first[1]);
    assert_eq!(bed.status("random", "notReproducible"), "true");
    let told = bed.condition("random", "Rendered", "message");
    assert!(told.contains("random values or dates"), "{told}");
    let trace = bed.trace("random");
    bed.refresh();
    bed.restart();
    bed.sync();
    // Deleting the envelopes doesn't cause a new render either.
    bed.fleet
        .kubectl("hub", "delete resourceenvelope -n random --all");
    eventually("the envelope is there again", || {
        !bed.get("resourceenvelope -n random", "{.items[*].metadata.name}")
            .is_empty()
    });
    bed.ready("random");
    drop(
        bed.fleet
            .settled(|line| !line.contains("memberclusters/status")),
    );
    assert_eq!(key(bed), first);
    assert_eq!(bed.trace("random"), trace);
    bed.apply(&addon(
        "random",
        "random",
        "1.0.0",
        "  values: {value: new}",
    ));
    eventually("new values make a new one", || {
        key(bed)
            .iter()
            .all(|now| now.len() == 24 && !first.contains(now))
    });
    bed.ready("random");
    bed.fleet.kubectl("hub", "delete addon random --wait=false");
}

//! What an app keeps from one run to the next.

use clap::Parser;
use serde_json::{Value, json};
use windlass_api::scoped::Placement;
use windlass_files::located::LocatedManifest;
use windlass_objects::ObjectId;
use windlass_plan::selection::rules::ApiFilter;

use super::super::kept::{KeptFlags, NamespaceFlags};
use super::super::objects::AppObjects;
use super::super::placement::RequestedApp;
use super::super::policy::PolicyFlags;
use super::super::version::AppVersion;
use super::located;

#[derive(Parser)]
struct Arguments {
    #[arg(long)]
    namespace: Option<String>,
    #[command(flatten)]
    reading: NamespaceFlags,
    #[command(flatten)]
    policy: PolicyFlags,
}

/// Runs `place` for the app that `stored` has, and returns the names of its objects.
fn place(
    stored: &mut Option<Placement>,
    files: Vec<LocatedManifest>,
    flags: &str,
) -> Result<String, String> {
    let arguments = Arguments::parse_from(["place"].into_iter().chain(flags.split_whitespace()));
    let asked = RequestedApp {
        name: Some("shop"),
        namespace: None,
    };
    let kept = KeptFlags::of(&arguments.reading, stored.as_ref())?;
    let version =
        AppVersion::of(AppObjects::of(files, asked, &kept, &ApiFilter::default())?).unwrap();
    let built = version.build_placement(stored.as_ref(), &arguments.policy);
    *stored = Some(built.map_err(|it| it.to_string())?.1);
    Ok(windlass_api::text::list(
        version.objects().map(ObjectId::of),
    ))
}

#[test]
fn files_are_read_as_before_until_a_flag_says_otherwise() {
    const SECRET: &str = "{apiVersion: v1, kind: Secret, metadata: {name: a}}";
    const SYSTEM: &str =
        "{apiVersion: v1, kind: Secret, metadata: {name: a, namespace: kube-system}}";
    const TENANT: &str = "{apiVersion: example.com/v1, kind: Tenant, metadata: {name: a}}";
    const TRIGGER: &str = "{apiVersion: example.com/v1, kind: ClusterTrigger, metadata: {name: a}}";
    // Columns: the file, the flags of the first run, those of the second, what the second and a third one place.
    #[rustfmt::skip]
    let rows = [
        (SECRET, "--default-namespace team", "", Some("Secret team/a")),
        (SECRET, "--default-namespace team", "--default-namespace default", Some("Secret default/a")),
        (SECRET, "--default-namespace team --create-namespace", "", Some("Namespace team, Secret team/a")),
        (SECRET, "--default-namespace team --create-namespace", "--create-namespace=false", Some("Secret team/a")),
        (SYSTEM, "--reserved-namespaces kube-system", "", Some("Secret kube-system/a")),
        (SYSTEM, "--reserved-namespaces kube-system", "--reserved-namespaces=", None),
        (TENANT, "--cluster-scoped Tenant", "", Some("Tenant a")),
        (TENANT, "--cluster-scoped Tenant", "--namespaced tenant.example.com", Some("Tenant default/a")),
        (TRIGGER, "--namespaced ClusterTrigger", "", Some("ClusterTrigger default/a")),
    ];
    for (file, first, second, expected) in rows {
        let (mut stored, files) = (None, located("kept-reading", file));
        place(&mut stored, files.clone(), first).unwrap();
        let placed = place(&mut stored, files.clone(), second);
        assert_eq!(placed.as_deref().ok(), expected, "{first}, {second}");
        if placed.is_ok() {
            assert_eq!(place(&mut stored, files, ""), placed, "{first}, {second}");
        }
    }
}

/// A policy in a few words.
fn summary(policy: &Value) -> String {
    let required =
        &policy["affinity"]["clusterAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    let parts = [
        &required["clusterSelectorTerms"][0]["labelSelector"]["matchLabels"]["env"],
        &policy["numberOfClusters"],
        &policy["clusterNames"][0],
        &policy["tolerations"][0]["key"],
    ];
    let set = parts.into_iter().filter(|it| !it.is_null());
    Vec::from_iter(set.map(|it| it.to_string().replace('"', ""))).join(" ")
}

#[test]
fn clusters_stay_until_a_flag_or_a_change_of_the_files_says_otherwise() {
    let on = |env: &str| {
        let terms =
            json!({"clusterSelectorTerms": [{"labelSelector": {"matchLabels": {"env": env}}}]});
        Some(
            json!({"affinity": {"clusterAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}}),
        )
    };
    let all = || Some(json!({"placementType": "PickAll"}));
    let unset = || Some(Value::Null);
    let some = |number: u32| Some(json!({"placementType": "PickN", "numberOfClusters": number}));
    let named = |name: &str| Some(json!({"placementType": "PickFixed", "clusterNames": [name]}));
    let tolerant = || Some(json!({"tolerations": [{"key": "gpu", "operator": "Exists"}]}));
    let canary = "--clusters env=canary";
    // Each run has the policy of the placement in its files, if they have one, and its flags.
    #[rustfmt::skip]
    let rows = [
        (vec![(all(), canary), (all(), ""), (all(), "")], "canary"),
        (vec![(unset(), canary), (unset(), "")], "canary"),
        (vec![(on("prod"), canary), (on("prod"), "")], "canary"),
        (vec![(None, canary), (all(), "")], "canary"),
        (vec![(on("prod"), canary), (None, ""), (on("prod"), "")], "canary"),
        (vec![(all(), canary), (tolerant(), "")], "canary gpu"),
        (vec![(all(), "--number-of-clusters 2"), (all(), "")], "2"),
        (vec![(some(5), "--number-of-clusters 2"), (some(5), "")], "2"),
        (vec![(some(5), "--set spec.policy.numberOfClusters=2"), (some(5), canary)], "canary 2"),
        (vec![(on("prod"), "--cluster-names a"), (on("test"), "")], "a"),
        (vec![(named("a"), canary), (named("a"), "")], "canary"),
        (vec![(named("a"), "--cluster-names b"), (named("a"), "")], "b"),
        (vec![(all(), canary), (on("prod"), "")], "prod"),
        (vec![(all(), canary), (on("prod"), ""), (all(), "")], ""),
        (vec![(on("prod"), canary), (on("prod"), "--clusters env=prod"), (on("test"), "")], "test"),
        (vec![(all(), canary), (all(), "--set spec.policy.affinity=null"), (all(), "")], ""),
        (vec![(some(5), "--number-of-clusters 2"), (some(6), "")], "6"),
        (vec![(on("prod"), ""), (all(), "")], ""),
    ];
    for (runs, expected) in rows {
        let mut stored = None;
        for (policy, flags) in &runs {
            let placement = policy.as_ref().map(|policy| {
                json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourcePlacement",
                    "metadata": {"name": "shop"}, "spec": {"policy": policy}})
            });
            let text = format!("{}---\n{}", super::A, placement.unwrap_or(json!({})));
            place(&mut stored, located("kept-policy", &text), flags).unwrap();
        }
        assert_eq!(
            summary(&json!(stored.unwrap().spec.policy)),
            expected,
            "{runs:?}"
        );
    }
}

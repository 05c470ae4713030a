use serde_json::json;

use super::*;
use crate::render::open_envelopes_for_edition;
use crate::selection::rules::ApiFilter;
use windlass_api::registry::keys::{ADDON_VOUCHED, DIVIDE_REPLICAS, IGNORE_FIELDS};

const DEPLOYMENT: &str = "apps/v1 Deployment";
const POOL: &str = "example.com/v1 Pool";

fn object(type_: &str, value: &str, spec: Value) -> Value {
    let (api_version, kind) = type_.split_once(' ').unwrap();
    let mut object = json!({"apiVersion": api_version, "kind": kind,
        "metadata": {"namespace": "shop", "name": "web", "annotations": {DIVIDE_REPLICAS: value}}});
    object["spec"] = spec;
    object
}

fn web(replicas: u32) -> Value {
    object(DEPLOYMENT, "true", json!({"replicas": replicas}))
}

fn envelope(object: &Value) -> Value {
    json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
        "metadata": {"namespace": "shop", "name": "all"}, "data": {"one.yaml": object}})
}

fn of_addon(object: &Value) -> Value {
    let mut envelope = envelope(object);
    envelope["metadata"]["annotations"] = json!({ADDON_VOUCHED: "true"});
    envelope
}

fn selection(objects: &[Value]) -> Selection {
    let manifests = objects.iter().cloned().map(Manifest::of_snapshot);
    let manifests: Vec<_> = manifests.map(Arc::new).collect();
    Selection {
        hash: hash_of(&manifests),
        manifests,
        idle: Vec::new(),
        again: None,
        former: std::collections::BTreeMap::new(),
    }
}

fn workloads(objects: &[Value], ignored: &Value) -> Workloads {
    let spec = json!({"resourceSelectors": [], "strategy": {"ignoreDifferences": ignored}});
    let placement = Placement::new("shop", serde_json::from_value(spec).unwrap());
    let definition = json!({"spec": {"versions": [{"name": "v2"},
        {"name": "v1", "subresources": {"scale": {"specReplicasPath": ".spec.pool.size"}}}]}});
    let scale = |id: &ManifestId| match id.kind.as_str() {
        "Pool" => Scale::of(&definition, &id.version),
        _ => Scale::Unknown("forbidden".to_owned()),
    };
    Workloads::of(&placement, &selection(objects).manifests, &scale)
}

#[test]
fn total_is_read_where_the_kind_has_it() {
    let pool = object(POOL, "true", json!({"pool": {"size": 4}}));
    for (object, expected) in [
        (web(7), Some((7, DEFAULT_PATH))),
        (web(0), Some((0, DEFAULT_PATH))),
        (
            object(DEPLOYMENT, "true", json!({})),
            Some((1, DEFAULT_PATH)),
        ),
        (pool, Some((4, "/spec/pool/size"))),
        (object(DEPLOYMENT, "false", json!({"replicas": 2})), None),
    ] {
        let found = workloads(std::slice::from_ref(&object), &json!([]));
        let first = found.divided.first().map(|it| (it.total, &*it.path));
        assert_eq!((first, found.refused.len()), (expected, 0), "{object}");
    }
}

#[test]
fn refusal_names_its_cause_and_says_whether_counts_stay() {
    let autoscaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"namespace": "shop", "name": "auto"},
        "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}});
    let mut ignoring = web(2);
    ignoring["metadata"]["annotations"][IGNORE_FIELDS] = "/spec/paused, /spec/replicas".into();
    let of_kind = |kind| vec![object(kind, "true", json!({"replicas": 2}))];
    let pool = |size: Value| vec![object(POOL, "true", json!({"pool": {"size": size}}))];
    for (objects, cause, counts_stay) in [
        (of_kind("apps/v1 StatefulSet"), "identities", false),
        (of_kind("apps/v1 ReplicaSet"), "neither", false),
        (of_kind("example.com/v2 Pool"), "neither", false),
        (vec![of_addon(&web(2))], "Addon", false),
        (
            vec![envelope(&pool(json!(2))[0])],
            "only Deployments",
            false,
        ),
        (vec![web(2), autoscaler.clone()], "Autoscaler", false),
        (vec![web(2), envelope(&autoscaler)], "Autoscaler", false),
        (vec![ignoring], "left to the clusters", false),
        (vec![object(DEPLOYMENT, "True", json!({}))], "invalid", true),
        (of_kind("example.com/v1 Hidden"), "forbidden", true),
        (of_kind(POOL), "no number", true),
        (pool(json!("3")), "no number", true),
        (pool(json!(-1)), "no number", true),
        (pool(json!(1_u64 << 31)), "no number", true),
    ] {
        let found = workloads(&objects, &json!([]));
        let [Refused { key, why }] = &found.refused[..] else {
            panic!("{found:?}")
        };
        assert!(why.contains("shop/web") && why.contains(cause), "{why}");
        assert_eq!(found.unknown.contains(key), counts_stay, "{why}");
        assert!(found.divided.is_empty(), "{why}");
    }
}

#[test]
fn only_an_ignore_rule_for_the_count_prevents_division() {
    for (name, pointer, divided) in [
        ("web", "/spec/replicas", 0),
        ("web", "/spec/paused", 1),
        ("other", "/spec/replicas", 1),
    ] {
        let rule = json!([{"group": "apps", "kind": "Deployment", "name": name, "jsonPointers": [pointer]}]);
        assert_eq!(workloads(&[web(2)], &rule).divided.len(), divided, "{rule}");
    }
}

#[test]
fn scaling_does_not_change_the_content_of_a_version() {
    let paused = |replicas: u32| {
        let spec = json!({"replicas": replicas, "paused": true});
        object(DEPLOYMENT, "true", spec)
    };
    let unset = object(DEPLOYMENT, "true", json!({}));
    let undivided = |replicas: u32| object(DEPLOYMENT, "false", json!({"replicas": replicas}));
    for (stored, now, expected) in [
        (web(5), web(5), web(5)),
        (web(5), web(8), web(5)),
        (unset.clone(), web(8), unset),
        (web(5), paused(8), paused(5)),
        (undivided(5), web(8), web(8)),
        (web(5), undivided(8), undivided(8)),
        (envelope(&web(5)), envelope(&web(8)), envelope(&web(5))),
    ] {
        let now = [now];
        let (found, stored) = (selection(&now), selection(&[stored]).manifests);
        let unscaled = workloads(&now, &json!([])).unscaled(&found, &stored, Edition::Latest);
        let hash = unscaled.unwrap_or(found).hash;
        assert_eq!(hash, selection(&[expected]).hash, "{now:?}");
    }
}

#[test]
fn scaled_object_is_an_autoscaler_with_defaults() {
    for (target, is_refused) in [
        (json!({"name": "web"}), true),
        (
            json!({"name": "web", "apiVersion": "", "kind": "Deployment"}),
            true,
        ),
        (json!({"name": "web", "kind": "StatefulSet"}), false),
        (json!({"name": "other"}), false),
    ] {
        let scaler = object(
            "keda.sh/v1alpha1 ScaledObject",
            "false",
            json!({"scaleTargetRef": target}),
        );
        for scaler in [envelope(&scaler), scaler] {
            let found = workloads(&[web(4), scaler], &json!([]));
            assert_eq!(found.divided.is_empty(), is_refused, "{target}");
        }
    }
}

#[test]
fn budget_of_its_own_pods_blocks_shares_up_to_a_size() {
    let web = object(
        DEPLOYMENT,
        "true",
        json!({"template": {"metadata": {"labels": {"app": "web"}}}}),
    );
    let (own, other) = (
        json!({"matchLabels": {"app": "web"}}),
        json!({"matchLabels": {"app": "db"}}),
    );
    for (spec, expected) in [
        (json!({"selector": own, "minAvailable": 4}), Some(4)),
        (json!({"selector": {}, "minAvailable": 1}), Some(1)),
        (json!({"selector": own, "minAvailable": "80%"}), Some(4)),
        (json!({"selector": own, "maxUnavailable": 1}), None),
        (json!({"selector": other, "minAvailable": 4}), None),
        (json!({"minAvailable": 4}), None),
    ] {
        let budget = object("policy/v1 PodDisruptionBudget", "false", spec.clone());
        let found = workloads(&[web.clone(), budget], &json!([]));
        let blocks = |share: &u32| {
            found.divided[0]
                .budget
                .iter()
                .any(|it| it.blocks_all_disruptions(*share))
        };
        assert_eq!((0..20).rfind(blocks), expected, "{spec}");
    }
}

#[test]
fn selection_and_opened_snapshot_agree_on_which_envelopes_divide() {
    let (written, mut of_app) = (envelope(&web(4)), envelope(&web(4)));
    of_app["metadata"]["labels"] = json!({"windlass.dev/app": "shop"});
    let mut named_like_app = written.clone();
    named_like_app["metadata"]["name"] = json!("shop-part0");
    for (envelope, edition, is_divided) in [
        (&of_app, Edition::Latest, true),
        (&of_app, Edition::Fifth, true),
        (&written, Edition::Latest, true),
        (&written, Edition::Fifth, false),
        (&named_like_app, Edition::Fifth, false),
        (&of_addon(&web(4)), Edition::Latest, false),
    ] {
        let (objects, what) = (vec![envelope.clone()], format!("{edition:?} {envelope}"));
        let manifests = selection(&objects).manifests;
        let found = Workloads::in_edition(edition, &Placement::default(), &manifests, &|_| {
            Scale::Absent
        });
        assert_eq!(found.divided.len(), usize::from(is_divided), "{what}");
        assert_eq!(found.refused.len(), usize::from(!is_divided), "{what}");
        let opened = open_envelopes_for_edition(edition, objects, &[], &ApiFilter::default());
        let opened = &opened.manifests[0];
        assert_eq!(replicas::may_be_divided(opened), is_divided, "{what}");
        assert_eq!(opened.object == web(4), *envelope != of_app, "{what}");
    }
}

#[test]
fn only_the_placed_copy_of_a_workload_counts() {
    let mut twice = envelope(&web(2));
    twice["data"]["two.yaml"] = web(3);
    let undivided = object(DEPLOYMENT, "false", json!({}));
    for (objects, totals) in [
        (vec![twice], vec![3]),
        (vec![envelope(&web(2)), web(5)], vec![5]),
        (vec![envelope(&web(2)), undivided], vec![]),
    ] {
        let found = workloads(&objects, &json!([])).divided;
        assert_eq!(Vec::from_iter(found.iter().map(|it| it.total)), totals);
    }
}

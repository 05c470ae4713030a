use windlass_api::labels;
use windlass_objects::fields::encode_base64;

use super::*;
use crate::rules::filled::omit_cluster_filled_fields;

const CONTROLLER: &str = "operator";
const PERSON: &str = "kubectl-edit";
const JOB: &str = "kubectl-patch";

/// A configuration whose only webhook has one field.
fn configuration(field: &str, value: &Value) -> Value {
    let mut webhook = json!({"name": "w", "clientConfig": {"url": "u"}});
    let parent = match field {
        "caBundle" => &mut webhook["clientConfig"],
        _ => &mut webhook,
    };
    if !value.is_null() {
        parent[field] = value.clone();
    }
    json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "a"}, "webhooks": [webhook]})
}

/// What the hub has done to the object before.
#[derive(Clone, Debug)]
enum History {
    SameManifest,
    /// It has applied another manifest, with this value in the field.
    Earlier(Value),
    EarlierRelease,
    Takeover,
}

struct Edit {
    field: &'static str,
    wanted: Value,
    found: Value,
    writer: &'static str,
    history: History,
}

impl Edit {
    fn new(field: &'static str, wanted: Value, found: Value) -> Self {
        let (writer, history) = (CONTROLLER, History::SameManifest);
        Self {
            field,
            wanted,
            found,
            writer,
            history,
        }
    }

    fn by(self, writer: &'static str) -> Self {
        Self { writer, ..self }
    }

    fn after(self, history: History) -> Self {
        Self { history, ..self }
    }

    fn manifest(&self) -> Manifest {
        Manifest::of_snapshot(configuration(self.field, &self.wanted))
    }

    fn live(&self) -> DynamicObject {
        let mut live = configuration(self.field, &self.found);
        let owned = match self.field {
            "caBundle" => json!({"f:clientConfig": {"f:caBundle": {}}}),
            "matchConditions" => json!({"f:matchConditions": {r#"k:{"name":"c"}"#: {}}}),
            field => json!({format!("f:{field}"): {}}),
        };
        live["metadata"]["managedFields"] = json!([{"manager": self.writer,
            "fieldsV1": {"f:webhooks": {r#"k:{"name":"w"}"#: owned}}}]);
        let mut live: DynamicObject = serde_json::from_value(live).unwrap();
        let hash = match &self.history {
            History::Takeover => return live,
            History::SameManifest => self.manifest().digest.to_string(),
            History::EarlierRelease => "other".to_owned(),
            History::Earlier(value) => {
                let earlier = Manifest::of_snapshot(configuration(self.field, value));
                record_applied_values(&earlier, &mut live, None);
                "other".to_owned()
            }
        };
        live.annotations_mut()
            .insert(labels::SPEC_HASH.to_owned(), hash);
        live
    }

    fn check(&self, extent: FieldSelection, expected: &Value) {
        let manifest = self.manifest();
        let sent = omit_cluster_filled_fields(&manifest, Some(&self.live()), extent);
        let Self {
            field,
            wanted,
            found,
            writer,
            history,
        } = self;
        assert_eq!(
            sent.object,
            configuration(field, expected),
            "{field}: {wanted} became {found} by {writer}, {history:?}"
        );
    }

    #[track_caller]
    fn stays(&self) {
        self.check(FieldSelection::InManifest, &Value::Null);
        self.check(FieldSelection::All, &self.found);
    }

    #[track_caller]
    fn is_overwritten(&self) {
        self.check(FieldSelection::InManifest, &self.wanted);
        self.check(FieldSelection::All, &self.wanted);
    }
}

fn rule(groups: &[&str], version: &str, operations: &[&str], resources: &[&str]) -> Value {
    json!({"apiGroups": groups, "apiVersions": [version], "operations": operations, "resources": resources})
}

fn certificate(name: &str) -> Value {
    encode_base64(&format!("-----BEGIN CERTIFICATE-----\n{name}")).into()
}

fn exclusion(key: &str) -> Value {
    json!({"key": key, "operator": "DoesNotExist"})
}

#[test]
fn what_the_manifest_leaves_empty_stays() {
    let selector = json!({"matchExpressions": [exclusion("skip")]});
    let rules = json!([rule(&["a"], "v1", &["CREATE"], &["x"])]);
    for (field, wanted, found) in [
        ("caBundle", json!(null), json!("eA==")),
        ("caBundle", json!(""), json!("eA==")),
        ("caBundle", json!("Cg=="), json!("eA==")),
        ("rules", json!(null), rules.clone()),
        ("rules", json!([]), rules),
        ("namespaceSelector", json!({}), selector.clone()),
        ("objectSelector", json!({"matchLabels": {}}), selector),
        (
            "objectSelector",
            json!({}),
            json!({"matchLabels": {"app": "a"}}),
        ),
        (
            "matchConditions",
            json!([]),
            json!([{"name": "c", "expression": "has(object.spec)"}]),
        ),
        ("reinvocationPolicy", json!(""), json!("IfNeeded")),
        ("timeoutSeconds", json!(null), json!(5)),
    ] {
        for history in [
            History::SameManifest,
            History::Earlier(wanted.clone()),
            History::Takeover,
        ] {
            Edit::new(field, wanted.clone(), found.clone())
                .after(history)
                .stays();
        }
    }
}

#[test]
fn replaced_value_stays_until_the_manifest_changes_that_field() {
    let wide = json!([rule(&["a"], "*", &["CREATE"], &["x"])]);
    let exact = json!([rule(&["a"], "v1", &["CREATE"], &["x", "x/status"])]);
    // Columns: the field, the manifest's value, the cluster's, and another one of an earlier manifest.
    for (field, wanted, found, other) in [
        ("caBundle", json!("dGJk"), json!("eA=="), json!("eQ==")),
        (
            "caBundle",
            certificate("2"),
            json!("eA=="),
            certificate("1"),
        ),
        ("caBundle", certificate("2"), json!("eA=="), json!(null)),
        (
            "failurePolicy",
            json!("Ignore"),
            json!("Fail"),
            json!("Fail"),
        ),
        ("rules", wide, exact.clone(), exact),
    ] {
        let edit = || Edit::new(field, wanted.clone(), found.clone());
        for writer in [CONTROLLER]
            .into_iter()
            .chain((field != "rules").then_some(JOB))
        {
            edit().by(writer).stays();
            edit()
                .by(writer)
                .after(History::Earlier(wanted.clone()))
                .stays();
            edit()
                .by(writer)
                .after(History::Earlier(other.clone()))
                .is_overwritten();
        }
        for history in [History::EarlierRelease, History::Takeover] {
            edit().after(history.clone()).stays();
            edit().by(FIELD_MANAGER).after(history).is_overwritten();
        }
    }
}

#[test]
fn rules_and_real_certificates_of_an_author_are_overwritten() {
    let rules = |version| json!([rule(&["a"], version, &["CREATE"], &["x"])]);
    for history in [History::SameManifest, History::Takeover] {
        let edit = |field, wanted, found| {
            Edit::new(field, wanted, found)
                .by("helm")
                .after(history.clone())
        };
        edit("caBundle", certificate("2"), certificate("1")).is_overwritten();
        edit("rules", rules("*"), rules("v0")).is_overwritten();
        edit("caBundle", json!("dGJk"), certificate("1")).stays();
        edit("failurePolicy", json!("Ignore"), json!("Fail")).stays();
    }
}

#[test]
fn switch_from_before_the_first_record_stays_until_somebody_changes_it() {
    let edit = |value: &str| {
        let selector = json!({"matchLabels": {"guarded": value}});
        Edit::new("namespaceSelector", json!(null), selector).by(PERSON)
    };
    let (manifest, mut live) = (edit("yes").manifest(), edit("yes").live());
    let sent_for = |live: &DynamicObject| {
        let mut sent: DynamicObject = serde_json::from_value(manifest.object.clone()).unwrap();
        record_applied_values(&manifest, &mut sent, Some(live));
        sent
    };
    let count =
        |live: &DynamicObject| new_off_switches(&sent_for(live), live, &BTreeSet::new()).len();
    let apply =
        |live: &mut DynamicObject| live.metadata.annotations = sent_for(live).metadata.annotations;
    for _ in 0..3 {
        assert_eq!(count(&live), 0);
        apply(&mut live);
    }
    live.data = edit("never").live().data;
    assert_eq!(count(&live), 1);
    apply(&mut live);
    assert_eq!(count(&live), 1);
}

#[test]
fn other_changes_of_what_the_manifest_sets_are_overwritten() {
    let selector = json!({"matchLabels": {"guarded": ""}});
    for (field, wanted, found) in [
        ("failurePolicy", json!("Fail"), json!("Ignore")),
        ("caBundle", json!("eA=="), json!(null)),
        (
            "rules",
            json!([rule(&["a"], "v1", &["CREATE"], &["x"])]),
            json!([]),
        ),
        (
            "namespaceSelector",
            selector,
            json!({"matchLabels": {"guarded": "never"}}),
        ),
        ("timeoutSeconds", json!(10), json!(5)),
    ] {
        Edit::new(field, wanted, found).is_overwritten();
    }
}

#[test]
fn addition_that_switches_a_webhook_off_is_found() {
    let condition = |expression: &str| json!([{"name": "c", "expression": expression}]);
    let requires =
        |operator: &str| json!({"matchExpressions": [{"key": "k", "operator": operator}]});
    // Columns: the field, its value, and whether that is a switch if a controller or a person has written it.
    for (field, found, expected) in [
        ("failurePolicy", json!("Ignore"), [true, true]),
        ("failurePolicy", json!("Fail"), [false, false]),
        ("matchConditions", condition(" false"), [true, true]),
        ("matchConditions", condition("1 > 2"), [false, true]),
        (
            "namespaceSelector",
            json!({"matchLabels": {"a": "b"}}),
            [false, true],
        ),
        (
            "namespaceSelector",
            json!({"matchExpressions": [exclusion("kubernetes.io/metadata.name")]}),
            [true, true],
        ),
        ("objectSelector", requires("Exists"), [false, true]),
        ("objectSelector", requires("DoesNotExist"), [false, false]),
    ] {
        for (writer, is_off) in [CONTROLLER, PERSON].into_iter().zip(expected) {
            let edit = Edit::new(field, json!(null), found.clone()).by(writer);
            let switches = off_switches(&edit.manifest().object, &edit.live(), |_| true);
            assert_eq!(switches.len(), usize::from(is_off), "{found} by {writer}");
            edit.check(
                FieldSelection::All,
                if is_off { &Value::Null } else { &found },
            );
        }
    }
}

#[test]
fn rules_may_be_rewritten_if_they_cover_the_same_kinds() {
    let both = &["CREATE", "UPDATE"];
    let wanted = json!([rule(&["a", "b"], "*", both, &["x", "y"])]);
    let of_b = || rule(&["b"], "v1", both, &["y", "y/status"]);
    let mut scoped = rule(&["a"], "v1", both, &["x"]);
    scoped["scope"] = json!("Cluster");
    for (about, found, expected) in [
        (
            "one per kind",
            json!([rule(&["a"], "v2", both, &["x"]), of_b()]),
            true,
        ),
        (
            "one more kind",
            json!([rule(&["a"], "v1", &["*"], &["x", "z"]), of_b()]),
            true,
        ),
        ("none", json!([]), false),
        (
            "a group less",
            json!([rule(&["b"], "v1", both, &["x", "y"])]),
            false,
        ),
        (
            "a resource less",
            json!([rule(&["a"], "v1", both, &["y"]), of_b()]),
            false,
        ),
        (
            "an operation less",
            json!([rule(&["a"], "v1", &["CREATE"], &["x"]), of_b()]),
            false,
        ),
        (
            "another group",
            json!([rule(&["a", ""], "v1", both, &["x"]), of_b()]),
            false,
        ),
        ("a scope", json!([scoped, of_b()]), false),
    ] {
        assert_eq!(covers_rules(&found, &wanted), expected, "{about}");
    }
    let of = |version, resource| json!([rule(&["a"], version, both, &[resource])]);
    assert!(!covers_rules(&of("v2", "x"), &of("v1", "x")));
    assert!(!covers_rules(&of("v1", "x"), &of("v1", "*")));
}

#[test]
fn selector_keeps_knatives_exclusion_and_loses_what_a_version_drops() {
    let knatives = exclusion("webhooks.knative.dev/exclude");
    let ours = json!({"matchExpressions": [exclusion("ours")]});
    let merged = json!({"matchExpressions": [knatives, exclusion("ours")]});
    let edit = |wanted: &Value| Edit::new("namespaceSelector", wanted.clone(), merged.clone());
    edit(&ours).check(FieldSelection::InManifest, &merged);
    let left = json!({"matchExpressions": [knatives]});
    for wanted in [json!({}), json!(null)] {
        let dropped = edit(&wanted).after(History::Earlier(ours.clone()));
        dropped.check(FieldSelection::InManifest, &left);
    }
}

#[test]
fn certificate_of_an_api_service_or_a_conversion_stays() {
    let conversion = |config: Value| json!({"conversion": {"webhook": {"clientConfig": config}}});
    let service = |path: &str| json!({"name": "s", "path": path});
    // Columns: the kind, the manifest's spec, the cluster's, its fields of a controller, and what is sent.
    for (kind, wanted, found, owned, expected) in [
        (
            ["apiregistration.k8s.io/v1", "APIService"],
            json!({"caBundle": "dGJk", "version": "v1"}),
            json!({"caBundle": "eA==", "version": "v1"}),
            json!({"f:caBundle": {}}),
            json!({"version": "v1"}),
        ),
        (
            ["apiextensions.k8s.io/v1", "CustomResourceDefinition"],
            conversion(json!({"caBundle": "dGJk", "service": service("")})),
            conversion(json!({"caBundle": "eA==", "service": service("/convert")})),
            json!({"f:conversion": {"f:webhook": {"f:clientConfig": {"f:caBundle": {}}}}}),
            conversion(json!({"service": {"name": "s"}})),
        ),
    ] {
        let manifest =
            Manifest::of_snapshot(json!({"apiVersion": kind[0], "kind": kind[1], "spec": wanted}));
        let entry = json!({"manager": CONTROLLER, "fieldsV1": {"f:spec": owned}});
        let live = json!({"metadata": {"managedFields": [entry]}, "spec": found});
        let live = serde_json::from_value(live).unwrap();
        let sent = |extent| {
            omit_cluster_filled_fields(&manifest, Some(&live), extent).object["spec"].clone()
        };
        assert_eq!(sent(FieldSelection::InManifest), expected);
        assert_eq!(sent(FieldSelection::All), found);
    }
}

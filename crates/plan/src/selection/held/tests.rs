//! Which missing objects stay in a placement.

use std::sync::Arc;

use kube_core::{GroupVersionKind, ResourceExt};
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::placement::ResourceSelectorTerm;
use windlass_api::registry::keys::{ADDON_VOUCHED, DELETE_HELD};
use windlass_api::scoped::Placement;
use windlass_objects::manifest::{Manifest, ManifestId};

use super::super::matcher;
use super::super::rules::ApiFilter;
use super::Verdict::{AskDefinition, Goes, Stays};
use super::{Judge, Sighting, Verdict, Why, message, message_while_stuck, went_with_definition};
use crate::identifier::identifier;

fn object(api_version: &str, kind: &str, namespace: &str) -> Manifest {
    let metadata = json!({"name": "shop", "namespace": namespace, "labels": {"app": "shop"}});
    Manifest::of_snapshot(json!({"apiVersion": api_version, "kind": kind, "metadata": metadata}))
}

fn present(app: &str) -> Sighting {
    let meta = json!({"metadata": {"name": "shop", "labels": {"app": app}}});
    Sighting::Present(Arc::new(serde_json::from_value(meta).unwrap()))
}

fn term(group: &str, kind: &str, scope: Option<&str>) -> Value {
    json!({"group": group, "version": "v1", "kind": kind, "selectionScope": scope,
        "labelSelector": {"matchLabels": {"app": "shop"}}})
}

/// A placement whose latest snapshot contains Namespace shop.
struct Case {
    placement: ObjectKey,
    selectors: Vec<Value>,
    filter: ApiFilter,
    namespace: Sighting,
}

impl Case {
    fn whole() -> Self {
        Self {
            placement: ObjectKey::cluster("p"),
            selectors: vec![term("", "Namespace", None)],
            filter: ApiFilter::default(),
            namespace: present("shop"),
        }
    }

    fn verdict(&self, missing: &Manifest, seen: &Sighting) -> Verdict {
        let selectors: Vec<ResourceSelectorTerm> =
            serde_json::from_value(json!(self.selectors)).unwrap();
        let terms = matcher::read(&selectors).unwrap();
        let stored = [Arc::new(object("v1", "Namespace", ""))];
        let look = |id: &ManifestId| match id.kind.as_str() {
            "Namespace" => self.namespace.clone(),
            _ => seen.clone(),
        };
        Judge::new(&self.placement, &terms, &self.filter, &stored, &look).verdict(missing)
    }
}

#[test]
fn missing_selected_object_is_dropped_only_if_it_was_deleted() {
    let secret = object("v1", "Secret", "shop");
    let claim = object("v1", "PersistentVolumeClaim", "shop");
    let database = object("example.com/v1", "Database", "shop");
    let plain = ApiFilter::default;
    let skipping = || ApiFilter::new("v1/Secret", "").unwrap();
    let only = || ApiFilter::new("", "v1/Namespace").unwrap();
    let workloads = || plain().with_hub_workloads(true);
    let (gone, unwatched, there) = (&Sighting::Gone, &Sighting::Unwatched, &present("shop"));
    for (filter, missing, seen, expected) in [
        (plain(), &secret, gone, Goes),
        (plain(), &claim, gone, Goes),
        (plain(), &secret, there, Stays(Why::Rule)),
        (skipping(), &secret, unwatched, Stays(Why::KindExcluded)),
        (only(), &database, unwatched, Stays(Why::KindExcluded)),
        (workloads(), &claim, there, Stays(Why::HubWorkloads)),
        (workloads(), &claim, gone, Stays(Why::HubWorkloads)),
        (workloads(), &secret, gone, Goes),
        (plain(), &database, unwatched, Stays(Why::Definition)),
        (plain(), &database, gone, AskDefinition),
    ] {
        let case = Case {
            filter,
            ..Case::whole()
        };
        assert_eq!(
            case.verdict(missing, seen),
            expected,
            "{missing:?} {seen:?}"
        );
    }
}

#[test]
fn object_of_an_excluded_kind_is_dropped_once_deselected() {
    let secret = object("v1", "Secret", "shop");
    let secrets = || term("", "Secret", None);
    let namespace = |scope| term("", "Namespace", Some(scope));
    let whole = || vec![namespace("NamespaceWithResources")];
    let bound = || namespace("NamespaceWithResourceSelectors");
    let shop = || present("shop");
    for (own, selectors, namespace, stays) in [
        ("", whole(), shop(), true),
        ("", whole(), Sighting::Unwatched, true),
        ("", whole(), present("other"), false),
        ("", whole(), Sighting::Gone, false),
        ("", vec![namespace("NamespaceOnly")], shop(), false),
        ("", vec![bound(), secrets()], shop(), true),
        ("", vec![bound()], shop(), false),
        ("shop", vec![secrets()], Sighting::Unwatched, true),
        ("shop", vec![term("", "Service", None)], shop(), false),
    ] {
        let case = Case {
            placement: ObjectKey::namespaced(own, "p"),
            selectors,
            filter: ApiFilter::new("v1/Secret", "").unwrap(),
            namespace,
        };
        let verdict = case.verdict(&secret, &Sighting::Unwatched);
        let about = format!("{own} {:?} {:?}", case.selectors, case.namespace);
        assert_eq!(verdict != Goes, stays, "{about}");
    }
}

#[test]
fn deleted_crd_is_kept_and_deselected_crd_is_dropped() {
    let (group, kind) = ("apiextensions.k8s.io", "CustomResourceDefinition");
    let case = Case {
        selectors: vec![term(group, kind, None)],
        ..Case::whole()
    };
    let crd = object("apiextensions.k8s.io/v1", kind, "");
    assert_eq!(case.verdict(&crd, &Sighting::Gone), Stays(Why::Definition));
    assert_eq!(case.verdict(&crd, &present("other")), Goes);
}

#[test]
fn envelope_that_an_addon_no_longer_lists_is_dropped() {
    let api_version = "placement.kubernetes-fleet.io/v1beta1";
    let mut envelope = object(api_version, "ResourceEnvelope", "shop");
    let verdict = |envelope: &Manifest| Case::whole().verdict(envelope, &present("shop"));
    assert_eq!(verdict(&envelope), Stays(Why::Rule));
    envelope.object["metadata"]["annotations"] = json!({ADDON_VOUCHED: "d"});
    assert_eq!(verdict(&envelope), Goes);
}

#[test]
fn deletion_is_attributed_to_a_deleted_or_replaced_crd() {
    let at = |day: u8| json!(format!("2026-01-0{day}T00:00:00Z"));
    let stored_at = serde_json::from_value(at(2)).unwrap();
    for (created, deleted, recorded, expected) in [
        (1, None, Some("12345678"), false),
        (1, Some(at(3)), Some("12345678"), true),
        (1, None, Some("87654321"), true),
        (3, None, Some("12345678"), false),
        (2, None, None, false),
        (3, None, None, true),
    ] {
        let crd = json!({"uid": "12345678-9", "creationTimestamp": at(created), "deletionTimestamp": deleted});
        let crd = serde_json::from_value(crd).unwrap();
        let went = went_with_definition(&crd, recorded, Some(&stored_at));
        assert_eq!(went, expected, "{crd:?} {recorded:?}");
    }
}

#[test]
fn delete_confirmation_applies_only_to_the_same_objects_and_snapshot() {
    let held = |kind: &str| (object("v1", kind, "shop").id, Why::KindExcluded);
    let mut placement = Placement::new("p", Default::default());
    let told = message(&placement, "p-0", &[held("Secret")]).unwrap();
    assert!(told.contains("Secret shop/shop (the hub's flag"), "{told}");
    let code = told.rsplit_once('=').unwrap().1.to_owned();
    let annotations = placement.annotations_mut();
    annotations.insert(DELETE_HELD.to_owned(), code);
    assert_eq!(message(&placement, "p-0", &[held("Secret")]), None);
    assert!(message(&placement, "p-1", &[held("Secret")]).is_some());
    assert!(message(&placement, "p-0", &[held("Secret"), held("Service")]).is_some());
}

#[test]
fn stuck_selection_message_names_the_flag_or_missing_crd() {
    let role = object("rbac.authorization.k8s.io/v1", "RoleBinding", "shop");
    let kind = GroupVersionKind::gvk(&role.id.group, "v1", "RoleBinding");
    let plain = ApiFilter::default;
    for (own, filter, unserved, expected) in [
        ("", plain(), None, ""),
        ("", plain(), Some(&kind), "CustomResourceDefinition"),
        ("", plain().reserving("shop"), None, "-namespaces"),
        ("shop", plain(), None, "-namespaced-placements"),
    ] {
        let key = ObjectKey::namespaced(own, "p");
        let told = message_while_stuck(&key, &[identifier(&role)], &filter, unserved);
        assert_eq!(told.is_none(), expected.is_empty(), "{told:?}");
        assert!(told.unwrap_or_default().contains(expected), "{expected}");
    }
}

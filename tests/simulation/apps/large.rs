//! An app like an add-on, at a third of a real one's size: mostly CRDs that repeat each other.

use serde_json::{Map, Value, json};
use windlass_simulator::Server;
use windlass_status::digest::Digest;

use super::{API, gadget_definition, path, path_of, rolling};
use crate::fleet::apply;
use crate::scale::write;

pub(crate) const NAME: &str = "large";
pub(crate) const DEFINITIONS: usize = 12;
pub(crate) const CONFIGS: usize = 40;

/// Text that compresses to about a quarter, as descriptions do.
fn noise(seed: usize, lines: usize) -> String {
    let line = |at| Digest::of_bytes(format!("{seed}/{at}").as_bytes()).to_string();
    let words = "The field is optional. For the values that it accepts, see also ";
    (0..lines).map(|at| line(at) + words).collect()
}

pub(crate) fn definition(number: usize) -> Value {
    let mut definition = gadget_definition();
    let plural = format!("thing{number}s");
    definition["metadata"] =
        json!({ "name": format!("{plural}.example.com"), "labels": { "app": NAME } });
    definition["spec"]["names"] = json!({ "kind": format!("Thing{number}"), "plural": plural });
    let field = |at: usize| {
        let seed = if at < 4 { number * 100 + at } else { at };
        (
            format!("field{at}"),
            json!({ "type": "string", "description": noise(seed, 12) }),
        )
    };
    let fields = Map::from_iter((0..60).map(field));
    definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"] = fields.into();
    definition
}

pub(crate) fn config(number: usize) -> Value {
    json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": format!("config-{number}"), "namespace": NAME },
        "data": { "text": noise(number, 12) } })
}

/// Places the app on all clusters, and returns its size. [`write`] changes it.
pub(crate) fn place(hub: &Server) -> usize {
    write(hub, NAME, 0);
    let objects = Vec::from_iter(
        (0..DEFINITIONS)
            .map(definition)
            .chain((0..CONFIGS).map(config)),
    );
    objects.iter().for_each(|it| apply(hub, &path(it), it));
    let selectors = json!([
        { "group": "", "version": "v1", "kind": "Namespace", "name": NAME },
        { "group": "apiextensions.k8s.io", "version": "v1", "kind": "CustomResourceDefinition",
            "labelSelector": { "matchLabels": { "app": NAME } } },
    ]);
    let placement = json!({ "apiVersion": API, "kind": "ClusterResourcePlacement", "metadata": { "name": NAME },
        "spec": { "resourceSelectors": selectors, "policy": { "placementType": "PickAll" },
            "strategy": rolling(&json!("100%")) } });
    apply(hub, &path_of("clusterresourceplacements", NAME), &placement);
    json!(objects).to_string().len()
}

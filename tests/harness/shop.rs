//! A small app with a class, for scenarios about failover and divided replicas.

use crate::manifests::Placement;
use crate::{Fleet, eventually};

/// The policy that chooses one cluster. On a tie, that is the last name.
pub const PICK_ONE: &str = "{placementType: PickN, numberOfClusters: 1}";

/// A Deployment `web` in a namespace. Its placement and its class have the name of that namespace.
pub struct Shop<'a> {
    /// The fleet that runs it.
    pub fleet: &'a Fleet,
    /// Name of the namespace.
    pub name: &'a str,
}

impl Shop<'_> {
    /// Lets the nodes of these members run the app's Pods.
    pub fn make_room(&self, members: &[&str]) {
        for member in members {
            let nodes = self.fleet.get(member, "nodes", "{.items[*].metadata.name}");
            for node in nodes.split(' ') {
                self.fleet
                    .kubectl(member, &format!("label node {node} {}=yes", self.name));
            }
        }
    }

    /// Applies the Namespace and the Deployment on a server.
    pub fn deploy(&self, server: &str, replicas: u32, image: &str, is_divided: bool) {
        let name = self.name;
        self.fleet.apply(server, &format!(
            "{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}\n---\n
             {{apiVersion: apps/v1, kind: Deployment,
               metadata: {{name: web, namespace: {name}, annotations: {{windlass.dev/divide-replicas: '{is_divided}'}}}},
               spec: {{replicas: {replicas}, selector: {{matchLabels: {{app: web}}}}, template: {{metadata: {{labels: {{app: web}}}},
                 spec: {{nodeSelector: {{{name}: 'yes'}}, containers: [{{name: web, image: '{image}'}}]}}}}}}}}"
        ));
    }

    /// Applies the class with these fields of its spec.
    pub fn set_class(&self, spec: &str) {
        let head = "apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass";
        self.fleet.apply(
            "hub",
            &format!(
                "{{{head}, metadata: {{name: {}}}, spec: {{{spec}}}}}",
                self.name
            ),
        );
    }

    /// Applies the placement. `dependencies` may be empty.
    pub fn place(&self, policy: &str, dependencies: &str) {
        let name = self.name;
        let annotations =
            format!("windlass.dev/class: {name}, windlass.dev/depends-on: '{dependencies}'");
        let placement = Placement::new(name)
            .annotations(&annotations)
            .spec(&format!("policy: {policy}"));
        self.fleet.apply("hub", &placement.yaml());
    }

    /// A field of the Deployment on a server; empty if there is none.
    #[must_use]
    pub fn field(&self, server: &str, path: &str) -> String {
        self.fleet
            .get(server, &format!("-n {} deploy web", self.name), path)
    }

    /// Waits until the three members have these counts, such as `2 - 4`.
    pub fn wait_for_counts(&self, expected: &str) {
        eventually(&format!("{} has the counts {expected}", self.name), || {
            let counts =
                [1, 2, 3].map(|it| self.field(&format!("member-{it}"), "{.spec.replicas}"));
            counts
                .map(|it| if it.is_empty() { "-".to_owned() } else { it })
                .join(" ")
                == expected
        });
    }

    /// Waits until a condition of the placement has a status and a reason, such as `True Ready`. Returns its message.
    #[allow(clippy::must_use_candidate, reason = "most callers only wait")]
    pub fn wait_for(&self, type_: &str, expected: &str) -> String {
        let of = |field| format!("{{.status.conditions[?(@.type==\"{type_}\")].{field}}}");
        let (path, mut found) = (
            ["status", "reason", "message"].map(of).join(" "),
            String::new(),
        );
        eventually(&format!("{type_} of {} is {expected}", self.name), || {
            found = self.fleet.get("hub", &format!("crp {}", self.name), &path);
            found.starts_with(expected)
        });
        found
    }
}

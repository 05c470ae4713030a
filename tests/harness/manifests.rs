//! Builds the manifests that many suites need, as YAML.

use serde_json::{Map, Value};

/// A placement. By default, it is a ClusterResourcePlacement that selects the Namespace of its name.
#[must_use]
pub struct Placement {
    kind: &'static str,
    metadata: String,
    selectors: String,
    /// The further lines of the spec.
    spec: String,
}

impl Placement {
    /// A placement with the default policy. Unless the test sets `unavailablePeriodSeconds`, that is 0.
    pub fn new(name: &str) -> Self {
        Self {
            kind: "ClusterResourcePlacement",
            metadata: format!("name: {name}"),
            selectors: selector("Namespace", name),
            spec: String::new(),
        }
    }

    /// Makes it a ResourcePlacement.
    pub fn in_namespace(mut self, namespace: &str) -> Self {
        self.kind = "ResourcePlacement";
        self.metadata += &format!(", namespace: {namespace}");
        self
    }

    /// Sets the annotations, which are separated by commas.
    pub fn annotations(mut self, annotations: &str) -> Self {
        self.metadata += &format!(", annotations: {{{annotations}}}");
        self
    }

    /// Sets a class as the only annotation.
    pub fn class(self, class: &str) -> Self {
        self.annotations(&format!("windlass.dev/class: '{class}'"))
    }

    /// Replaces the selectors, which are separated by commas.
    pub fn select(mut self, selectors: &str) -> Self {
        selectors.clone_into(&mut self.selectors);
        self
    }

    /// Selects only a Namespace, with a `selectionScope`.
    pub fn select_scope(self, namespace: &str, scope: &str) -> Self {
        self.select(&selector(
            "Namespace",
            &format!("{namespace}, selectionScope: {scope}"),
        ))
    }

    /// Adds selectors.
    pub fn also_select(mut self, selectors: &str) -> Self {
        self.selectors += &format!(", {selectors}");
        self
    }

    /// Sets the policy PickFixed.
    pub fn on(self, clusters: &[&str]) -> Self {
        let names = clusters.join(", ");
        self.spec(&format!(
            "policy: {{placementType: PickFixed, clusterNames: [{names}]}}"
        ))
    }

    /// Sets the fields of the strategy, which are separated by commas.
    pub fn strategy(self, fields: &str) -> Self {
        self.spec(&format!("strategy: {{{fields}}}"))
    }

    /// Adds lines to the spec. Each line but the first is indented by two spaces.
    pub fn spec(mut self, lines: &str) -> Self {
        self.spec += &format!("  {lines}\n");
        self
    }

    /// Adds fields to the spec, which are separated by commas.
    ///
    /// # Panics
    /// If they are not YAML.
    pub fn fields(self, fields: &str) -> Self {
        let all: Map<String, Value> = serde_json::from_value(
            windlass_files::yaml::read(&format!("{{{fields}}}")).expect("it is YAML"),
        )
        .expect("it is a map");
        all.iter()
            .fold(self, |it, (key, value)| it.spec(&format!("{key}: {value}")))
    }

    /// The manifest.
    #[must_use]
    pub fn yaml(&self) -> String {
        let Self {
            kind,
            metadata,
            selectors,
            spec,
        } = self;
        let spec = without_bake_time(spec);
        format!(
            "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: {kind}
metadata: {{{metadata}}}
spec:
  resourceSelectors: [{selectors}]
{spec}"
        )
    }
}

/// Adds `unavailablePeriodSeconds: 0` to the lines of a spec, if it has a rolling update without that field.
fn without_bake_time(spec: &str) -> String {
    const PERIOD: &str = "unavailablePeriodSeconds";
    if spec.contains(PERIOD) || spec.contains("External") {
        return spec.to_owned();
    }
    let insert = |parent: &str, field: &str| {
        let (before, rest) = spec.split_once(parent)?;
        let (colon, fields) = rest.split_once('{')?;
        assert!(!colon.contains('\n'), "write {parent} with braces");
        Some(format!("{before}{parent}{colon}{{{field}, {fields}"))
    };
    let rolling = format!("rollingUpdate: {{{PERIOD}: 0}}");
    insert("rollingUpdate", &format!("{PERIOD}: 0"))
        .or_else(|| insert("strategy:", &rolling))
        .unwrap_or_else(|| format!("  strategy: {{{rolling}}}\n{spec}"))
}

/// A [`Placement`] with these lines in its spec.
#[must_use]
pub fn placement(name: &str, spec: &str) -> String {
    Placement::new(name).spec(spec).yaml()
}

/// Selects an object of the core group by its name.
#[must_use]
pub fn selector(kind: &str, name: &str) -> String {
    format!("{{group: '', version: v1, kind: {kind}, name: {name}}}")
}

/// A Namespace.
#[must_use]
pub fn namespace(name: &str) -> String {
    format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}")
}

/// The ConfigMap `app` with a version.
#[must_use]
pub fn versioned(namespace: &str, version: &str) -> String {
    let metadata = format!("{{name: app, namespace: {namespace}}}");
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {metadata}, data: {{version: '{version}'}}}}"
    )
}

/// A PlacementClass. The fields of its spec are separated by commas.
#[must_use]
pub fn class(name: &str, spec: &str) -> String {
    let head = "apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass";
    format!("{{{head}, metadata: {{name: {name}}}, spec: {{{spec}}}}}")
}

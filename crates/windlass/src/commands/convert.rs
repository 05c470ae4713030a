//! `windlass convert`: converts the manifests of other operators to Windlass kinds, without contacting a cluster.

use std::path::PathBuf;

use serde_json::{Map, Value, json};
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::{addon, crd, labels, runtime};
use windlass_frontend::{Failure, stdio};

#[derive(clap::Args)]
pub(crate) struct ConvertArgs {
    /// Manifests in YAML or JSON; - reads standard input. Objects of other kinds are printed unchanged.
    #[arg(long, short, env = "WINDLASS_FILE", value_name = "FILE")]
    file: PathBuf,
}

#[derive(Debug, Default, PartialEq)]
struct ConvertedObject {
    objects: Vec<Value>,
    /// The input fields that have no counterpart in Windlass.
    left_out: Vec<String>,
}

pub(crate) fn run(args: &ConvertArgs) -> Result<(), Failure> {
    let mut text = String::new();
    let crds = crd::all_crds()?;
    for object in windlass_files::read(&args.file)? {
        let name = kind_and_name(&object);
        let converted = convert(object, &crds).map_err(|error| format!("{name}: {error}"))?;
        for field in converted.left_out {
            // Write to stderr, because kubectl reads stdout.
            eprintln!("windlass: {name}: {field} has no counterpart and is left out");
        }
        for object in converted.objects {
            text += &format!("---\n{}", windlass_files::yaml::write(&object)?);
        }
    }
    stdio::print(&text)
}

/// Removes the field at a path such as `spec.list[0].field`.
fn remove_field(object: &mut Value, field: &str) {
    let pointer = format!(
        "/{}",
        field.replace('[', ".").replace(']', "").replace('.', "/")
    );
    let parent = pointer.rsplit_once('/');
    let parent = parent.and_then(|(parent, name)| Some((object.pointer_mut(parent)?, name)));
    if let Some((Value::Object(fields), name)) = parent {
        fields.remove(name);
    }
}

fn kind_and_name(object: &Value) -> String {
    let text = |path: &str| object.pointer(path).and_then(Value::as_str);
    let kind = text("/kind").unwrap_or("an object");
    format!("{kind} {}", text("/metadata/name").unwrap_or_default())
}

fn convert(object: Value, crds: &[Value]) -> Result<ConvertedObject, Failure> {
    let version = object["apiVersion"].as_str().unwrap_or_default();
    let group = version.split('/').next().unwrap_or_default().to_owned();
    let mut converted = match (group.as_str(), object["kind"].as_str()) {
        ("helm.deckhouse.io", Some("HelmClusterAddonRepository")) => convert_repository(object),
        ("runtime.trussium.io", Some("TrussiumRuntime")) => convert_runtime(object),
        ("helm.deckhouse.io" | "runtime.trussium.io", _) => {
            return Err("this kind can't be converted; see docs/reference/convert.md".into());
        }
        _ => {
            return Ok(ConvertedObject {
                objects: vec![object],
                left_out: Vec::new(),
            });
        }
    };
    for object in &mut converted.objects {
        let mut checked = object.clone();
        let admitted = crd::admit(crds, &mut checked).unwrap_or_default();
        if let Some(refused) = admitted.refused.first() {
            return Err(refused.clone().into());
        }
        admitted
            .unknown
            .iter()
            .for_each(|field| remove_field(object, field));
        converted.left_out.extend(admitted.unknown);
    }
    Ok(converted)
}

/// The fields of a spec. Conversion takes the ones it knows; the remaining ones have no counterpart.
struct SpecFields {
    metadata: Value,
    spec: Map<String, Value>,
}

impl SpecFields {
    fn of(mut object: Value) -> Self {
        let mut metadata = Map::new();
        for field in ["name", "namespace", "labels", "annotations"] {
            if let Some(value) = object["metadata"].get_mut(field) {
                metadata.insert(field.to_owned(), value.take());
            }
        }
        if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
            annotations.remove(labels::KUBECTL_LAST_APPLIED);
        }
        let spec = match object["spec"].take() {
            Value::Object(spec) => spec,
            _ => Map::new(),
        };
        Self {
            metadata: Value::Object(metadata),
            spec,
        }
    }

    fn take(&mut self, field: &str) -> Option<Value> {
        self.spec.remove(field).filter(|value| !value.is_null())
    }

    fn into_remaining_fields(self) -> Vec<String> {
        self.spec
            .into_iter()
            .map(|(field, _)| format!("spec.{field}"))
            .collect()
    }
}

fn convert_repository(object: Value) -> ConvertedObject {
    let mut fields = SpecFields::of(object);
    let name = fields.metadata["name"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let secret = |name: &str, type_: &str, data: Value| {
        json!({
            "apiVersion": "v1", "kind": "Secret", "type": type_, "stringData": data,
            "metadata": { "name": name, "namespace": HUB_NAMESPACE },
        })
    };
    let mut spec = Map::new();
    let mut objects = Vec::new();
    spec.extend(fields.take("url").map(|url| ("url".to_owned(), url)));
    if let Some(auth) = fields.take("auth") {
        let own = format!("{name}-auth");
        spec.insert("secretRef".to_owned(), json!({ "name": own }));
        let data = json!({ "username": auth["username"], "password": auth["password"] });
        objects.push(secret(&own, "kubernetes.io/basic-auth", data));
    }
    let authority = fields.take("caCertificate").filter(|text| text != "");
    if let Some(authority) = authority {
        let own = format!("{name}-ca");
        spec.insert("certSecretRef".to_owned(), json!({ "name": own }));
        objects.push(secret(&own, "Opaque", json!({ "ca.crt": authority })));
    }
    let skips = fields.take("insecureSkipVerify") == Some(Value::Bool(true));
    // `tlsVerify` is the older, inverted form of this field.
    if fields.take("tlsVerify") == Some(Value::Bool(false)) || skips {
        spec.insert("insecureSkipVerify".to_owned(), true.into());
    }
    objects.push(json!({
        "apiVersion": format!("{}/{}", addon::GROUP, addon::VERSION),
        "kind": "AddonRepository", "metadata": fields.metadata, "spec": spec,
    }));
    ConvertedObject {
        objects,
        left_out: fields.into_remaining_fields(),
    }
}

fn convert_runtime(object: Value) -> ConvertedObject {
    const SAME: [&str; 8] = [
        "image",
        "replicas",
        "provider",
        "imagePullSecrets",
        "service",
        "resources",
        "podMetadata",
        "scheduling",
    ];
    const TIMEOUTS: [(&str, &str); 3] = [
        ("providerRequestTimeoutSeconds", "providerRequestSeconds"),
        ("streamIdleTimeoutSeconds", "streamIdleSeconds"),
        ("shutdownDrainTimeoutSeconds", "shutdownDrainSeconds"),
    ];
    let mut fields = SpecFields::of(object);
    let mut spec = Map::new();
    for field in SAME {
        spec.extend(fields.take(field).map(|value| (field.to_owned(), value)));
    }
    let mut left_out = Vec::new();
    if let Some(Value::Object(mut settings)) = fields.take("runtime") {
        let timeouts = TIMEOUTS
            .iter()
            .filter_map(|(theirs, ours)| Some(((*ours).to_owned(), settings.remove(*theirs)?)));
        let timeouts: Map<String, Value> = timeouts.collect();
        if !timeouts.is_empty() {
            spec.insert("timeouts".to_owned(), timeouts.into());
        }
        left_out.extend(settings.keys().map(|field| format!("spec.runtime.{field}")));
    }
    let object = json!({
        "apiVersion": format!("{}/{}", runtime::GROUP, runtime::VERSION),
        "kind": "Runtime", "metadata": fields.metadata, "spec": spec,
    });
    left_out.extend(fields.into_remaining_fields());
    ConvertedObject {
        objects: vec![object],
        left_out,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn converted(text: &str) -> Result<ConvertedObject, String> {
        let mut objects = windlass_files::values(text).unwrap();
        convert(objects.remove(0), &crd::all_crds().unwrap()).map_err(|error| error.to_string())
    }

    fn values(text: &str) -> Vec<Value> {
        windlass_files::values(text).unwrap()
    }

    #[test]
    fn repository_converts_to_addon_repository_and_secrets() {
        let all = converted(
            "apiVersion: helm.deckhouse.io/v1alpha1\nkind: HelmClusterAddonRepository\n\
             metadata: {name: podinfo, uid: u, annotations: {kubectl.kubernetes.io/last-applied-configuration: x}}\n\
             spec:\n  url: https://charts.example.com/podinfo\n  auth: {username: me, password: word}\n  \
             caCertificate: PEM\n  tlsVerify: false\n  more: 1\nstatus: {observedGeneration: 1}\n",
        );
        let all = all.unwrap();
        assert_eq!(
            all.objects,
            values(
                "apiVersion: v1\nkind: Secret\ntype: kubernetes.io/basic-auth\nmetadata: {name: podinfo-auth, namespace: fleet-system}\n\
                 stringData: {username: me, password: word}\n---\n\
                 apiVersion: v1\nkind: Secret\ntype: Opaque\nmetadata: {name: podinfo-ca, namespace: fleet-system}\n\
                 stringData: {ca.crt: PEM}\n---\n\
                 apiVersion: addons.windlass.dev/v1alpha1\nkind: AddonRepository\nmetadata: {name: podinfo, annotations: {}}\n\
                 spec:\n  url: https://charts.example.com/podinfo\n  secretRef: {name: podinfo-auth}\n  \
                 certSecretRef: {name: podinfo-ca}\n  insecureSkipVerify: true\n"
            )
        );
        assert_eq!(all.left_out, ["spec.more"]);
    }

    #[test]
    fn runtime_conversion_reports_unsupported_fields() {
        let image = "image: {repository: ghcr.io/trussiumhq/trussium, tag: v0.23.0, pullPolicy: IfNotPresent}";
        let rest = "replicas: 2\n  provider: {type: ollama, model: llama3.2, baseURL: 'http://ollama.ollama.svc:11434/v1'}\n  \
            service: {type: ClusterIP, port: 9000}\n  podMetadata: {labels: {team: ai}}\n  \
            scheduling: {nodeSelector: {workload: ai}}";
        let more = rest.replace("model:", "region: eu, model:");
        let all = converted(&format!(
            "apiVersion: runtime.trussium.io/v1alpha1\nkind: TrussiumRuntime\nmetadata: {{name: ai, namespace: trussium}}\n\
             spec:\n  {image}\n  {more}\n  runtime: {{shutdownDrainTimeoutSeconds: 30, other: 1}}\n  autoscaling: {{}}\n"
        ));
        let all = all.unwrap();
        assert_eq!(
            all.objects,
            values(&format!(
                "apiVersion: workloads.windlass.dev/v1alpha1\nkind: Runtime\nmetadata: {{name: ai, namespace: trussium}}\n\
                 spec:\n  {image}\n  {rest}\n  timeouts: {{shutdownDrainSeconds: 30}}\n"
            ))
        );
        let left_out = [
            "spec.runtime.other",
            "spec.autoscaling",
            "spec.provider.region",
        ];
        assert_eq!(all.left_out, left_out);
    }

    #[test]
    fn other_kinds_pass_through_and_invalid_manifests_fail() {
        let other = "apiVersion: v1\nkind: Namespace\nmetadata: {name: a}\n";
        assert_eq!(converted(other).unwrap().objects, values(other));
        for (text, expected) in [
            (
                "apiVersion: helm.deckhouse.io/v1alpha1\nkind: HelmClusterAddon\n",
                "can't be converted",
            ),
            (
                "apiVersion: helm.deckhouse.io/v1alpha1\nkind: HelmClusterAddonRepository\nmetadata: {name: a}\nspec: {}\n",
                "spec.url: it is required",
            ),
            (
                "apiVersion: runtime.trussium.io/v1alpha1\nkind: TrussiumRuntime\nmetadata: {name: a}\n\
                 spec: {image: {repository: r, tag: t}, provider: {type: other, model: m}}\n",
                "spec.provider.type",
            ),
        ] {
            let error = converted(text).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}

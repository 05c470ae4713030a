use std::collections::BTreeMap;

use serde_json::json;
use windlass_objects::Cluster;
use windlass_objects::variables::ClusterVariable;
use windlass_objects::variants::PlaceholderValues;
use windlass_status::Digest;

use super::*;

/// Returns a chart's objects for a value and the number of a run.
type Chart = fn(&str, u32) -> Vec<Value>;

/// The number of checksums, or the message.
fn proof(chart: Chart) -> Result<usize, String> {
    let cluster = Cluster {
        name: "007",
        labels: &BTreeMap::new(),
    };
    let sample = SampleCluster {
        cluster: "007".to_owned(),
        filling: PlaceholderValues::of(&[ClusterVariable::Name], cluster).unwrap(),
    };
    let mut group = VariantGroup::default();
    group.variables = vec![ClusterVariable::Name];
    let [first, result] = [1, 2].map(|run| chart(&placeholder(&ClusterVariable::Name), run));
    let checked = PlaceholderVerifier::new(&group, &first, &result).and_then(|mut proof| {
        proof.compare_sample(&sample, &chart("007", 3))?;
        Ok(proof.checksums.len())
    });
    checked.map_err(|it| format!("{it:?}"))
}

fn one(name: &str, spec: &Value) -> Vec<Value> {
    vec![json!({"apiVersion": "v1", "kind": "Thing", "metadata": {"name": name}, "spec": spec})]
}

fn annotated(text: &str) -> Vec<Value> {
    one(
        "a",
        &json!({"template": {"metadata": {"annotations": {"a": text}}}}),
    )
}

fn unquoted(text: &str) -> Value {
    text.parse::<u32>().map_or(json!(text), |it| json!(it))
}

#[test]
fn chart_may_pass_a_variable_on() {
    let charts: [(Chart, usize); 6] = [
        (
            |v, run| annotated(&Digest::of_json(&json!([v, run])).to_string()),
            1,
        ),
        (|v, _| one("a", &json!({v: [format!("--name={v}")]})), 0),
        (|v, run| one("a", &json!([v, run])), 0),
        (|v, run| one(&format!("a-{run}"), &json!(v)), 0),
        (
            |v, _| one("a", &json!({"env": [{"value": unquoted(v)}]})),
            0,
        ),
        (
            |v, _| annotated(&Digest::of_bytes(v.as_bytes()).to_string()),
            1,
        ),
    ];
    for (at, (chart, checksums)) in charts.into_iter().enumerate() {
        assert_eq!(proof(chart), Ok(checksums), "{at}");
    }
}

#[test]
fn chart_must_not_interpret_a_variable() {
    let charts: [(Chart, &str); 7] = [
        (
            |v, _| one("a", &json!(v.to_uppercase())),
            "to compute /spec of Thing a",
        ),
        (|v, _| one("a", &json!(v[..2])), "to compute /spec"),
        (
            |v, _| one("a", &json!({"replicas": unquoted(v)})),
            "to compute /spec/replicas",
        ),
        (
            |v, _| annotated(&v.to_uppercase()),
            "to compute /spec/template",
        ),
        (
            |v, _| Vec::from_iter(one("a", &json!(1)).into_iter().filter(|_| v == "007")),
            "to decide whether",
        ),
        (
            |v, _| one(v, &json!(1)),
            "in the name or namespace of Thing ${MEMBER-CLUSTER-NAME}",
        ),
        (
            |v, run| {
                one(
                    "a",
                    &json!(format!(
                        "-----BEGIN A-----\n{}\n-----END",
                        fields::encode_base64(&format!("{run}{v}"))
                    )),
                )
            },
            "certificate",
        ),
    ];
    for (chart, words) in charts {
        let why = proof(chart).unwrap_err();
        assert!(
            why.contains(words) && why.contains("uses ${MEMBER-CLUSTER-NAME}"),
            "{why}"
        );
    }
}

//! The flag `--set`, which changes one field of a placement.

use serde_json::{Map, Value};
use windlass_files::yaml;
use windlass_frontend::Failure;

/// Applies `path=value` to a manifest.
pub(super) fn apply_set_flag(manifest: &mut Value, change: &str) -> Result<(), Failure> {
    let wrong = |why: &str| -> Failure { format!("--set {change}: {why}").into() };
    let (path, text) = change
        .split_once('=')
        .ok_or_else(|| wrong("write PATH=VALUE"))?;
    let mut value = yaml::read(text).map_err(|error| wrong(&error.why))?;
    let steps =
        parse_path(path).ok_or_else(|| wrong("write the path as spec.policy.clusterNames[0]"))?;
    let is = |at: usize, name: &str| matches!(steps.get(at), Some(SetPathSegment::Field(it)) if it == name);
    if is(0, "metadata") && is(1, "annotations") && steps.len() == 3 {
        value = value.as_str().unwrap_or(text).into();
    } else if !is(0, "spec") {
        return Err(wrong(
            r#"the path must begin with spec, or be metadata.annotations["KEY"]"#,
        ));
    }
    let mut place = manifest;
    for step in steps {
        place = match step {
            SetPathSegment::Field(name) => {
                if place.is_null() {
                    *place = Value::Object(Map::new());
                }
                place
                    .as_object_mut()
                    .ok_or_else(|| wrong(&format!("the parent of {name} is not an object")))?
                    .entry(name)
                    .or_insert(Value::Null)
            }
            SetPathSegment::Index(index) => {
                if place.is_null() {
                    *place = Value::Array(Vec::new());
                }
                let list = place
                    .as_array_mut()
                    .ok_or_else(|| wrong(&format!("the parent of [{index}] is not a list")))?;
                // An index equal to the list's length appends an entry.
                if index == list.len() {
                    list.push(Value::Null);
                }
                list.get_mut(index)
                    .ok_or_else(|| wrong(&format!("the list has no entry {index}")))?
            }
        };
    }
    *place = value;
    Ok(())
}

enum SetPathSegment {
    Field(String),
    Index(usize),
}

/// Reads `a.b[0].c`; a key with dots in it is written `a["b.c"]`.
fn parse_path(path: &str) -> Option<Vec<SetPathSegment>> {
    let mut steps = Vec::new();
    let mut rest = path;
    loop {
        if let Some(inner) = rest.strip_prefix('[') {
            if let Some(quoted) = inner.strip_prefix('"') {
                let (key, after) = quoted.split_once("\"]")?;
                steps.push(SetPathSegment::Field(key.to_owned()));
                rest = after;
            } else {
                let (index, after) = inner.split_once(']')?;
                steps.push(SetPathSegment::Index(index.parse().ok()?));
                rest = after;
            }
        } else {
            let end = rest.find(['.', '[']).unwrap_or(rest.len());
            let (key, after) = rest.split_at(end);
            if key.is_empty() {
                return None;
            }
            steps.push(SetPathSegment::Field(key.to_owned()));
            rest = after;
        }
        if rest.is_empty() {
            return Some(steps);
        }
        rest = rest.strip_prefix('.').unwrap_or(rest);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn set_flag_changes_a_field_or_explains_the_error() {
        let rows = [
            ("spec.policy.numberOfClusters=5", Ok(json!(5))),
            ("spec.policy.tolerations[0].key=a", Ok(json!("a"))),
            (
                "spec.strategy.rollingUpdate.maxUnavailable=50%",
                Ok(json!("50%")),
            ),
            ("spec.x={a: [1, 2]}", Ok(json!({"a": [1, 2]}))),
            ("spec.policy=null", Ok(Value::Null)),
            ("spec.policy", Err("write PATH=VALUE")),
            ("metadata.name=x", Err("begin with spec")),
            ("spec..a=1", Err("write the path")),
            ("spec.resourceSelectors[7].name=x", Err("no entry 7")),
            ("spec.resourceSelectors.name=x", Err("not an object")),
            ("spec.policy[0]=x", Err("not a list")),
            ("spec.a=[", Err("--set")),
        ];
        for (change, expected) in rows {
            let policy = json!({"placementType": "PickN"});
            let mut manifest =
                json!({"spec": {"resourceSelectors": [{"name": "web"}], "policy": policy}});
            match (apply_set_flag(&mut manifest, change), expected) {
                (Ok(()), Ok(expected)) => {
                    let path = change.split('=').next().unwrap();
                    let pointer = format!("/{}", path.replace('.', "/").replace("[0]", "/0"));
                    assert_eq!(manifest.pointer(&pointer), Some(&expected), "{change}");
                }
                (Err(error), Err(expected)) => {
                    assert!(error.to_string().contains(expected), "{error}");
                }
                (found, _) => panic!("{change}: {found:?}"),
            }
        }
        assert!(matches!(parse_path("a[\"b.c/d\"].e").unwrap().as_slice(),
            [SetPathSegment::Field(a), SetPathSegment::Field(b), SetPathSegment::Field(e)]
                if a == "a" && b == "b.c/d" && e == "e"));
    }
}

//! Reads the flag `--rights`.

use std::path::Path;

use serde_json::Value;
use windlass_frontend::Failure;
use windlass_member::install;

/// The hub's RBAC rules: all rights, or the rules in a file plus the minimum that the hub needs.
pub(crate) fn load_rbac_rules(choice: &str) -> Result<Value, Failure> {
    if choice == "all" {
        return Ok(install::all_rights());
    }
    let chosen =
        windlass_files::read(Path::new(choice)).map_err(|error| format!("--rights {error}"))?;
    extract_rbac_rules(chosen).map_err(|error| format!("--rights {choice}: {error}").into())
}

/// Extracts the rules from a plain list, or from the only role among the objects.
fn extract_rbac_rules(chosen: Vec<Value>) -> Result<Value, Failure> {
    let has_rules = |value: &Value| value.is_array() || value["rules"].is_array();
    let mut found = chosen.into_iter().filter(has_rules);
    let (rules, None) = (found.next(), found.next()) else {
        return Err("the file has several lists of rules; keep only one ClusterRole".into());
    };
    let rules = match rules {
        Some(Value::Object(mut role)) => role.remove("rules"),
        other => other,
    };
    let Some(Value::Array(mut rules)) = rules else {
        return Err("the file must have a list of RBAC rules or a ClusterRole".into());
    };
    rules.iter().try_for_each(check_rule)?;
    if let Value::Array(own) = install::own_rights() {
        rules.extend(own);
    }
    Ok(Value::Array(rules))
}

/// Rejects unknown fields in an RBAC rule. The API server would drop a misspelt field, and so its restriction.
fn check_rule(rule: &Value) -> Result<(), Failure> {
    const FIELDS: [&str; 5] = [
        "apiGroups",
        "resources",
        "resourceNames",
        "nonResourceURLs",
        "verbs",
    ];
    let fields = rule
        .as_object()
        .ok_or("a rule must be an object with apiGroups, resources and verbs")?;
    if let Some(field) = fields
        .keys()
        .find(|field| !FIELDS.contains(&field.as_str()))
    {
        return Err(format!("a rule can't have the field {field}").into());
    }
    if fields
        .get("verbs")
        .and_then(Value::as_array)
        .is_none_or(Vec::is_empty)
    {
        return Err("a rule needs a list of verbs".into());
    }
    let resources = fields.get("resources").and_then(Value::as_array);
    let mut resources = resources.into_iter().flatten().filter_map(Value::as_str);
    if let Some(kind) = resources.find(|name| name.contains(|c: char| c.is_ascii_uppercase())) {
        return Err(format!(
            "{kind} is a kind, not a resource; use the lower-case plural name, such as deployments"
        )
        .into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rights_file_is_validated_and_gets_the_minimum_rules() {
        let list = "- {apiGroups: [apps], resources: [deployments], verbs: ['*']}\n";
        let role = format!("kind: ClusterRole\nrules:\n{list}");
        let binding = "kind: ClusterRoleBinding\nroleRef: {name: w}\n";
        let merged = "- &r {apiGroups: [''], resources: [pods], verbs: [get]}\n- {<<: *r, resources: [services]}";
        let items = json!({"kind": "List", "items": [{"kind": "ClusterRole", "rules": [
            {"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["*"]}]}]});
        for (text, resource) in [
            (list, "deployments"),
            (&role, "deployments"),
            (&format!("---\n{role}---\n{binding}"), "deployments"),
            (&items.to_string(), "deployments"),
            (merged, "pods"),
        ] {
            let rules = extract_rbac_rules(windlass_files::values(text).unwrap()).unwrap();
            assert_eq!(rules[0]["resources"], json!([resource]));
            assert!(
                rules.to_string().contains("appliedworks/finalizers"),
                "{rules}"
            );
        }
        for text in [
            "kind: ClusterRole\n",
            "all",
            "[{verbs: get}]",
            "[{apiGroups: [''], resources: [pods]}]",
            "[pods]",
            "[{resource: [pods], verbs: [get]}]",
            "[{apiGroups: [apps], resources: [Deployment], verbs: [get]}]",
            &format!("{role}---\n{role}"),
        ] {
            let chosen = windlass_files::values(text).unwrap();
            assert!(extract_rbac_rules(chosen).is_err(), "{text}");
        }
        assert!(
            load_rbac_rules("/no/such/file")
                .unwrap_err()
                .to_string()
                .contains("/no/such/file")
        );
    }
}

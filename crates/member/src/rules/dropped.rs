//! The fields that an earlier manifest had and the current one lacks. Pure.

use kube::core::DynamicObject;
use serde_json::Value;
use windlass_status::managed_fields::lookup;

use crate::rules::additions::ManagedFieldPath;
use crate::rules::marks::FIELD_MANAGER;
use crate::rules::ownership::owned_fields;

/// The two names of a Pod's account. The API server copies each to the other.
const ACCOUNT: [&str; 2] = ["serviceAccountName", "serviceAccount"];
/// Where built-in kinds have a Pod template.
const POD_SPECS: [&[&str]; 3] = [
    &["spec", "template", "spec"],
    &["spec", "jobTemplate", "spec", "template", "spec"],
    &["template", "spec"],
];
/// Fields that a cluster allocates or injects, so that any value is right for a manifest without one.
const ALLOCATED: [&str; 6] = [
    "f:nodePort",
    "f:healthCheckNodePort",
    "f:clusterIP",
    "f:clusterIPs",
    "f:ipFamilies",
    "f:caBundle",
];

/// Whether a field of the spec is among the dropped ones.
pub(crate) fn has_spec_field(dropped: &[ManagedFieldPath], field: &str) -> bool {
    dropped.contains(&managed_field_path(&["spec", field]))
}

fn managed_field_path(names: &[&str]) -> ManagedFieldPath {
    names.iter().map(|name| format!("f:{name}")).collect()
}

/// Sets both names of an account that the manifest of a built-in kind drops, or changes only by its old name. The
/// server would otherwise restore the account from the name that the hub doesn't own.
pub(crate) fn align_service_account_fields(
    sent: &mut DynamicObject,
    live: &DynamicObject,
    dropped: &[ManagedFieldPath],
) {
    for names in POD_SPECS {
        let pointer = format!("/{}", names.join("/"));
        let (Some(Value::Object(spec)), Some(found)) =
            (sent.data.pointer_mut(&pointer), live.data.pointer(&pointer))
        else {
            continue;
        };
        let [name, old_name] = ACCOUNT.map(|it| spec.get(it).and_then(Value::as_str));
        let is_dropped =
            |it: &&str| dropped.contains(&managed_field_path(&[names, &[*it]].concat()));
        let wanted = match (name, old_name) {
            (Some(""), None) => "",
            (None, None) if ACCOUNT.iter().any(is_dropped) => "",
            (None | Some(""), Some(old_name)) => old_name,
            _ => continue,
        };
        if found[ACCOUNT[0]].as_str().unwrap_or_default() != wanted {
            let wanted = Value::from(wanted);
            spec.extend(ACCOUNT.map(|it| (it.to_owned(), wanted.clone())));
        }
    }
}

/// The dropped fields that an apply must remove, and that a server might keep: nobody else owns them, and they are no
/// entries of the metadata or of data.
pub(crate) fn fields_server_may_keep(
    dropped: &[ManagedFieldPath],
    live: &DynamicObject,
) -> Vec<ManagedFieldPath> {
    let others = Value::from(owned_fields(live, |it| {
        it.manager.as_deref() != Some(FIELD_MANAGER)
    }));
    let is_doubtful = |path: &&ManagedFieldPath| {
        !["f:metadata", "f:data", "f:binaryData"].contains(&path[0].as_str())
            && path
                .iter()
                .fold(&others, |it, element| &it[element])
                .is_null()
    };
    dropped.iter().filter(is_doubtful).cloned().collect()
}

pub(crate) fn value_at<'a>(
    object: &'a DynamicObject,
    path: &ManagedFieldPath,
) -> Option<&'a Value> {
    let found = path
        .iter()
        .try_fold(&object.data, |it, element| lookup(element, it));
    found.filter(|it| !crate::rules::schema::is_empty(it) && *it != "")
}

/// Whether an updated object has a value that a new one from the same manifest lacks, so that it is no default.
pub(crate) fn is_stale(
    path: &ManagedFieldPath,
    updated: &DynamicObject,
    new: &DynamicObject,
) -> bool {
    let is_allocated = path
        .last()
        .is_some_and(|it| ALLOCATED.contains(&it.as_str()));
    value_at(updated, path).is_some_and(|value| match is_allocated {
        // A headless Service stays one.
        true => value == "None",
        false => value_at(new, path).is_none(),
    })
}

/// A path as messages show it.
pub(crate) fn display_path(path: &ManagedFieldPath) -> String {
    let parts = path.iter().map(|element| match element.strip_prefix("f:") {
        Some(name) => format!(".{name}"),
        None => "[*]".to_owned(),
    });
    parts.collect::<String>().trim_start_matches('.').to_owned()
}

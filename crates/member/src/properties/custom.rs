//! The properties that a cluster's owner sets in a ConfigMap. Pure.
//!
//! Each key is one property, so that several programs can write their own. A key can't contain a slash, so two
//! underscores stand for one: `example.com__gpus` is the property `example.com/gpus`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use windlass_api::conditions::Status;
use windlass_api::names::{HUB_NAMESPACE, PROPERTIES, is_object_name};
use windlass_api::quantity::Quantity;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{Condition, text};
use windlass_status::conditions::{NewCondition, remove, set};

use super::values::{Properties, is_reserved, set_value};

/// The most custom properties of a cluster. Each heartbeat of an agent carries all of them.
const MOST: usize = 100;
/// The longest value, and the longest part of a name after its prefix, in bytes.
const LONGEST: usize = 63;
/// The most ignored entries that the condition names.
const NAMED: usize = 10;

/// The content of the ConfigMap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Custom {
    exists: bool,
    values: BTreeMap<String, String>,
    /// The keys that are ignored, each with the reason.
    ignored: Vec<String>,
}

impl Custom {
    /// Reads the ConfigMap. An invalid entry does not affect the others.
    #[must_use]
    pub fn of(map: Option<&ConfigMap>) -> Self {
        let Some(map) = map else {
            return Self::default();
        };
        let (mut values, mut ignored) = (BTreeMap::new(), Vec::new());
        for (key, value) in map.data.iter().flatten() {
            let (name, value) = (key.replace("__", "/"), value.trim());
            let excess = (values.len() >= MOST).then(|| format!("more than {MOST} properties"));
            match property_error(&name, value).map(str::to_owned).or(excess) {
                Some(why) => ignored.push(format!("{key} ({why})")),
                None => drop(values.insert(name, value.to_owned())),
            }
        }
        for (key, _) in map.binary_data.iter().flatten() {
            ignored.push(format!("{key} (move it from binaryData to data)"));
        }
        Self {
            exists: true,
            values,
            ignored,
        }
    }

    /// Writes the properties and their condition into a status.
    ///
    /// The ConfigMap decides about all properties that Windlass does not collect. The condition records that, so a
    /// deletion of the ConfigMap is noticed after a restart, and a cluster that never had one keeps its properties.
    pub fn apply(
        &self,
        properties: &mut Properties,
        conditions: &mut Vec<Condition>,
        observed_generation: Option<i64>,
        now: Timestamp,
    ) {
        if self.exists {
            set(conditions, self.condition(observed_generation), now);
        } else if !remove(conditions, condition_types::CUSTOM_PROPERTIES_VALID) {
            return;
        }
        if let Some(properties) = properties {
            properties.retain(|name, _| is_reserved(name) || self.values.contains_key(name));
        }
        for (name, value) in &self.values {
            set_value(properties, name, value, now);
        }
    }

    fn condition(&self, observed_generation: Option<i64>) -> NewCondition<'static> {
        let source = format!("ConfigMap {HUB_NAMESPACE}/{PROPERTIES} on the cluster");
        let (status, reason, message) = if self.ignored.is_empty() {
            (
                Status::True,
                reasons::PROPERTIES_VALID,
                format!("All keys of {source} are valid"),
            )
        } else {
            let keys = text::some_of(&self.ignored, NAMED);
            let message =
                format!("{source} has keys that are ignored; correct or remove them: {keys}");
            (Status::False, reasons::PROPERTIES_INVALID, message)
        };
        NewCondition {
            type_: condition_types::CUSTOM_PROPERTIES_VALID,
            status,
            reason,
            message,
            observed_generation,
        }
    }
}

/// Why the scheduler can't use a property.
fn property_error(name: &str, value: &str) -> Option<&'static str> {
    if is_reserved(name) {
        return Some("the name is reserved for collected properties");
    }
    if !is_valid_property_name(name) {
        return Some("not a valid name, such as example.com__gpus for example.com/gpus");
    }
    let is_quantity = value.len() <= LONGEST && Quantity::parse(value).is_ok();
    (!is_quantity)
        .then_some("the value is not a quantity, such as 4, 0.5 or 16Gi; use a label for text")
}

/// Whether a name has the form of a label's key. Unlike that, it may have several parts after the prefix.
fn is_valid_property_name(name: &str) -> bool {
    let is_end = |c: char| c.is_ascii_alphanumeric();
    let is_part = |part: &str| {
        part.len() <= LONGEST
            && part.starts_with(is_end)
            && part.ends_with(is_end)
            && part.chars().all(|c| is_end(c) || "-_.".contains(c))
    };
    match name.split_once('/') {
        Some((prefix, rest)) => is_object_name(prefix) && rest.split('/').all(is_part),
        None => is_part(name),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::properties::NODE_COUNT;

    fn custom(map: Value) -> Custom {
        Custom::of(Some(&serde_json::from_value(map).unwrap()))
    }

    #[test]
    fn entry_needs_a_free_valid_name_and_a_quantity() {
        let long = "a".repeat(64);
        let digits = "0".repeat(64);
        for (key, value, expected) in [
            ("gpus", "4", Ok("gpus")),
            ("gpu_count", " 4\n", Ok("gpu_count")),
            ("example.com__cost", "0.25", Ok("example.com/cost")),
            (
                "example.com__sizes__Big_2__count",
                "16Gi",
                Ok("example.com/sizes/Big_2/count"),
            ),
            ("kubernetes-fleet.io__node-count", "9", Err("reserved")),
            ("k8s.io__cluster-entrypoint", "9", Err("reserved")),
            (
                "resources.kubernetes-fleet.io__total-cpu",
                "9",
                Err("reserved"),
            ),
            ("windlass.dev__cluster-uid", "9", Err("reserved")),
            ("__gpus", "1", Err("valid name")),
            ("example.com__", "1", Err("valid name")),
            ("example.com___gpus", "1", Err("valid name")),
            ("Example.com__gpus", "1", Err("valid name")),
            (&long, "1", Err("valid name")),
            ("region", "eu-west", Err("quantity")),
            ("gpus", "", Err("quantity")),
            ("gpus", "1 2", Err("quantity")),
            ("gpus", &digits, Err("quantity")),
        ] {
            let found = custom(json!({"data": {key: value}}));
            match expected {
                Ok(name) => assert_eq!(found.values[name], value.trim(), "{key}"),
                Err(why) => assert!(
                    found.values.is_empty() && found.ignored[0].contains(why),
                    "{key}: {found:?}"
                ),
            }
        }
    }

    #[test]
    fn number_of_properties_and_length_of_the_message_are_bounded() {
        let data: BTreeMap<_, _> = (1000..1500).map(|n| (format!("p{n}"), "1")).collect();
        let found = custom(json!({"data": data, "binaryData": {"b": "MQ=="}}));
        assert_eq!((found.values.len(), found.ignored.len()), (100, 401));
        let message = found.condition(None).message;
        assert!(
            message.contains("b (move it") && message.ends_with("and 391 more"),
            "{message}"
        );
    }

    #[test]
    fn other_properties_are_removed_only_once_the_config_map_has_existed() {
        let now = Timestamp::UNIX_EPOCH;
        let (mut properties, mut conditions) = (None, Vec::new());
        set_value(&mut properties, NODE_COUNT, "2", now);
        set_value(&mut properties, "old", "1", now);
        for (map, names, reasons) in [
            (Custom::of(None), vec![NODE_COUNT, "old"], vec![]),
            (
                custom(json!({"data": {"a": "1"}})),
                vec!["a", NODE_COUNT],
                vec!["PropertiesValid"],
            ),
            (
                custom(json!({"data": {"a": "x", "b": "1"}})),
                vec!["b", NODE_COUNT],
                vec!["PropertiesInvalid"],
            ),
            (Custom::of(None), vec![NODE_COUNT], vec![]),
        ] {
            map.apply(&mut properties, &mut conditions, None, now);
            assert_eq!(Vec::from_iter(properties.as_ref().unwrap().keys()), names);
            assert_eq!(
                Vec::from_iter(conditions.iter().map(|it| &it.reason)),
                reasons
            );
        }
    }
}

//! The fields of the CRDs that a hub needs. At each start, a hub checks that the installed CRDs have them. Generating the
//! schemas would take most of that time, so the fields are in a file. A test compares the file with the schemas.

/// For each CRD a line with its name and the version that is stored, then its fields as a tree. `[]` stands for the items of
/// a list, `*` for the values of a map.
pub const HUB_FIELDS: &str = include_str!("fields.txt");

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::crd::hub_crds;

    fn write(schema: &Value, depth: usize, text: &mut String) {
        let properties = schema["properties"].as_object().into_iter().flatten();
        let properties = properties.map(|(name, field)| (name.as_str(), field));
        let inner = [("[]", "items"), ("*", "additionalProperties")];
        let inner = inner.map(|(mark, key)| (mark, &schema[key]));
        for (name, field) in properties
            .chain(inner)
            .filter(|(_, field)| field.is_object())
        {
            text.push_str(&format!("{}{name}\n", " ".repeat(depth)));
            write(field, depth + 1, text);
        }
    }

    /// `WINDLASS_RECORD=1` regenerates the file.
    #[test]
    fn recorded_field_list_matches_the_crds() {
        let mut text = String::new();
        for crd in hub_crds().unwrap() {
            let versions = crd["spec"]["versions"].as_array().unwrap();
            let stored = versions.iter().find(|version| version["storage"] == true);
            let version = stored.unwrap();
            let name = |value: &Value| value.as_str().unwrap().to_owned();
            let line = [name(&crd["metadata"]["name"]), name(&version["name"])].join(" ");
            text.push_str(&format!("{line}\n"));
            write(&version["schema"]["openAPIV3Schema"], 1, &mut text);
        }
        if std::env::var_os("WINDLASS_RECORD").is_some() {
            let file = concat!(env!("CARGO_MANIFEST_DIR"), "/src/crd/fields.txt");
            std::fs::write(file, &text).unwrap();
            return;
        }
        let difference = text.lines().zip(HUB_FIELDS.lines()).find(|(a, b)| a != b);
        assert_eq!(
            difference, None,
            "WINDLASS_RECORD=1 writes crd/fields.txt anew"
        );
        assert_eq!(text.len(), HUB_FIELDS.len());
    }
}

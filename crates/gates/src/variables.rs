//! The variables in the queries, URLs and headers of metric checks.

use std::collections::BTreeMap;

use windlass_api::ObjectKey;

pub(crate) const LABEL: &str = "MEMBER-CLUSTER-LABEL-KEY-";
const PLACEMENT_LABEL: &str = "PLACEMENT-LABEL-KEY-";

#[derive(Debug)]
pub(crate) enum CheckVariable {
    ClusterName,
    ClusterLabel(String),
    PlacementName,
    PlacementNamespace,
    PlacementLabel(String),
    StageName,
}

/// The values of the variables, for one cluster of a stage.
pub struct CheckVariableValues<'a> {
    pub placement: &'a ObjectKey,
    pub placement_labels: &'a BTreeMap<String, String>,
    pub stage: &'a str,
    pub cluster: &'a str,
    pub cluster_labels: &'a BTreeMap<String, String>,
}

impl CheckVariable {
    /// An error continues a sentence that begins with the name of the field.
    pub(crate) fn new(name: &str) -> Result<Self, String> {
        let key = |prefix| {
            name.strip_prefix(prefix)
                .filter(|key: &&str| !key.is_empty())
        };
        Ok(match (name, key(LABEL), key(PLACEMENT_LABEL)) {
            ("MEMBER-CLUSTER-NAME", ..) => Self::ClusterName,
            ("PLACEMENT-NAME", ..) => Self::PlacementName,
            ("PLACEMENT-NAMESPACE", ..) => Self::PlacementNamespace,
            ("STAGE-NAME", ..) => Self::StageName,
            (_, Some(key), _) => Self::ClusterLabel(key.to_owned()),
            (_, _, Some(key)) => Self::PlacementLabel(key.to_owned()),
            _ => {
                return Err(format!(
                    "has the unknown variable ${{{name}}}; use MEMBER-CLUSTER-NAME, {LABEL}key, \
                     PLACEMENT-NAME, PLACEMENT-NAMESPACE, {PLACEMENT_LABEL}key or STAGE-NAME, or write $${{ for the text ${{"
                ));
            }
        })
    }

    pub(crate) const fn is_per_cluster(&self) -> bool {
        matches!(self, Self::ClusterName | Self::ClusterLabel(_))
    }
}

impl CheckVariableValues<'_> {
    pub(crate) fn value_of(&self, variable: &CheckVariable) -> Result<&str, String> {
        let missing = |owner, key| format!("the {owner} has no label {key}");
        Ok(match variable {
            CheckVariable::ClusterName => self.cluster,
            CheckVariable::ClusterLabel(key) => self
                .cluster_labels
                .get(key)
                .ok_or_else(|| missing("cluster", key))?,
            CheckVariable::PlacementName => &self.placement.name,
            CheckVariable::PlacementNamespace => &self.placement.namespace,
            CheckVariable::PlacementLabel(key) => self
                .placement_labels
                .get(key)
                .ok_or_else(|| missing("placement", key))?,
            CheckVariable::StageName => self.stage,
        })
    }
}

/// A text with variables. `$${` is the text `${`.
#[derive(Debug)]
pub(crate) struct Template {
    /// Each variable, after the text that comes before it.
    pub parts: Vec<(String, CheckVariable)>,
    pub end: String,
}

impl Template {
    /// An error continues a sentence that begins with the name of the field.
    pub(crate) fn new(text: &str) -> Result<Self, String> {
        let (mut parts, mut plain, mut rest) = (Vec::new(), String::new(), text);
        while let Some((before, after)) = rest.split_once("${") {
            plain.push_str(before);
            rest = after;
            if before.ends_with('$') {
                plain.push('{');
                continue;
            }
            let (name, after) = after
                .split_once('}')
                .ok_or("has a variable without a closing brace")?;
            parts.push((std::mem::take(&mut plain), CheckVariable::new(name)?));
            rest = after;
        }
        Ok(Self {
            parts,
            end: plain + rest,
        })
    }

    pub(crate) fn is_per_cluster(&self) -> bool {
        self.parts.iter().any(|(_, it)| it.is_per_cluster())
    }

    /// Replaces each variable with what `value` returns for it and its position.
    pub(crate) fn expand(
        &self,
        value: impl Fn(usize, &CheckVariable) -> Result<String, String>,
    ) -> Result<String, String> {
        let mut text = String::new();
        for (at, (before, variable)) in self.parts.iter().enumerate() {
            text = text + before + &value(at, variable)?;
        }
        Ok(text + &self.end)
    }
}

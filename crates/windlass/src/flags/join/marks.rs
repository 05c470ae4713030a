//! The flags `--label`, `--value` and `--taint`.

use windlass_api::{labels, names};
use windlass_lifecycle::join::{ClusterMetadataEdits, KeyEdit};

/// Maximum length of a value, and of a key without its prefix.
const MAX_LENGTH: usize = 63;
/// The syntax of keys and values, for error messages.
const FORM: &str =
    "at most 63 characters (letters, digits, -, _ and .), and begin and end with a letter or digit";

#[derive(clap::Args)]
pub(crate) struct ClusterMetadataFlags {
    /// Set a label of the cluster before anything is delivered: KEY=VALUE. KEY- removes one. Other labels stay.
    /// Repeat the flag, or separate labels with commas.
    #[arg(
        long = "label",
        env = "WINDLASS_LABEL",
        value_name = "KEY=VALUE",
        value_delimiter = ',',
        value_parser = parse_label
    )]
    labels: Vec<KeyEdit>,
    /// Set a value for the variable ${MEMBER-CLUSTER-VALUE-KEY} before anything is delivered: KEY=TEXT. KEY- removes
    /// one. Repeat the flag for more. Values are not secret.
    #[arg(long = "value", value_name = "KEY=TEXT", value_parser = parse_value)]
    values: Vec<KeyEdit>,
    /// Set a taint of the cluster before anything is delivered: KEY or KEY=VALUE, with or without :NoSchedule. KEY-
    /// removes one. Other taints stay. Repeat the flag, or separate taints with commas.
    #[arg(
        long = "taint",
        env = "WINDLASS_TAINT",
        value_name = "KEY[=VALUE]",
        value_delimiter = ',',
        value_parser = parse_taint
    )]
    taints: Vec<KeyEdit>,
}

impl ClusterMetadataFlags {
    pub(crate) fn options(&self) -> ClusterMetadataEdits {
        ClusterMetadataEdits {
            labels: self.labels.clone(),
            values: self.values.clone(),
            taints: self.taints.clone(),
            discovered_from: None,
        }
    }

    /// Fails if two flags contradict each other.
    pub(crate) fn check(&self) -> Result<(), String> {
        for (flag, edits) in [
            ("label", &self.labels),
            ("value", &self.values),
            ("taint", &self.taints),
        ] {
            let is_contradicted = |edit: &&KeyEdit| {
                let differs = |other: &KeyEdit| other.key == edit.key && other.value != edit.value;
                edits.iter().any(differs)
            };
            if let Some(KeyEdit { key, .. }) = edits.iter().find(is_contradicted) {
                return Err(format!(
                    "--{flag} has different values for {key}; keep only one"
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn has_label(&self, key: &str) -> bool {
        self.labels.iter().any(|edit| edit.key == key)
    }

    pub(crate) fn has_value(&self, key: &str) -> bool {
        self.values.iter().any(|edit| edit.key == key)
    }
}

/// Parses the key of a label that a user may set.
pub(crate) fn parse_label_key(text: &str) -> Result<String, String> {
    let key = validate_edit(text.trim(), None)?.key;
    parse_label(&format!("{key}-")).map(|_| key)
}

/// Parses the key of a value. It is the part of an annotation's key after the slash.
pub(crate) fn parse_value_key(text: &str) -> Result<String, String> {
    match is_label_segment(text) {
        true => Ok(text.to_owned()),
        false => Err(format!("a key must have {FORM}")),
    }
}

fn parse_value(text: &str) -> Result<KeyEdit, String> {
    let (key, value) = match (text.split_once('='), text.strip_suffix('-')) {
        (Some((key, value)), _) => (key, Some(value.to_owned())),
        (None, Some(key)) => (key, None),
        (None, None) => return Err("use KEY=TEXT to set a value, or KEY- to remove one".into()),
    };
    Ok(KeyEdit {
        key: parse_value_key(key)?,
        value,
    })
}

fn parse_label(text: &str) -> Result<KeyEdit, String> {
    let edit = match (text.split_once('='), text.strip_suffix('-')) {
        (Some((key, value)), _) => validate_edit(key, Some(value))?,
        (None, Some(key)) => validate_edit(key, None)?,
        (None, None) => return Err("use KEY=VALUE to set a label, or KEY- to remove one".into()),
    };
    if edit.key == labels::MEMBER_NAME {
        return Err("the hub sets this label to the cluster's name".into());
    }
    Ok(edit)
}

fn parse_taint(text: &str) -> Result<KeyEdit, String> {
    let (text, is_removed) = text
        .strip_suffix('-')
        .map_or((text, false), |text| (text, true));
    let (text, effect) = text.split_once(':').unwrap_or((text, "NoSchedule"));
    if effect != "NoSchedule" {
        return Err("the only effect of a cluster's taint is NoSchedule".into());
    }
    match (text.split_once('='), is_removed) {
        (Some(_), true) => Err("use KEY- without a value to remove a taint".into()),
        (Some((key, value)), false) => validate_edit(key, Some(value)),
        (None, _) => validate_edit(text, (!is_removed).then_some("")),
    }
}

fn validate_edit(key: &str, value: Option<&str>) -> Result<KeyEdit, String> {
    let name = match key.split_once('/') {
        Some((prefix, name)) if names::is_object_name(prefix) => name,
        Some(_) => return Err("a key's prefix must be a domain name, such as example.com".into()),
        None => key,
    };
    if !is_label_segment(name) {
        return Err(format!("a key must have {FORM}"));
    }
    if value.is_some_and(|value| !value.is_empty() && !is_label_segment(value)) {
        return Err(format!("a value must have {FORM}"));
    }
    Ok(KeyEdit {
        key: key.to_owned(),
        value: value.map(str::to_owned),
    })
}

fn is_label_segment(text: &str) -> bool {
    let is_end = |c: char| c.is_ascii_alphanumeric();
    text.len() <= MAX_LENGTH
        && text.starts_with(is_end)
        && text.ends_with(is_end)
        && text.chars().all(|c| is_end(c) || "-_.".contains(c))
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use kube::ResourceExt;
    use windlass_api::member::MemberCluster;
    use windlass_lifecycle::join::as_flags;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        marks: ClusterMetadataFlags,
    }

    fn parse(flags: &str) -> Result<ClusterMetadataEdits, String> {
        let words = ["join"].into_iter().chain(flags.split(' '));
        let command = Command::try_parse_from(words).map_err(|error| error.to_string())?;
        command.marks.check().map(|()| command.marks.options())
    }

    #[test]
    fn label_and_taint_flags_change_only_the_given_keys() {
        let mut cluster = MemberCluster::default();
        for (flags, expected) in [
            (
                "--label a=1,example.com/b= --taint x --taint y=1:NoSchedule",
                "--label a=1 --label example.com/b= --taint x --taint y=1",
            ),
            (
                "--label a=2 --taint x",
                "--label a=2 --label example.com/b= --taint x --taint y=1",
            ),
            (
                "--label example.com/b-,c- --taint y=2,x:NoSchedule-",
                "--label a=2 --taint y=2",
            ),
        ] {
            parse(flags).unwrap().apply(&mut cluster);
            let taints = cluster.spec.taints.as_deref().unwrap();
            assert_eq!(as_flags(cluster.labels(), taints), expected, "{flags}");
        }
    }

    #[test]
    fn invalid_label_or_taint_error_explains_the_syntax() {
        let long = format!("--label a={}", "b".repeat(64));
        for (flags, words) in [
            ("--label env", "use KEY=VALUE"),
            ("--label =prod", "a key must have"),
            ("--label a/b/c=d", "a key must have"),
            ("--label Example.com/a=b", "a domain name"),
            ("--label env=prod-", "a value must have"),
            ("--label env=é", "a value must have"),
            (&long, "a value must have"),
            ("--label kubernetes-fleet.io/member-name=a", "the hub sets"),
            ("--label a=1 --label a=2", "different values for a"),
            ("--taint a,a-", "different values for a"),
            ("--taint a:NoExecute", "the only effect"),
            ("--taint a=b-", "without a value"),
            ("--taint :NoSchedule", "a key must have"),
        ] {
            let error = parse(flags).err().unwrap();
            assert!(error.contains(words), "{flags}: {error}");
        }
    }
}

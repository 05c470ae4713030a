//! The name of a cluster on the command line: `NAME` or `cluster/NAME`. Every command about a cluster asks here.

use clap::builder::{StringValueParser, TypedValueParser};
use windlass_api::names::is_object_name;

/// The kind and the name in `cluster/NAME`, or in another form that kubectl accepts for a MemberCluster.
pub(crate) fn split_kind(word: &str) -> Option<(&str, &str)> {
    let (written, name) = word.split_once('/')?;
    let lower = written.to_ascii_lowercase();
    let kind = lower
        .strip_suffix(".cluster.kubernetes-fleet.io")
        .unwrap_or(&lower);
    let kinds = ["cluster", "clusters", "membercluster", "memberclusters"];
    (kinds.contains(&kind) && is_object_name(name)).then_some((written, name))
}

/// The name without the kind. Any other word stays as it is, so that the command can say what is wrong with it.
pub(crate) fn name_in(word: &str) -> &str {
    split_kind(word).map_or(word, |(_, name)| name)
}

/// The parser of an argument that can only be a cluster.
pub(crate) fn name_parser() -> impl TypedValueParser<Value = String> {
    StringValueParser::new().map(|word| name_in(&word).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_is_named_with_or_without_its_kind() {
        for (word, expected) in [
            ("cluster/east", Some("east")),
            ("clusters/east", Some("east")),
            ("MemberCluster/east", Some("east")),
            (
                "memberclusters.cluster.kubernetes-fleet.io/east",
                Some("east"),
            ),
            ("east", None),
            ("crp/east", None),
            ("cluster/", None),
            ("cluster/team/east", None),
        ] {
            assert_eq!(split_kind(word).map(|it| it.1), expected, "{word}");
            assert_eq!(name_in(word), expected.unwrap_or(word));
        }
    }
}

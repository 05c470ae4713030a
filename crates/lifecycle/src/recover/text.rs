//! The output of `windlass recover`, as text and as JSON.

use serde::Serialize;
use windlass_api::registry::reasons;
use windlass_views::table::{cells, line, table};

use super::compare::Differences;
use super::wanted::snapshot_index_of;
use crate::restore::kept::ClusterKeptVersion;

/// The maximum number of paths that the text shows for one object.
const MAX_PATHS: usize = 5;

/// A cluster that keeps a version unknown to the hub.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct KeptVersionView {
    placement: String,
    /// The placement's namespace. Absent for a ClusterResourcePlacement.
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    cluster: String,
    /// Index of the version that the hub would deliver.
    hub_version: Option<u64>,
    /// Index of the version that the cluster has.
    cluster_version: Option<u64>,
    reason: String,
    /// The changes that the hub's version would make on the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    differences: Option<Differences>,
    /// The cluster with the same version that was read, because there are no credentials for this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    read_from: Option<String>,
    /// Why the differences are unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

impl KeptVersionView {
    pub fn of(kept: &ClusterKeptVersion, found: Result<Differences, String>) -> Self {
        let namespace = Some(&kept.placement.namespace).filter(|namespace| !namespace.is_empty());
        Self {
            placement: kept.placement.name.clone(),
            namespace: namespace.cloned(),
            cluster: kept.cluster().to_owned(),
            hub_version: snapshot_index_of(&kept.binding),
            cluster_version: kept.revision().map(|revision| revision.index),
            reason: kept.reason().to_owned(),
            error: found.as_ref().err().cloned(),
            differences: found.ok(),
            read_from: None,
        }
    }

    /// Notes which cluster was read.
    pub(crate) fn with_source_cluster(mut self, cluster: &str) -> Self {
        self.read_from = (cluster != self.cluster).then(|| cluster.to_owned());
        self
    }

    fn name(&self) -> String {
        match &self.namespace {
            Some(namespace) => format!("{namespace}/{}", self.placement),
            None => self.placement.clone(),
        }
    }

    fn reason_text(&self) -> &str {
        match self.reason.as_str() {
            reasons::UNKNOWN_VERSION => "a version that the hub does not know",
            reasons::OTHER_PLACEMENT => {
                "from an earlier placement with this name, or from another hub"
            }
            other => other,
        }
    }
}

/// Formats the views as text. The commands are those that accept the hub's and the clusters' versions.
pub(crate) fn format_kept_versions(
    views: &[KeptVersionView],
    accept_hub: &str,
    accept_cluster: &str,
) -> String {
    let index =
        |index: Option<u64>| index.map_or_else(|| "-".to_owned(), |index| index.to_string());
    let mut rows = vec![cells([
        "PLACEMENT",
        "CLUSTER",
        "ON THE HUB",
        "ON THE CLUSTER",
        "WHAT THE CLUSTER HAS",
    ])];
    rows.extend(views.iter().map(|view| {
        vec![
            view.name(),
            view.cluster.clone(),
            index(view.hub_version),
            index(view.cluster_version),
            view.reason_text().to_owned(),
        ]
    }));
    let mut text = table(&rows);
    for (view, clusters) in group_by_differences(views) {
        let source = view.read_from.as_ref();
        let source = source.map(|it| format!(" (as read on {it}, which has the same version)"));
        text += &format!(
            "\nWhat the hub's version changes for {} on {}{}:\n",
            view.name(),
            clusters.join(", "),
            source.unwrap_or_default()
        );
        match (&view.differences, &view.error) {
            (Some(found), _) => text += &format_differences(found),
            (None, why) => {
                let why = why.as_deref().unwrap_or_default();
                text += &format!("  unknown: {}\n", line(why));
            }
        }
    }
    text + &format!(
        "\nNothing changes on these clusters until you decide. To deliver the hub's version:\n  {accept_hub}\n\
         To keep what the clusters have, and bring it back to the hub:\n  {accept_cluster}\n"
    )
}

/// Groups the clusters on which a placement would change in the same way.
fn group_by_differences(views: &[KeptVersionView]) -> Vec<(&KeptVersionView, Vec<&str>)> {
    let mut groups: Vec<(&KeptVersionView, Vec<&str>)> = Vec::new();
    for view in views {
        let is_alike = |(first, _): &&mut (&KeptVersionView, Vec<&str>)| {
            first.name() == view.name()
                && first.differences == view.differences
                && first.error == view.error
                && first.read_from == view.read_from
        };
        match groups.iter_mut().find(is_alike) {
            Some((_, clusters)) => clusters.push(&view.cluster),
            None => groups.push((view, vec![&view.cluster])),
        }
    }
    groups
}

fn format_differences(found: &Differences) -> String {
    let mut text = String::new();
    for changed in &found.changed {
        let mut paths = changed.paths[..changed.paths.len().min(MAX_PATHS)].join(", ");
        if changed.paths.len() > MAX_PATHS {
            paths += &format!(" and {} more", changed.paths.len() - MAX_PATHS);
        }
        text += &format!("  changed   {}: {}\n", changed.object, line(&paths));
    }
    for object in &found.created {
        text += &format!("  created   {object}\n");
    }
    for object in &found.released {
        text += &format!("  released  {object}: it stays, without an owner\n");
    }
    for object in &found.deleted {
        text += &format!("  deleted   {object}: by the cluster's agent, with any data in it\n");
    }
    if text.is_empty() {
        text += "  nothing changes\n";
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recover::compare::ObjectToChange;
    use crate::restore::kept::tests::kept;

    #[test]
    fn output_groups_clusters_with_the_same_differences() {
        let found = Differences {
            changed: vec![ObjectToChange {
                object: "ConfigMap web/c".into(),
                paths: (1..=7).map(|n| format!("/data/{n}")).collect(),
            }],
            created: vec!["ConfigMap web/old".into()],
            released: vec!["ConfigMap web/new".into()],
            deleted: vec!["ConfigMap web/gone".into()],
        };
        let views = [
            KeptVersionView::of(
                &kept("east", "d/u/5/h", "UnknownVersion"),
                Ok(found.clone()),
            ),
            KeptVersionView::of(&kept("far", "d/u/5/h", "UnknownVersion"), Ok(found)),
            KeptVersionView::of(
                &kept("north", "d", "OtherPlacement"),
                Ok(Differences::default()),
            ),
            KeptVersionView::of(
                &kept("west", "d/u/5/h", "UnknownVersion"),
                Err("no\nanswer".into()),
            ),
        ];
        let expected = "\
PLACEMENT   CLUSTER   ON THE HUB   ON THE CLUSTER   WHAT THE CLUSTER HAS
web         east      3            5                a version that the hub does not know
web         far       3            5                a version that the hub does not know
web         north     3            -                from an earlier placement with this name, or from another hub
web         west      3            5                a version that the hub does not know

What the hub's version changes for web on east, far:
  changed   ConfigMap web/c: /data/1, /data/2, /data/3, /data/4, /data/5 and 2 more
  created   ConfigMap web/old
  released  ConfigMap web/new: it stays, without an owner
  deleted   ConfigMap web/gone: by the cluster's agent, with any data in it

What the hub's version changes for web on north:
  nothing changes

What the hub's version changes for web on west:
  unknown: no answer

Nothing changes on these clusters until you decide. To deliver the hub's version:
  windlass recover --accept hub
To keep what the clusters have, and bring it back to the hub:
  windlass recover --accept cluster
";
        let [hub, cluster] = ["hub", "cluster"].map(|it| format!("windlass recover --accept {it}"));
        assert_eq!(format_kept_versions(&views, &hub, &cluster), expected);
        let json = serde_json::to_value(&views).unwrap();
        assert_eq!(
            json[0]["differences"]["changed"][0]["object"],
            "ConfigMap web/c"
        );
        assert_eq!(
            (&json[0]["hubVersion"], &json[0]["clusterVersion"]),
            (&3.into(), &5.into())
        );
        assert_eq!(json[3]["error"], "no\nanswer");
    }
}

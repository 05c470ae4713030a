//! The text of a [`FleetReport`].

use std::iter::once;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::decisions::Pause;
use windlass_api::member::MemberCluster;
use windlass_api::text;
use windlass_plan::cluster::is_cordoned;

use super::cluster::{ClusterHealth, ClusterSummary, DeliveryMode};
use super::copies::AppCopy;
use super::problems::UnhealthyApp;
use super::{FleetReport, FleetSubject, ReportContent};
use crate::groups::table_with_details;
use crate::left_data;
use crate::naming::AppNames;
use crate::table::{age, age_or_dash, cells, line, table};

/// How many clusters a note names.
const NAMED: usize = 5;

#[derive(Clone, Copy)]
pub struct TextStyle<'a> {
    pub wide: bool,
    pub now: Timestamp,
    /// The flags that suggested commands repeat.
    pub flags: &'a str,
}

impl FleetReport {
    /// The warnings come first, because they limit all that follows.
    #[must_use]
    pub fn text(&self, style: TextStyle<'_>) -> String {
        let (warnings, names) = (self.warnings.iter(), &self.app_names);
        let mut parts = vec![String::from_iter(
            warnings.map(|it| format!("warning: {}\n", line(it))),
        )];
        match &self.content {
            ReportContent::Cluster { cluster, apps } => {
                parts.extend([
                    cluster_text(cluster, style),
                    copies_table(apps, names, style),
                ]);
            }
            ReportContent::Lists { clusters, apps } => {
                parts.extend([
                    clusters_table(clusters, style),
                    apps_table(apps, names, style),
                ]);
            }
        }
        parts.extend(self.empty_message().map(|it| it + "\n"));
        parts.extend(self.data_retained.iter().map(|it| line(it) + "\n"));
        parts.retain(|it| !it.is_empty());
        parts.join("\n") + &left_data::section(&self.left_data, style.flags)
    }

    /// One line for each cluster and app, with its name. The lines have no ages, so they change only with the news.
    #[must_use]
    pub fn lines(&self) -> Vec<(String, String)> {
        let news = |name: String, parts: &[&str]| {
            let parts = parts.iter().filter(|it| !["", "-"].contains(it));
            (name, line(&Vec::from_iter(parts.copied()).join("; ")))
        };
        let of_cluster = |it: &ClusterSummary| {
            let name = format!("cluster/{}", it.cluster);
            news(name, &[state_word(it.state), &holds(it), &it.message])
        };
        let mut all: Vec<_> = match &self.content {
            ReportContent::Cluster { cluster, apps } => {
                let apps = apps.iter().map(|it| {
                    let [number, revision] = version_cells(it);
                    let version = it.version.map(|_| format!("version {number}"));
                    let state = it.state.badge().1;
                    let parts = [state, &version.unwrap_or_default(), &revision, &it.message];
                    news(it.app.word(&self.app_names), &parts)
                });
                once(of_cluster(cluster)).chain(apps).collect()
            }
            ReportContent::Lists { clusters, apps } => {
                let apps = apps
                    .iter()
                    .map(|it| news(it.app.word(&self.app_names), &[it.state.1, &it.message]));
                clusters.iter().map(of_cluster).chain(apps).collect()
            }
        };
        all.extend(self.left_data.iter().map(|it| {
            let name = format!("data that {} has left on {}", it.data.placement, it.cluster);
            news(name, &[&left_data::objects(&it.data).join(", ")])
        }));
        let retained = self.data_retained.join(" ");
        all.extend((!retained.is_empty()).then(|| news("left data".to_owned(), &[&retained])));
        all
    }

    /// What it means that nothing is listed. With a warning, it claims no more than the user can see.
    #[must_use]
    pub fn empty_message(&self) -> Option<String> {
        let is_empty = match &self.content {
            ReportContent::Cluster { apps, .. } => apps.is_empty(),
            ReportContent::Lists { clusters, apps } => clusters.is_empty() && apps.is_empty(),
        };
        let within = self.query.namespace.as_ref();
        let within = within.map_or_else(String::new, |it| format!(" in namespace {it}"));
        let claim = match (&self.query.subject, self.query.only_unhealthy) {
            (FleetSubject::Cluster(name), false) => format!("No app{within} is on {name}"),
            (FleetSubject::Cluster(name), true) => format!("No app{within} is unhealthy on {name}"),
            (FleetSubject::Clusters, false) => "No cluster has joined".to_owned(),
            (FleetSubject::Clusters, true) => "All clusters are healthy".to_owned(),
            (FleetSubject::Addons, _) => "All Addons are healthy".to_owned(),
            (FleetSubject::Addon(name), _) => format!("Addon {name} is healthy"),
            (FleetSubject::Placement(key), _) => format!("{key} is healthy"),
            (FleetSubject::Everything, _) if within.is_empty() => {
                "All apps and clusters are healthy".to_owned()
            }
            (FleetSubject::Everything, _) => format!("All apps{within} are healthy"),
        };
        is_empty.then(
            || match (self.warnings.is_empty(), self.query.only_unhealthy) {
                (true, _) => format!("{claim}."),
                (false, true) => "Nothing unhealthy was found, but see the warnings.".to_owned(),
                (false, false) => "Nothing was found, but see the warnings.".to_owned(),
            },
        )
    }
}

/// Names the clusters that are paused or cordoned, for the end of the list of apps. Empty if there are none.
#[must_use]
pub fn held_clusters_note(clusters: &[MemberCluster], flags: &str) -> String {
    let sentence = |word: &str, is_so: &dyn Fn(&MemberCluster) -> bool| {
        let names = Vec::from_iter(
            clusters
                .iter()
                .filter(|it| is_so(it))
                .map(ResourceExt::name_any),
        );
        let verb = text::agree(names.len(), "is", "are");
        (!names.is_empty()).then(|| format!("{} {verb} {word}. ", text::some_of(names, NAMED)))
    };
    let paused = sentence("paused", &|it| Pause::of(it).is_some());
    let all = String::from_iter(paused.into_iter().chain(sentence("cordoned", &is_cordoned)));
    match all.is_empty() {
        true => all,
        false => format!("\n{all}To see all clusters: windlass status clusters{flags}\n"),
    }
}

const fn state_word(state: ClusterHealth) -> &'static str {
    match state {
        ClusterHealth::Healthy => "Healthy",
        ClusterHealth::Unreachable => "Unreachable",
        ClusterHealth::Lost => "Declared lost",
        ClusterHealth::NoNodes => "No ready nodes",
        ClusterHealth::Joining => "Joining",
        ClusterHealth::Leaving => "Leaving",
        ClusterHealth::Unknown => "Unknown",
    }
}

/// What users have done to a cluster.
fn holds(cluster: &ClusterSummary) -> String {
    let others = [
        (cluster.cordoned, "cordoned"),
        (cluster.draining, "draining"),
        (cluster.leaving, "leaving the fleet"),
    ];
    let others = others.into_iter().filter(|it| it.0).map(|it| it.1);
    let paused = cluster.paused.iter().map(|it| it.text.as_str());
    Vec::from_iter(paused.chain(others)).join(", ")
}

fn labels(cluster: &ClusterSummary) -> String {
    let all = cluster.labels.iter();
    Vec::from_iter(all.map(|(key, value)| format!("{key}={value}"))).join(",")
}

fn or_dash(text: &str) -> &str {
    if text.is_empty() { "-" } else { text }
}

fn cluster_text(cluster: &ClusterSummary, style: TextStyle<'_>) -> String {
    let (name, flags) = (&cluster.cluster, style.flags);
    let mut text = format!("Cluster {name}: {}", state_word(cluster.state));
    if let Some(since) = &cluster.since {
        text += &format!(" since {:.0} ({})", since.0, age(since.0, style.now));
    }
    let mut details = vec![cluster.message.clone()];
    details.extend(cluster.paused.as_ref().map(|pause| {
        format!(
            "It is {}, so it gets no new versions. To end that: {}{flags}",
            pause.text, pause.command
        )
    }));
    details.extend(cluster.cordoned.then(|| {
        format!(
            "It is cordoned, so it gets no new apps. To end that: windlass uncordon {name}{flags}"
        )
    }));
    details.extend(cluster.draining.then(|| {
        format!("It is draining. To see what is left: windlass drain {name} --dry-run{flags}")
    }));
    details.extend(
        cluster
            .leaving
            .then(|| "It is leaving the fleet.".to_owned()),
    );
    if let Some(delivery) = cluster.delivery {
        details.push(format!("Delivery: {}", delivery_word(delivery)));
        details.push(format!("Labels:   {}", or_dash(&labels(cluster))));
    }
    if !cluster.taints.is_empty() {
        details.push(format!("Taints:   {}", cluster.taints.join(",")));
    }
    let details = details.iter().filter(|it| !it.is_empty());
    text + "\n" + &String::from_iter(details.map(|it| format!("  {}\n", line(it))))
}

const fn delivery_word(delivery: DeliveryMode) -> &'static str {
    match delivery {
        DeliveryMode::Push => "push",
        DeliveryMode::Agent => "agent",
    }
}

/// The number and the revision. While an earlier version still serves, both: `1 -> 2`.
fn version_cells(copy: &AppCopy) -> [String; 2] {
    let running = copy.running.iter().filter(|it| !it.started);
    let serving = running.flat_map(|it| &it.earlier).rfind(|it| it.started);
    let serving = serving.filter(|it| Some(it.version.index) != copy.version);
    let mut all = Vec::from_iter(serving.map(|it| (it.version.index, it.version.name.label())));
    all.extend(copy.version.map(|it| (it, copy.version_name.label())));
    let numbers = Vec::from_iter(all.iter().map(|it| it.0.to_string()));
    let names = Vec::from_iter(all.iter().map(|it| it.1.as_deref().unwrap_or("-")));
    let is_named = all.iter().any(|it| it.1.is_some());
    [
        or_dash(&numbers.join(" -> ")).to_owned(),
        if is_named {
            names.join(" -> ")
        } else {
            "-".to_owned()
        },
    ]
}

/// A table whose last but one column is only for wide output. Empty if it has no rows.
fn table_of<const N: usize>(
    heading: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
    style: TextStyle<'_>,
) -> String {
    let rows = rows.map(|row| Vec::from_iter(row.iter().map(|cell| line(cell))));
    let mut all = Vec::from_iter(once(cells(heading)).chain(rows));
    if !style.wide {
        for row in &mut all {
            row.remove(N - 2);
        }
    }
    match (all.len() > 1, style.wide) {
        (false, _) => String::new(),
        (true, true) => table(&all),
        (true, false) => table_with_details(all),
    }
}

fn copies_table(apps: &[AppCopy], names: &AppNames, style: TextStyle<'_>) -> String {
    let rows = apps.iter().map(|copy| {
        let [version, revision] = version_cells(copy);
        let images = copy.running.iter().flat_map(|it| &it.version.images);
        let images = Vec::from_iter(images.flatten().map(String::as_str)).join(",");
        let addons = copy
            .addons
            .iter()
            .map(|it| format!(", {}", names.of_addon(it)));
        [
            copy.app.word(names) + &String::from_iter(addons),
            version,
            revision,
            copy.state.badge().1.to_owned(),
            or_dash(&images).to_owned(),
            copy.message.clone(),
        ]
    });
    let heading = ["APP", "VERSION", "REVISION", "STATE", "IMAGES", "MESSAGE"];
    table_of(heading, rows, style)
}

fn clusters_table(clusters: &[ClusterSummary], style: TextStyle<'_>) -> String {
    let rows = clusters.iter().map(|cluster| {
        let mut notes = vec![holds(cluster), cluster.message.clone()];
        notes.retain(|it| !it.is_empty());
        [
            cluster.cluster.clone(),
            state_word(cluster.state).to_owned(),
            age_or_dash(cluster.since.as_ref(), style.now),
            cluster.delivery.map_or("-", delivery_word).to_owned(),
            or_dash(&labels(cluster)).to_owned(),
            notes.join("; "),
        ]
    });
    let heading = ["CLUSTER", "STATE", "FOR", "DELIVERY", "LABELS", "MESSAGE"];
    table_of(heading, rows, style)
}

fn apps_table(apps: &[UnhealthyApp], names: &AppNames, style: TextStyle<'_>) -> String {
    let rows = apps.iter().map(|it| {
        [
            it.app.word(names),
            it.state.1.to_owned(),
            or_dash(&it.clusters.join(",")).to_owned(),
            it.message.clone(),
        ]
    });
    table_of(["APP", "STATE", "CLUSTERS", "MESSAGE"], rows, style)
}

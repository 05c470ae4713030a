//! The URLs of the pages. A URL contains everything that its page shows, so users can share it.

use std::fmt;

use url::form_urlencoded::{self, Serializer};
use windlass_api::ObjectKey;
use windlass_api::names::is_object_name;
use windlass_objects::manifest::ManifestId;

/// The number of rows that a long table shows at first. The page loads more when the user scrolls.
const FIRST_ROWS: usize = 25;
const MAX_ROWS: usize = 10_000;

/// A page and its parameters.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PageRoute {
    pub page: DashboardPage,
    /// The namespace of the named object, or the filter of a list. Empty means cluster-scoped, or all namespaces.
    pub namespace: String,
    /// Shows only the rows whose name contains this text.
    pub search: String,
    /// Shows only the clusters that match this label selector.
    pub selector: String,
    /// The cluster label whose values are the grid's columns. Empty means stages.
    pub by: String,
    /// How many of the grid's columns to pass over.
    pub skip: usize,
    pub sort: Sort,
    pub rows: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum DashboardPage {
    Fleet,
    Grid,
    Cluster(String),
    Placements,
    Placement(String, Tab),
    /// Asks the user to confirm an action on a placement.
    Decide(String, PlacementAction),
    Runs,
    Run(String),
    /// Asks the user to confirm an action on a run.
    Confirm(String, RunControlAction),
    /// The preview form, prefilled with the manifest of the named placement, if any.
    Preview(Option<String>),
    Addons,
}

/// A page about one placement.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Tab {
    Clusters,
    Scheduling,
    Versions,
    Log,
    Events,
    Diff {
        from: u64,
        to: u64,
    },
    /// The objects on this cluster.
    Objects(String),
    /// One object on this cluster, in any API version.
    Object(String, ManifestId),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum RunControlAction {
    /// Approves the request with this name.
    Approve(String),
    Stop,
    Resume,
    Rollback,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum PlacementAction {
    Rollback,
    Pause,
    Resume,
}

impl PlacementAction {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Rollback => "rollback",
            Self::Pause => "pause",
            Self::Resume => "resume",
        }
    }

    pub(crate) const fn button(self) -> &'static str {
        match self {
            Self::Rollback => "Roll back",
            Self::Pause => "Pause",
            Self::Resume => "Resume",
        }
    }

    fn parse(step: &str) -> Option<Self> {
        let all = [Self::Rollback, Self::Pause, Self::Resume];
        all.into_iter().find(|it| it.as_str() == step)
    }
}

/// The order of the fleet's clusters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Sort {
    #[default]
    Health,
    Name,
    Version,
    Nodes,
    Cpu,
    Memory,
}

impl Sort {
    const ALL: [Self; 6] = [
        Self::Health,
        Self::Name,
        Self::Version,
        Self::Nodes,
        Self::Cpu,
        Self::Memory,
    ];

    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Health => "health",
            Self::Name => "name",
            Self::Version => "version",
            Self::Nodes => "nodes",
            Self::Cpu => "cpu",
            Self::Memory => "memory",
        }
    }
}

/// The fields of a query or a form.
pub(crate) struct UrlEncodedFields(Vec<(String, String)>);

impl UrlEncodedFields {
    pub(crate) fn parse(encoded: &[u8]) -> Self {
        /// The maximum number of fields. No form has more, and tiny fields take far more memory than their text.
        const MAX_FIELDS: usize = 32;
        Self(
            form_urlencoded::parse(encoded)
                .take(MAX_FIELDS)
                .map(|(key, value)| (key.into(), value.into()))
                .collect(),
        )
    }

    /// Returns a field's value, or an empty string if the field is missing.
    pub(crate) fn get(&self, name: &str) -> &str {
        let found = self.0.iter().find(|(key, _)| key == name);
        found.map_or("", |(_, value)| value)
    }
}

/// Whether a text is a valid name of a namespace.
pub fn is_namespace(name: &str) -> bool {
    name.len() < 64 && is_object_name(name) && !name.contains('.')
}

/// Accepts only valid object names, because names become part of API requests.
fn parse_object_name(text: &str) -> Option<String> {
    is_object_name(text).then(|| text.to_owned())
}

impl PageRoute {
    pub(crate) fn to(page: DashboardPage) -> Self {
        Self {
            page,
            namespace: String::new(),
            search: String::new(),
            selector: String::new(),
            by: String::new(),
            skip: 0,
            sort: Sort::default(),
            rows: FIRST_ROWS,
        }
    }

    pub(crate) fn with_namespace(mut self, namespace: &str) -> Self {
        namespace.clone_into(&mut self.namespace);
        self
    }

    pub(crate) fn placement(key: &ObjectKey, tab: Tab) -> Self {
        Self::to(DashboardPage::Placement(key.name.clone(), tab)).with_namespace(&key.namespace)
    }

    pub(crate) fn run(key: &ObjectKey) -> Self {
        Self::to(DashboardPage::Run(key.name.clone())).with_namespace(&key.namespace)
    }

    /// The key of an object that the page names.
    pub(crate) fn key(&self, name: &str) -> ObjectKey {
        ObjectKey::namespaced(&self.namespace, name)
    }

    /// The page of the run or placement that a confirmation is about.
    pub(crate) fn subject(&self) -> Option<Self> {
        match &self.page {
            DashboardPage::Confirm(run, _) => Some(Self::run(&self.key(run))),
            DashboardPage::Decide(name, _) => Some(Self::placement(&self.key(name), Tab::Clusters)),
            _ => None,
        }
    }

    /// The route of the same page with more rows. `None` at the row limit.
    pub(crate) fn with_more_rows(&self) -> Option<Self> {
        let rows = (self.rows * 2 + 100).min(MAX_ROWS);
        (rows > self.rows).then(|| Self {
            rows,
            ..self.clone()
        })
    }

    /// Parses a path with its query. Returns `None` if there is no such page.
    pub(crate) fn parse(url: &str) -> Option<Self> {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        let fields = UrlEncodedFields::parse(query.as_bytes());
        let steps: Vec<&str> = path.strip_prefix('/')?.split_terminator('/').collect();
        let namespace = fields.get("namespace").trim();
        let sort = Sort::ALL
            .into_iter()
            .find(|sort| sort.as_str() == fields.get("sort"));
        (namespace.is_empty() || is_namespace(namespace)).then_some(Self {
            page: DashboardPage::parse(&steps, &fields)?,
            namespace: namespace.to_owned(),
            search: fields.get("search").trim().to_lowercase(),
            selector: fields.get("selector").trim().to_owned(),
            by: fields.get("by").trim().to_owned(),
            skip: fields.get("skip").parse().unwrap_or_default(),
            sort: sort.unwrap_or_default(),
            rows: fields
                .get("rows")
                .parse()
                .unwrap_or(FIRST_ROWS)
                .clamp(1, MAX_ROWS),
        })
    }
}

impl DashboardPage {
    fn parse(steps: &[&str], fields: &UrlEncodedFields) -> Option<Self> {
        Some(match steps {
            [] => Self::Fleet,
            ["grid"] => Self::Grid,
            ["clusters", cluster] => Self::Cluster(parse_object_name(cluster)?),
            ["placements"] => Self::Placements,
            ["placements", placement, step] if PlacementAction::parse(step).is_some() => {
                Self::Decide(parse_object_name(placement)?, PlacementAction::parse(step)?)
            }
            ["placements", placement, rest @ ..] => {
                Self::Placement(parse_object_name(placement)?, Tab::parse(rest, fields)?)
            }
            ["runs"] => Self::Runs,
            ["runs", run] => Self::Run(parse_object_name(run)?),
            ["runs", run, "approve", request] => Self::Confirm(
                parse_object_name(run)?,
                RunControlAction::Approve(parse_object_name(request)?),
            ),
            ["runs", run, "stop"] => Self::Confirm(parse_object_name(run)?, RunControlAction::Stop),
            ["runs", run, "resume"] => {
                Self::Confirm(parse_object_name(run)?, RunControlAction::Resume)
            }
            ["runs", run, "rollback"] => {
                Self::Confirm(parse_object_name(run)?, RunControlAction::Rollback)
            }
            ["preview"] => Self::Preview(None),
            ["preview", placement] => Self::Preview(Some(parse_object_name(placement)?)),
            ["addons"] => Self::Addons,
            _ => return None,
        })
    }

    /// The URL without its query.
    pub(crate) fn path(&self) -> String {
        match self {
            Self::Fleet => "/".to_owned(),
            Self::Cluster(name) => format!("/clusters/{name}"),
            Self::Placements => "/placements".to_owned(),
            Self::Placement(name, tab) => format!("/placements/{name}{}", tab.path()),
            Self::Decide(name, action) => format!("/placements/{name}/{}", action.as_str()),
            Self::Grid => "/grid".to_owned(),
            Self::Runs => "/runs".to_owned(),
            Self::Run(name) => format!("/runs/{name}"),
            Self::Confirm(run, RunControlAction::Approve(request)) => {
                format!("/runs/{run}/approve/{request}")
            }
            Self::Confirm(run, RunControlAction::Stop) => format!("/runs/{run}/stop"),
            Self::Confirm(run, RunControlAction::Resume) => format!("/runs/{run}/resume"),
            Self::Confirm(run, RunControlAction::Rollback) => format!("/runs/{run}/rollback"),
            Self::Preview(None) => "/preview".to_owned(),
            Self::Preview(Some(name)) => format!("/preview/{name}"),
            Self::Addons => "/addons".to_owned(),
        }
    }
}

impl Tab {
    fn parse(steps: &[&str], fields: &UrlEncodedFields) -> Option<Self> {
        Some(match steps {
            [] => Self::Clusters,
            ["scheduling"] => Self::Scheduling,
            ["versions"] => Self::Versions,
            ["log"] => Self::Log,
            ["events"] => Self::Events,
            ["diff"] => Self::Diff {
                from: fields.get("from").parse().ok()?,
                to: fields.get("to").parse().ok()?,
            },
            ["clusters", cluster] => Self::Objects(parse_object_name(cluster)?),
            ["clusters", cluster, "object"] => {
                let namespace = Some(fields.get("in")).filter(|namespace| !namespace.is_empty());
                let id = ManifestId {
                    group: fields.get("group").to_owned(),
                    version: String::new(),
                    kind: fields.get("kind").to_owned(),
                    namespace: namespace.map(str::to_owned),
                    name: fields.get("name").to_owned(),
                };
                Self::Object(parse_object_name(cluster)?, id)
            }
            _ => return None,
        })
    }

    fn path(&self) -> String {
        match self {
            Self::Clusters => String::new(),
            Self::Scheduling => "/scheduling".to_owned(),
            Self::Versions => "/versions".to_owned(),
            Self::Log => "/log".to_owned(),
            Self::Events => "/events".to_owned(),
            Self::Diff { .. } => "/diff".to_owned(),
            Self::Objects(cluster) => format!("/clusters/{cluster}"),
            Self::Object(cluster, _) => format!("/clusters/{cluster}/object"),
        }
    }
}

impl fmt::Display for PageRoute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut query = Serializer::new(String::new());
        let mut add = |name: &str, value: &str| {
            if !value.is_empty() {
                query.append_pair(name, value);
            }
        };
        add("namespace", &self.namespace);
        match &self.page {
            DashboardPage::Placement(_, Tab::Diff { from, to }) => {
                add("from", &from.to_string());
                add("to", &to.to_string());
            }
            DashboardPage::Placement(_, Tab::Object(_, id)) => {
                add("group", &id.group);
                add("kind", &id.kind);
                add("in", id.namespace.as_deref().unwrap_or_default());
                add("name", &id.name);
            }
            _ => {}
        }
        add("search", &self.search);
        add("selector", &self.selector);
        add("by", &self.by);
        if self.skip > 0 {
            add("skip", &self.skip.to_string());
        }
        if self.sort != Sort::default() {
            add("sort", self.sort.as_str());
        }
        if self.rows != FIRST_ROWS {
            add("rows", &self.rows.to_string());
        }
        match query.finish().as_str() {
            "" => f.write_str(&self.page.path()),
            query => write!(f, "{}?{query}", self.page.path()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_page_url_round_trips() {
        for url in [
            "/",
            "/?search=eu&selector=env%3Dprod&sort=cpu&rows=180",
            "/grid?namespace=team&by=example.com%2Fregion&skip=6",
            "/placements/web/log",
            "/placements/web/rollback?namespace=team",
            "/placements/web/pause",
            "/placements/web/resume",
            "/clusters/east",
            "/placements?namespace=team",
            "/placements/web.v2",
            "/placements/web/scheduling",
            "/placements/web/versions?namespace=team",
            "/placements/web/events",
            "/placements/web/diff?from=0&to=3",
            "/placements/web/clusters/east",
            "/placements/web/clusters/east/object?group=rbac.authorization.k8s.io&kind=Role&in=web&name=%3Ca%3A%26b%3E",
            "/runs",
            "/runs/r1",
            "/runs/r1/approve/r1-before-prod",
            "/runs/r1/stop",
            "/runs/r1/resume",
            "/runs/r1/rollback?namespace=team",
            "/preview",
            "/preview/web",
            "/addons",
        ] {
            assert_eq!(
                PageRoute::parse(url)
                    .map(|route| route.to_string())
                    .as_deref(),
                Some(url)
            );
        }
    }

    #[test]
    fn irregular_urls_are_normalized_or_rejected() {
        for (url, expected) in [
            (
                "/placements/?namespace=&search=+Web",
                Some("/placements?search=web"),
            ),
            ("/?rows=99999999&sort=colour", Some("/?rows=10000")),
            ("/placements/..", None),
            ("/placements/a%2Fb", None),
            ("/placements?namespace=a/../b", None),
            ("/placements/web/diff?from=1", None),
            ("//example.com/", None),
            ("https://example.com/", None),
        ] {
            assert_eq!(
                PageRoute::parse(url)
                    .map(|route| route.to_string())
                    .as_deref(),
                expected,
                "{url}"
            );
        }
    }
}

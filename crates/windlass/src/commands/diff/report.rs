//! Collects the results of clusters, so that each difference and each problem is printed once.

use std::collections::BTreeMap;

use windlass_preview::comparison::Compared;
use windlass_views::groups::{SharedText, counted};
use windlass_views::table::line;

use super::text;

/// Distinct texts with their clusters, in the order in which they were found. A large fleet has too many diffs to keep
/// one for each cluster.
#[derive(Default)]
struct DistinctTexts {
    positions: BTreeMap<SharedText, usize>,
    all: Vec<(SharedText, Vec<String>)>,
}

impl DistinctTexts {
    fn add(&mut self, cluster: &str, text: &str) {
        let at = self.positions.entry(SharedText::of(text, cluster));
        let at = *at.or_insert_with_key(|text| {
            self.all.push((text.clone(), Vec::new()));
            self.all.len() - 1
        });
        self.all[at].1.push(cluster.to_owned());
    }
}

#[derive(Default)]
pub(crate) struct DiffReport {
    diffs: DistinctTexts,
    problems: DistinctTexts,
}

/// What the comparison of one cluster has found.
pub(crate) struct ClusterFindings {
    pub differs: bool,
    pub is_incomplete: bool,
}

impl DiffReport {
    pub(super) fn add(&mut self, compared: &Compared) -> ClusterFindings {
        let (cluster, diffs) = (&compared.cluster, text::object_diffs(compared));
        diffs.iter().for_each(|it| self.diffs.add(cluster, it));
        let objects = || compared.objects.iter();
        let warnings = objects()
            .filter_map(|of| Some(format!("warning: {}: {}", of.id, of.warning.as_ref()?)));
        let errors =
            objects().filter_map(|of| Some(format!("{}: {}", of.id, of.problem.as_ref()?)));
        let errors = Vec::from_iter(errors.chain(compared.error.clone()));
        let is_incomplete = !errors.is_empty();
        for problem in warnings.chain(errors) {
            self.problems.add(cluster, &line(&problem));
        }
        ClusterFindings {
            differs: !diffs.is_empty(),
            is_incomplete,
        }
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = String> {
        let all = self.problems.all.iter();
        all.map(|(text, clusters)| format!("{}: {}", counted(clusters), text.on(clusters)))
    }

    /// A unified diff. A comment precedes each part that several clusters have.
    pub(crate) fn diffs(&self) -> String {
        let part = |(text, clusters): &(SharedText, Vec<String>)| match clusters.len() {
            1 => text.on(clusters),
            _ => format!("# on {}\n{}", counted(clusters), text.on(clusters)),
        };
        self.diffs.all.iter().map(part).collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_member::preview::ObjectPreview;
    use windlass_objects::manifest::ManifestId;

    use super::*;

    fn compared(cluster: &str, value: &str, error: Option<&str>) -> Compared {
        let object = ObjectPreview {
            id: ManifestId {
                version: "v1".into(),
                kind: "ConfigMap".into(),
                name: "a".into(),
                ..ManifestId::default()
            },
            member: Some(json!({"metadata": {"labels": {}}, "data": {"k": value}})),
            hub: Some(json!({"metadata": {"labels": {}}, "data": {"k": "new"}})),
            ..ObjectPreview::default()
        };
        let mut compared = Compared::default();
        (compared.cluster, compared.objects) = (cluster.to_owned(), vec![object]);
        compared.error = error.map(str::to_owned);
        compared
    }

    #[test]
    fn only_equal_differences_and_problems_are_printed_once() {
        let mut report = DiffReport::default();
        for (cluster, value, error) in [
            ("east", "old", Some("east is slow")),
            ("north", "new", None),
            ("south", "other", None),
            ("west", "old", Some("west is slow")),
        ] {
            let found = report.add(&compared(cluster, value, error));
            assert_eq!(
                (found.differs, found.is_incomplete),
                (value != "new", error.is_some())
            );
        }
        let diffs = report.diffs();
        let marks = diffs.lines().filter(|it| it.starts_with(['#', '-']));
        assert_eq!(
            Vec::from_iter(marks),
            [
                "# on east, west",
                "--- live/<cluster>/v1.ConfigMap..a",
                "-  k: old",
                "--- live/south/v1.ConfigMap..a",
                "-  k: other",
            ]
        );
        assert_eq!(
            Vec::from_iter(report.problems()),
            ["east, west: <cluster> is slow"]
        );
    }
}

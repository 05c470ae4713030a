//! Finds the objects of a render that come from a folder `crds/` ([`windlass_objects::chart_crds`]).
//!
//! Helm's output names the source of each file in a comment. But many files in `crds/` have such comments of their own,
//! so the archive decides.

use std::collections::HashMap;

use serde_json::Value;
use windlass_api::registry::keys;
use windlass_objects::chart_crds::source::{complete_mark, folder_mark, subchart_mark};
use windlass_objects::fields::annotate;
use windlass_status::Digest;

use super::{Document, RenderedObjectKey, documents};
use crate::version::Loose;

/// The objects in the folders `crds/` of a chart and its subcharts.
#[derive(Default)]
pub(crate) struct CrdsFolder {
    /// The name and version of the chart.
    mark: String,
    /// The same for each of its own subcharts, by its folder. Users don't choose the versions of deeper ones.
    subcharts: HashMap<String, String>,
    /// Each with the folder of such a subchart, if it is in one.
    objects: HashMap<Digest, Option<String>>,
}

impl CrdsFolder {
    /// Takes note of one file of an archive. `depth` is the number of packed subcharts that it is in.
    pub(crate) fn read_file(&mut self, path: &str, content: &[u8], depth: usize) {
        let words = Vec::from_iter(path.split('/'));
        let (subchart, mut inner) = match (depth, words.as_slice()) {
            (0, [_, "charts", folder, rest @ ..]) | (1, [folder, rest @ ..]) => {
                (Some(*folder), rest)
            }
            (_, all) => (None, all.get(1..).unwrap_or_default()),
        };
        match (subchart, inner) {
            (Some(folder), ["Chart.yaml"]) => {
                self.subcharts
                    .extend(read_mark(content).map(|it| (folder.to_owned(), it)));
            }
            (None, ["Chart.yaml"]) if depth == 0 => {
                self.mark = read_mark(content).unwrap_or_default();
            }
            _ => {}
        }
        while let ["charts", _, rest @ ..] = inner {
            inner = rest;
        }
        if let ["crds", _, ..] = inner {
            // The render reports a broken file, unless Helm ignores it.
            let found = documents(windlass_files::text(content).as_bytes()).unwrap_or_default();
            let entry = |it: &Document| (it.digest(), subchart.map(str::to_owned));
            self.objects.extend(found.iter().map(entry));
        }
    }

    /// Marks the documents of a render that are from such a folder.
    pub(crate) fn mark(&self, documents: &mut [Document]) {
        if self.objects.is_empty() {
            return;
        }
        for document in documents {
            let Some(folder) = self.objects.get(&document.digest()) else {
                continue;
            };
            let mark = match folder.as_ref().and_then(|it| self.subcharts.get(it)) {
                Some(subchart) => &subchart_mark(&self.mark, subchart),
                None => &self.mark,
            };
            annotate(&mut document.object, keys::ADDON_CRD_SOURCE, mark);
        }
    }
}

/// Completes the marks of a render from the last one, which had this version of the same chart.
pub(crate) fn complete_marks(objects: &mut [Value], last: &[Value], last_version: Option<&str>) {
    let (last, version) = (
        RenderedObjectKey::index_objects(last),
        last_version.and_then(Loose::parse),
    );
    for object in objects {
        let earlier = last.get(&RenderedObjectKey::of(object)).copied();
        complete_mark(object, earlier, version.as_ref().map(|it| &it.parsed));
    }
}

impl Document {
    /// Identifies an object by its content. A text at the end of a file has one more line break in Helm's output.
    fn digest(&self) -> Digest {
        Digest::of_bytes(self.object.to_string().replace("\\n", "").as_bytes())
    }
}

fn read_mark(chart_file: &[u8]) -> Option<String> {
    let chart = windlass_files::values(&windlass_files::text(chart_file))
        .ok()?
        .pop()?;
    let [name, version] = ["name", "version"].map(|field| match &chart[field] {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    });
    Some(folder_mark(&name, &Loose::parse(&version)?.parsed))
}

#[cfg(test)]
mod tests {
    use windlass_objects::fields::annotation;

    use super::*;

    const CRD: &str = "# Source: w/templates/crd.yaml\nkind: CustomResourceDefinition\nmetadata: {name: a}\nx: |\n  y";

    fn mark_of(path: &str, depth: usize, output: &str) -> Option<String> {
        let mut folder = CrdsFolder::default();
        folder.read_file(path, CRD.as_bytes(), depth);
        folder.read_file("w/Chart.yaml", b"name: w\nversion: v1.2\n", 0);
        folder.read_file("w/charts/s/Chart.yaml", b"name: s\nversion: 7.0.0\n", 0);
        folder.read_file("p/Chart.yaml", b"name: p\nversion: 8.0.0\n", 1);
        let mut rendered = documents(format!("---\n{output}\n").as_bytes()).unwrap();
        folder.mark(&mut rendered);
        annotation(&rendered[0].object, keys::ADDON_CRD_SOURCE).map(str::to_owned)
    }

    #[test]
    fn objects_in_a_crds_folder_get_the_versions_of_the_chart_and_its_own_subchart() {
        for (path, depth, expected) in [
            ("w/crds/a.yaml", 0, Some("w 1.2.0")),
            ("w/crds/more/a.yaml", 0, Some("w 1.2.0")),
            ("w/charts/s/crds/a.yaml", 0, Some("w 1.2.0 with s 7.0.0")),
            (
                "w/charts/s/charts/t/crds/a.yaml",
                0,
                Some("w 1.2.0 with s 7.0.0"),
            ),
            ("p/crds/a.yaml", 1, Some("w 1.2.0 with p 8.0.0")),
            ("q/crds/a.yaml", 2, Some("w 1.2.0")),
            ("w/templates/crds/a.yaml", 0, None),
            ("w/files/crds/a.yaml", 0, None),
            ("w/charts/crds/templates/a.yaml", 0, None),
            ("crds/templates/a.yaml", 0, None),
        ] {
            assert_eq!(mark_of(path, depth, CRD).as_deref(), expected, "{path}");
        }
    }

    #[test]
    fn template_with_another_form_of_the_object_is_not_marked() {
        assert_eq!(mark_of("w/crds/a.yaml", 0, &CRD.replace('y', "z")), None);
    }
}

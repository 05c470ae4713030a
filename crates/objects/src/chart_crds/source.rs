//! The annotation that says where in a chart an object is from.
//!
//! | value | the object is from |
//! |---|---|
//! | `widget 2.0.0` | `crds/`, in this version of this chart |
//! | `widget 2.0.0 with part 3.0.0` | `crds/` of this subchart of that chart, or of one below it |
//! | `widget 2.0.0 after 1.0.0` | `crds/`, as above. Version 1.0.0 was the last to have the object without a version |
//! | `templates` | a template. Only CRDs get this value |
//! | none, on the CRD of an Addon | either folder |

use std::cmp::Ordering;

use semver::Version;
use serde_json::Value;
use windlass_api::registry::keys::ADDON_CRD_SOURCE;
use windlass_migrate::addon::is_crd_without_source;

use crate::fields::{annotate, annotation};
use crate::manifest::Manifest;

const TEMPLATES: &str = "templates";

struct MarkedChart<'a> {
    name: &'a str,
    version: Version,
}

impl<'a> MarkedChart<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (name, version) = text.rsplit_once(' ')?;
        let version = Version::parse(version).ok()?;
        Some(Self { name, version })
    }

    fn compare(&self, other: &Self) -> Option<Ordering> {
        (self.name == other.name).then(|| self.version.cmp(&other.version))
    }
}

/// The annotation of an object from `crds/`.
struct FolderMark<'a> {
    /// The annotation without `after`.
    text: &'a str,
    chart: MarkedChart<'a>,
    subchart: Option<MarkedChart<'a>>,
    after: Option<Version>,
}

impl<'a> FolderMark<'a> {
    fn of(object: &'a Value) -> Option<Self> {
        let text = annotation(object, ADDON_CRD_SOURCE)?;
        let (text, after) = text.split_once(" after ").unwrap_or((text, ""));
        let (chart, subchart) = text.split_once(" with ").unwrap_or((text, ""));
        Some(Self {
            text,
            chart: MarkedChart::parse(chart)?,
            subchart: MarkedChart::parse(subchart),
            after: Version::parse(after).ok(),
        })
    }

    /// A later chart may go back to an earlier subchart. But many subcharts that only hold CRDs keep their version.
    fn compare(&self, other: &Self) -> Option<Ordering> {
        let charts = self.chart.compare(&other.chart)?;
        let subcharts = self.subchart.as_ref().zip(other.subchart.as_ref());
        let subcharts = subcharts.and_then(|(own, other)| own.compare(other));
        Some(subcharts.map_or(charts, |it| it.then(charts)))
    }
}

/// The annotation's value for the objects in `crds/`.
#[must_use]
pub fn folder_mark(chart: &str, version: &Version) -> String {
    format!("{chart} {version}")
}

/// The annotation's value for those of a subchart, from the [`folder_mark`] of each chart.
#[must_use]
pub fn subchart_mark(chart: &str, subchart: &str) -> String {
    format!("{chart} with {subchart}")
}

/// Completes the annotation of a rendered object. `last` is its form in the last render, which had `last_version`.
pub fn complete_mark(object: &mut Value, last: Option<&Value>, last_version: Option<&Version>) {
    let Some(mark) = FolderMark::of(object) else {
        if object["kind"] == "CustomResourceDefinition" {
            annotate(object, ADDON_CRD_SOURCE, TEMPLATES);
        }
        return;
    };
    let after = last.and_then(|last| match FolderMark::of(last) {
        Some(earlier) => earlier
            .after
            .filter(|_| earlier.chart.name == mark.chart.name),
        None => last_version.cloned(),
    });
    if let Some(after) = after {
        let text = format!("{} after {after}", mark.text);
        annotate(object, ADDON_CRD_SOURCE, &text);
    }
}

/// Whether an object is from `crds/`.
#[must_use]
pub fn is_minimum(object: &Value) -> bool {
    FolderMark::of(object).is_some()
}

/// Whether a manifest is from `crds/`, or is an Addon's CRD that doesn't say where it is from.
#[must_use]
pub fn may_be_minimum(manifest: &Manifest) -> bool {
    is_minimum(&manifest.object) || is_unmarked_crd_of_addon(manifest)
}

/// Whether a manifest is an Addon's CRD that doesn't say where it is from.
#[must_use]
pub fn is_unmarked_crd_of_addon(manifest: &Manifest) -> bool {
    let envelope = manifest.envelope.as_ref().filter(|_| manifest.vouched);
    envelope.is_some_and(|it| is_crd_without_source(&manifest.object, &it.name))
}

/// Compares the chart versions of two forms of an object. Those of different charts have no order.
pub(super) fn compare_versions(first: &Value, second: &Value) -> Option<Ordering> {
    match (FolderMark::of(first), FolderMark::of(second)) {
        (Some(first), Some(second)) => first.compare(&second),
        (Some(first), None) => Some(first.chart.version.cmp(&first.after?)),
        (None, Some(second)) => Some(second.after?.cmp(&second.chart.version)),
        (None, None) => None,
    }
}

//! Prepares an archive so that Helm can check `values.schema.json` without fetching anything.
//!
//! Helm gets a new archive that has only the files that were read here. So a trick in the format of the original can't
//! hide a schema.

mod schema;

use std::collections::BTreeSet;
use std::io::{self, Read};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::Value;
use windlass_api::addon::render::{RenderOptions, SchemaPolicy};
use windlass_api::text;
use windlass_cluster::clock;

use crate::manifests::crds_folder::CrdsFolder;
use crate::render::{RenderError, RenderFault};

/// Helm's own limit for an unpacked chart, in bytes.
const LARGEST: u64 = 100 << 20;
/// The most levels of packed subcharts.
const DEEPEST: usize = 8;

#[derive(Default)]
pub(super) struct PreparedChart {
    /// The archive for runs that check the values; none if there is nothing to check.
    pub checked: Option<Vec<u8>>,
    /// What is not checked, for the status.
    pub unchecked: Option<String>,
    /// A template generates or looks up values depending on whether Helm installs. For the hub, it always does.
    pub generates_on_install: bool,
    pub crds_folder: CrdsFolder,
    /// Why the hub has not read all files, so that [`Self::crds_folder`] may lack some.
    pub unread: Option<String>,
}

#[derive(Default)]
struct ArchiveScan {
    bytes: u64,
    has_schema: bool,
    generates_on_install: bool,
    ignored: BTreeSet<String>,
    crds_folder: CrdsFolder,
}

impl PreparedChart {
    pub(super) async fn prepare(
        archive: &[u8],
        options: &RenderOptions,
    ) -> Result<Self, RenderError> {
        let (archive, policy) = (archive.to_vec(), options.values_schema.unwrap_or_default());
        let chart = clock::spawn_blocking("read a chart", move || Self::of(&archive, policy)).await;
        chart.map_err(|_| RenderError::new(RenderFault::HelmFailed, "reading the chart failed"))
    }

    fn of(archive: &[u8], policy: SchemaPolicy) -> Self {
        let mut scan = ArchiveScan::default();
        let copy = scan.rewrite_archive(archive, 0);
        let unread = copy.as_ref().err().map(ToString::to_string);
        let (checked, unchecked) = match copy {
            _ if policy == SchemaPolicy::Skip => (None, None),
            // Helm reports it if the archive is broken.
            Err(error) => (
                None,
                Some(format!(
                    "all of it, because the hub can't read the archive: {error}"
                )),
            ),
            Ok(copy) => (
                scan.has_schema.then_some(copy),
                (!scan.ignored.is_empty()).then(|| text::some_of(&scan.ignored, 3)),
            ),
        };
        Self {
            checked,
            unchecked: unchecked.map(|it| text::shortened(&it, 500)),
            generates_on_install: scan.generates_on_install,
            crds_folder: scan.crds_folder,
            unread,
        }
    }
}

impl ArchiveScan {
    fn rewrite_archive(&mut self, archive: &[u8], depth: usize) -> io::Result<Vec<u8>> {
        let mut copy = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        let mut original = tar::Archive::new(GzDecoder::new(archive).take(2 * LARGEST));
        for entry in original.entries()? {
            let mut entry = entry?;
            if !entry.header().entry_type().is_file() {
                continue;
            }
            let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            self.bytes = self.bytes.saturating_add(entry.size());
            // Helm cleans paths, so an odd one could be another name for a schema.
            let is_odd = path.contains('\\')
                || path
                    .split('/')
                    .skip(1)
                    .any(|it| ["", ".", ".."].contains(&it));
            if self.bytes > LARGEST || depth > DEEPEST || is_odd {
                return Err(io::Error::other(
                    "it is too large or too deep, or has an unusual path",
                ));
            }
            let mut content = Vec::new();
            entry.read_to_end(&mut content)?;
            let content = self.process_file(&path, content, depth)?;
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o644);
            copy.append_data(&mut header, &path, content.as_slice())?;
        }
        copy.into_inner()?.finish()
    }

    fn process_file(&mut self, path: &str, content: Vec<u8>, depth: usize) -> io::Result<Vec<u8>> {
        let words = Vec::from_iter(path.split('/'));
        match words.as_slice() {
            [.., "charts", name] if name.rsplit('.').next() == Some("tgz") => {
                self.rewrite_archive(&content, depth + 1)
            }
            [.., "values.schema.json"] => {
                self.has_schema = true;
                let text = windlass_files::text(&content);
                let Ok(mut schema) = serde_json::from_str::<Value>(&text) else {
                    self.ignored.insert(format!("{path}, which is not JSON"));
                    return Ok(b"{}".to_vec());
                };
                self.ignored.extend(
                    schema::remove_external_refs(&mut schema)
                        .iter()
                        .map(|it| format!("the reference {it}")),
                );
                Ok(schema.to_string().into_bytes())
            }
            _ => {
                self.crds_folder.read_file(path, &content, depth);
                let template = words
                    .contains(&"templates")
                    .then(|| String::from_utf8_lossy(&content));
                let mentions = |any: &[&str]| {
                    template
                        .as_ref()
                        .is_some_and(|text| any.iter().any(|it| text.contains(it)))
                };
                self.generates_on_install |= mentions(&["Release.IsInstall", "Release.IsUpgrade"])
                    && mentions(&["lookup ", "randA", "genCA"]);
                Ok(content)
            }
        }
    }
}

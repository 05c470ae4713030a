//! The name that `place` gives a version (docs/reference/versions.md).

mod git;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::PathBuf;

use kube::ResourceExt;
use serde::Deserialize;
use serde_json::Value;
use url::Url;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_api::text;
use windlass_api::version::{
    LONGEST_AUTHOR, LONGEST_LINK, LONGEST_MESSAGE, LONGEST_REVISION, SIGNATURE_KEYS, Signature,
    VersionName, is_link,
};
use windlass_objects::fields::{annotate, unannotate};
use windlass_plan::planner::resource_snapshots::naming::place_stamp;

#[derive(clap::Args, Clone, Default)]
pub(crate) struct NameFlags {
    /// The commit or tag of the files. Default, except with --print: their last commit in Git, with its author, message
    /// and link.
    #[arg(long, value_parser = |it: &str| parse_line(it, LONGEST_REVISION))]
    revision: Option<String>,
    /// Who wrote the change.
    #[arg(long, value_parser = |it: &str| Ok::<_, String>(first_line(it, LONGEST_AUTHOR)))]
    author: Option<String>,
    /// What the change is for. Only the first line counts.
    #[arg(long, value_parser = |it: &str| Ok::<_, String>(first_line(it, LONGEST_MESSAGE)))]
    message: Option<String>,
    /// The HTTP or HTTPS address of the change.
    #[arg(long, value_name = "URL", value_parser = parse_link)]
    link: Option<String>,
}

fn parse_line(text: &str, longest: usize) -> Result<String, String> {
    let text = text.trim();
    if text.contains(|it: char| it.is_control() && it != '\t') {
        return Err("it must be one line, without control characters".to_owned());
    }
    match text.len() {
        bytes if bytes > longest => Err(format!("it has {bytes} bytes; the limit is {longest}")),
        _ => Ok(text.replace('\t', " ")),
    }
}

/// Pipelines pass what a commit has, and a long subject must not stop them.
fn first_line(text: &str, longest: usize) -> String {
    let first = text.trim().lines().next().unwrap_or_default();
    let mut first = first.replace(char::is_control, " ");
    text::fit(&mut first, longest);
    first
}

fn parse_link(text: &str) -> Result<String, String> {
    let text = parse_line(text, LONGEST_LINK)?;
    match Url::parse(&text) {
        Ok(url) if !url.username().is_empty() || url.password().is_some() => Err(
            "remove the user and the password; everybody who reads the status sees it".to_owned(),
        ),
        url if text.is_empty() || url.is_ok() && is_link(&text) => Ok(text),
        _ => Err(
            "it must begin with https:// or http://, and have only ASCII characters and no spaces"
                .to_owned(),
        ),
    }
}

/// All that can name a version, except for the placement's manifest.
#[derive(Default)]
pub(crate) struct NameSources {
    flags: NameFlags,
    /// Only a run that writes to the hub has this.
    run: Option<PlaceRun>,
}

struct PlaceRun {
    commit: VersionName,
    /// Empty if the API server doesn't tell it.
    user: String,
}

impl NameSources {
    pub(crate) const fn of(flags: NameFlags) -> Self {
        Self { flags, run: None }
    }

    /// Adds what Git knows about the files, and who places them. Returns a warning.
    pub(crate) fn add_run(&mut self, paths: &[PathBuf], user: String) -> Option<String> {
        let commit = match self.flags.revision {
            Some(_) => Ok(VersionName::default()),
            None => git::name_of_files(paths),
        };
        let warning = commit.as_ref().err().cloned();
        let commit = commit.unwrap_or_default();
        self.run = Some(PlaceRun { commit, user });
        warning
    }

    /// Writes the flags into the manifest. The placement gets its whole name, and keeps nothing of an earlier one.
    pub(super) fn apply(&self, manifest: &mut Value, placement: &mut Placement) {
        let flags = &self.flags;
        if flags.revision.is_some() {
            // The rest would describe another commit.
            for key in SIGNATURE_KEYS {
                unannotate(manifest, key);
            }
        }
        for (key, value) in [
            (keys::REVISION, &flags.revision),
            (keys::AUTHOR, &flags.author),
            (keys::MESSAGE, &flags.message),
            (keys::LINK, &flags.link),
        ] {
            if let Some(value) = value.as_ref().filter(|it| !it.is_empty()) {
                annotate(manifest, key, value);
            }
        }
        let Some(run) = &self.run else { return };
        let given = BTreeMap::deserialize(&manifest["metadata"]["annotations"]);
        let given = Signature::from_annotations(&given.unwrap_or_default()).name;
        let commit = Some(&run.commit).filter(|_| given.revision.is_none());
        let all = placement.annotations_mut();
        all.retain(|key, _| !SIGNATURE_KEYS.contains(&key.as_str()));
        let user = Some((keys::PLACED_BY, &*run.user)).filter(|_| !run.user.is_empty());
        let pairs = commit.into_iter().chain([&given]);
        let pairs = pairs.flat_map(VersionName::annotations).chain(user);
        all.extend(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let stamp = place_stamp(placement);
        let all = placement.annotations_mut();
        all.insert(keys::PLACED_CONTENT.to_owned(), stamp);
    }
}

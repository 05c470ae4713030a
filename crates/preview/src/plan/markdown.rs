//! A plan as a comment on a pull request. Everything that a user has written is in code, so it can't add links, images,
//! mentions or HTML. The summary and the deletions come first, and the diffs fill what is left of a size limit.

use std::fmt::Write as _;

use windlass_api::text;
use windlass_plan::identifier::id_of;
use windlass_views::table::line;

use super::changes::ClusterChangeGroup;
use super::names::names;
use super::{View, deletions, ending, left_out, text as plain};
use crate::forecast::Version;
use crate::forecast::deletions::Deletion;

/// GitHub accepts comments of 65,536 characters.
pub(super) const LARGEST: usize = 60_000;
/// Entries of a list, and lines of a diff.
const SHOWN: usize = 40;

/// A text as a code span.
fn code_span(text: &str) -> String {
    let text = text::shortened(&line(text), 1000);
    let ticks = "`".repeat(longest_backtick_run(&text) + 1);
    match text.contains('`') || text.is_empty() {
        true => format!("{ticks} {text} {ticks}"),
        false => format!("`{text}`"),
    }
}

/// Lines as a code block.
fn code_block(language: &str, text: &str) -> String {
    let fence = "`".repeat(longest_backtick_run(text).max(2) + 1);
    format!(
        "{fence}{language}\n{}\n{fence}\n\n",
        text.trim_matches('\n')
    )
}

fn longest_backtick_run(text: &str) -> usize {
    text.split(|c| c != '`').map(str::len).max().unwrap_or(0)
}

fn format_list(title: &str, entries: impl ExactSizeIterator<Item = String>) -> String {
    let count = entries.len();
    let mut out: String = entries
        .take(SHOWN)
        .flat_map(|it| ["- ".to_owned(), it, "\n".to_owned()])
        .collect();
    if count > SHOWN {
        let _ = writeln!(out, "- and {} more", count - SHOWN);
    }
    match count {
        0 => out,
        _ => format!("**{title}**\n\n{out}\n"),
    }
}

pub(super) fn format_warnings(all: &[String]) -> String {
    format_list("Warnings", all.iter().map(|it| code_span(it)))
}

fn format_deletion(one: &Deletion) -> String {
    let data = if one.effect.holds_data {
        ", which **holds data**,"
    } else {
        ""
    };
    let (object, clusters) = (
        code_span(&id_of(&one.id).to_string()),
        code_span(&names(&one.clusters)),
    );
    format!(
        "{} {object}{data} on {clusters}: {}",
        one.effect.action.as_str(),
        code_span(&one.effect.message)
    )
}

impl View {
    /// The plan in about `room` bytes at most.
    pub(super) fn markdown(&self, room: usize) -> String {
        let preview = &self.preview;
        let name = preview.namespace.iter().chain([&preview.name]).cloned();
        let mut parts = vec![
            format!(
                "### {} {}\n\n{}\n\n",
                preview.kind,
                code_span(&Vec::from_iter(name).join("/")),
                self.headline()
            ),
            format_list("Deletions", self.deletions.iter().map(format_deletion)),
            format_warnings(&self.problems()),
        ];
        if !self.deletions.is_empty() {
            parts[1] += &format!("{}\n\n", deletions::summary(&self.deletions));
        }
        let forecast = self.rollout_forecast_text() + &left_out::text(&self.left_out, false);
        parts.extend(
            (!forecast.trim().is_empty())
                .then(|| format!("**Rollout**\n\n{}", code_block("text", &forecast))),
        );
        parts.extend(self.changes.iter().flat_map(format_change_group));
        let mut out = String::new();
        for part in parts {
            if out.len() + part.len() > room {
                return out + "The rest does not fit into a comment.\n\n";
            }
            out += &part;
        }
        out
    }

    fn headline(&self) -> String {
        if self.preview.deleting.is_some() {
            return "The placement would be deleted.".to_owned();
        }
        if !self.is_decided() {
            return "**No decision is possible.**".to_owned();
        }
        let clusters: usize = self.changes.iter().map(|it| it.clusters.len()).sum();
        let variants = self.preview.decided.iter().flat_map(|it| &it.variants);
        let failing: usize = variants
            .filter(|it| it.fault.is_some())
            .map(|it| it.clusters.len())
            .sum();
        let mut text = match clusters {
            0 if !self.deletions.is_empty() => "Objects would be removed.".to_owned(),
            0 if self.version().is_some_and(|it| it.new) => {
                "The placement would get a new version.".to_owned()
            }
            0 => "No object would change.".to_owned(),
            _ => format!(
                "Objects would change on {}.",
                text::count(clusters, "cluster")
            ),
        };
        if failing > 0 {
            let _ = write!(
                text,
                " **{} can't get this version.**",
                text::count(failing, "cluster")
            );
        }
        text
    }

    pub(super) fn version(&self) -> Option<&Version> {
        let decided = self.preview.decided.as_ref().map(|it| &it.snapshot);
        decided.or(self.outline.as_ref().map(|it| &it.snapshot))
    }

    fn problems(&self) -> Vec<String> {
        let scheduled = self.preview.scheduled.iter();
        let notable =
            scheduled.filter(|it| it.status != "True" || self.preview.has_scheduling_notes);
        let mut all = Vec::from_iter(notable.map(|it| it.message.clone()));
        all.extend(self.warnings.iter().cloned());
        all.extend(self.outline.iter().flat_map(|it| it.problems.clone()));
        if let Some(decided) = &self.preview.decided {
            all.extend(decided.idle_overrides.iter().cloned());
            let faults = decided
                .variants
                .iter()
                .filter_map(|it| Some((it, it.fault.as_ref()?)));
            all.extend(
                faults.map(|(it, fault)| format!("on {}: {}", names(&it.clusters), fault.error)),
            );
        }
        all
    }

    /// The order of the clusters, and what holds them back, as the text of a plan has it.
    fn rollout_forecast_text(&self) -> String {
        let gates = self.gates.as_ref();
        let mut out = String::new();
        out.extend(self.preview.deleting.as_ref().map(ending::of));
        out.extend(
            self.preview
                .decided
                .as_ref()
                .map(|it| plain::format_rollout(&it.rollout, gates)),
        );
        out += &super::moves::text(&self.moves, false);
        out.extend(gates.map(|it| it.text(false)));
        out + &plain::format_hooks(&self.hooks) + &self.switch_text()
    }
}

fn format_change_group(group: &ClusterChangeGroup) -> Vec<String> {
    let title = format!("On {}", code_span(&names(&group.clusters)));
    if group.is_new {
        return vec![format!("**{title}**\n\n- {}\n\n", group.first_objects())];
    }
    let entries = group
        .objects
        .iter()
        .map(|it| format!("{} {}", it.action, code_span(&it.name())));
    let diffs = group
        .objects
        .iter()
        .map(|it| (it.name(), it.diff(SHOWN)))
        .filter(|it| !it.1.is_empty());
    let diffs = diffs.map(|(name, diff)| code_block("diff", &format!("# {name}\n{diff}")));
    std::iter::once(format_list(&title, entries))
        .chain(diffs)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_can_not_leave_its_code_span() {
        for (text, expected) in [
            ("@all <img src=x>", "`@all <img src=x>`"),
            ("a`b", "`` a`b ``"),
            ("`` [x](y) `", "``` `` [x](y) ` ```"),
            ("", "`  `"),
        ] {
            assert_eq!(code_span(text), expected);
        }
        assert!(!code_span("a\n\n# b").contains('\n'));
    }

    #[test]
    fn text_can_not_close_its_block() {
        assert_eq!(
            code_block("diff", " ````\n+@all"),
            "`````diff\n ````\n+@all\n`````\n\n"
        );
    }
}

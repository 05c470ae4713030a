//! Prints plans, for `plan` and `place --dry-run`.

use std::collections::BTreeMap;

use prometheus::Registry;
use serde::Serialize;
use windlass_frontend::{Failure, stdio};
use windlass_preview::plan::View;
use windlass_preview::plan::review::pull_request_comment;
use windlass_preview::plan::text::warning_lines;
use windlass_views::groups::WIDE_HINT;
use windlass_views::naming::fleet_name;
use windlass_views::table::line;

use crate::exit::{ExitError, STALLED};
use crate::terminal::output::Output;

/// Output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// Human-readable text.
    Table,
    /// Human-readable text with more details.
    Wide,
    /// JSON.
    Json,
    /// The same data as YAML.
    Yaml,
    /// Only the names, in the form that kubectl accepts.
    Name,
    /// A comment for a pull request, without the values of Secrets.
    Markdown,
}

impl Format {
    /// Whether the output is read apart from standard error.
    pub(crate) const fn is_document(self) -> bool {
        matches!(self, Self::Json | Self::Yaml | Self::Markdown)
    }

    /// The format that other commands have, too; none for Markdown.
    pub(crate) const fn to_common_output(self) -> Option<Output> {
        Some(match self {
            Self::Table => Output::Table,
            Self::Wide => Output::Wide,
            Self::Json => Output::Json,
            Self::Yaml => Output::Yaml,
            Self::Name => Output::Name,
            Self::Markdown => return None,
        })
    }
}

/// What to show of plans.
#[derive(Clone, Copy)]
pub(crate) struct PlanPrintOptions {
    pub format: Format,
    /// All details, as with the format `wide`.
    pub all: bool,
    pub manifests: bool,
    /// The plan is about a deletion that has not begun.
    pub deletes: bool,
}

/// The complete output. Most plans are about one placement, so the first is at the top.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct PlansReport<'a> {
    #[serde(flatten)]
    first: Option<&'a View>,
    #[serde(skip_serializing_if = "<[View]>::is_empty")]
    other_placements: &'a [View],
    /// The warnings about the files, if there is no plan.
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    warnings: &'a [String],
    /// Requests that were sent to the hub, by verb.
    requests: BTreeMap<String, u64>,
}

impl PlanPrintOptions {
    /// Prints the plans, and the warnings about their files. Fails if one has no decision, or a version that can't run.
    pub(crate) fn print(
        self,
        mut plans: Vec<View>,
        mut warnings: Vec<String>,
        registry: &Registry,
    ) -> Result<(), Failure> {
        for warning in warnings.iter().filter(|_| self.format == Format::Name) {
            stdio::print_line_to_stderr(&format!("warning: {}", line(warning)));
        }
        let summary = self.summary(&plans, &warnings)?;
        if let Some(first) = plans.first_mut() {
            first.warnings.splice(..0, std::mem::take(&mut warnings));
        }
        for plan in plans.iter_mut().filter(|_| !self.manifests) {
            plan.leave_out_manifests();
        }
        let nothing = match (plans.is_empty(), warnings.is_empty()) {
            (false, _) => "",
            (true, true) => "No placement would change.\n",
            (true, false) => "The rest of the files would change no placement.\n",
        };
        match self.format.to_common_output() {
            None => stdio::print(&(pull_request_comment(&plans, &warnings) + nothing))?,
            Some(output) => {
                let text = match self.all || output.is_wide() {
                    true => self.whole_text(&plans, &warnings)?,
                    false => summary,
                };
                let text = text + nothing;
                let report = PlansReport {
                    first: plans.first(),
                    other_placements: plans.get(1..).unwrap_or_default(),
                    warnings: &warnings,
                    requests: request_counts(registry),
                };
                let previews = plans.iter().map(|it| &it.preview);
                output.print(
                    &text,
                    &report,
                    previews.map(|it| fleet_name(&it.kind, &it.name)),
                )?;
            }
        }
        let is_made = |it: &View| it.is_decided() || it.preview.deleting.is_some();
        if !plans.iter().all(is_made) {
            return Err("no decision is possible; the plan says why".into());
        }
        fail_for(plans.iter().find_map(View::version_failure))
    }

    fn whole_text(self, plans: &[View], warnings: &[String]) -> Result<String, Failure> {
        let texts = plans.iter().map(|it| it.text(self.deletes));
        Ok(warning_lines(warnings) + &texts.collect::<Result<Vec<_>, _>>()?.join("\n"))
    }

    /// The warnings of all plans come first.
    fn summary(self, plans: &[View], warnings: &[String]) -> Result<String, Failure> {
        let (mut warnings, mut texts) = (warnings.to_vec(), Vec::new());
        for plan in plans {
            let summary = plan.summary(self.deletes);
            warnings.extend(summary.warnings.into_iter().map(|it| match plans.len() {
                1 => it,
                _ => format!("{}: {it}", summary.placement),
            }));
            texts.push(match self.manifests && !self.deletes {
                true => summary.text + &plan.manifests_text()?,
                false => summary.text,
            });
        }
        if !plans.is_empty() {
            texts.push(WIDE_HINT.to_owned());
        }
        Ok(warning_lines(&warnings) + &texts.join("\n"))
    }
}

/// Ends a preview with the exit code that the rollout would have.
pub(crate) fn fail_for(obstacle: Option<String>) -> Result<(), Failure> {
    obstacle.map_or(Ok(()), |why| {
        let message = format!("the rollout would fail: {}", line(&why));
        Err(ExitError::failure(STALLED, Some(message.into())))
    })
}

/// Counts the requests so far, by verb.
fn request_counts(registry: &Registry) -> BTreeMap<String, u64> {
    let mut sent = BTreeMap::new();
    for family in registry.gather() {
        for metric in family.get_metric() {
            let verb = metric
                .get_label()
                .iter()
                .find(|label| label.name() == "verb");
            let verb = verb.map_or("other", |label| label.value()).to_owned();
            // The cast is exact: the counts are whole numbers, far below a float's precision limit.
            *sent.entry(verb).or_default() += metric.get_counter().get_value() as u64;
        }
    }
    sent
}

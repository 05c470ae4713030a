//! `windlass status cluster/NAME`, `windlass status clusters` and `windlass status --unhealthy`.

mod changes;
mod feeds;
mod subject;

use std::io::IsTerminal;

use kube::{Client, ResourceExt};
use tokio::sync::watch;
use windlass_cluster::clock::now;
use windlass_frontend::kubernetes::connect;
use windlass_frontend::member_clusters::no_cluster;
use windlass_frontend::stdio::{self, PipeState};
use windlass_frontend::{Failure, lease, suggest};
use windlass_views::fleet::{FleetQuery, FleetReport, FleetSubject, TextStyle};
use windlass_views::table::line;

use self::changes::PrintedLines;
use self::feeds::FleetFeeds;
pub(crate) use self::subject::{has_cluster_word, of_cluster_words, of_unhealthy};
use super::StatusArgs;
use crate::terminal::follow::{self, FollowProgress};
use crate::terminal::screen::Screen;

pub(crate) async fn show(
    client: &Client,
    subject: FleetSubject,
    args: &StatusArgs,
) -> Result<(), Failure> {
    // A user with few rights sees what those allow.
    connect::require_hub_for(client, &args.connection.files(), true).await?;
    let query = FleetQuery {
        subject,
        namespace: Some(args.namespace.clone()).filter(|it| !it.is_empty()),
        only_unhealthy: args.unhealthy,
    };
    let (notifier, changes) = watch::channel(());
    let source = ReportSource {
        feeds: FleetFeeds::start(client, &query, &notifier).await?,
        stopped_hub: lease::warning(client, now()).await.trim().to_owned(),
        query,
    };
    if args.watch {
        return follow::with_timeout(args.timeout, source.follow(changes, args), |seconds| {
            format!("the watch timed out after {seconds} s")
        })
        .await;
    }
    let report = source.report(false)?;
    for warning in report.warnings.iter().filter(|_| !args.output.is_text()) {
        eprintln!("windlass: warning: {}", line(warning));
    }
    let style = TextStyle {
        wide: args.output.is_wide(),
        now: now(),
        flags: suggest::flags(),
    };
    args.output
        .print(&report.text(style), &report, report.names())
}

struct ReportSource {
    query: FleetQuery,
    feeds: FleetFeeds,
    /// Says that no hub was running at the start, if so.
    stopped_hub: String,
}

impl ReportSource {
    fn report(&self, follows: bool) -> Result<FleetReport, Failure> {
        let mut objects = self.feeds.read(follows);
        if !self.feeds.sees_anything() {
            return Err(objects.warnings.join("; ").into());
        }
        if let FleetSubject::Cluster(name) = &self.query.subject
            && self.feeds.knows_all_clusters()
            && !objects.clusters.iter().any(|it| it.name_any() == *name)
        {
            let (missing, flags) = (no_cluster(name), suggest::flags());
            return Err(format!(
                "{missing}; to list all clusters: windlass status clusters{flags}"
            )
            .into());
        }
        if !follows && !self.stopped_hub.is_empty() {
            objects.warnings.insert(0, self.stopped_hub.clone());
        }
        Ok(FleetReport::new(&self.query, &objects, now()))
    }

    /// Prints each change until the output is closed.
    async fn follow(&self, changes: watch::Receiver<()>, args: &StatusArgs) -> Result<(), Failure> {
        if !self.stopped_hub.is_empty() {
            eprintln!("windlass: {}", self.stopped_hub);
        }
        let is_log = args.output.is_text() && !std::io::stdout().is_terminal();
        let mut printed = PrintedLines::default();
        let draw = |screen: &mut Screen| {
            let report = self.report(true)?;
            let pipe = if is_log {
                let time = now().strftime("%H:%M:%S");
                let lines = printed.changes(&report).into_iter();
                stdio::write(&String::from_iter(
                    lines.map(|it| format!("{time} {}\n", line(&it))),
                ))?
            } else {
                screen.show(&report, now())?
            };
            Ok(match pipe {
                PipeState::Present => FollowProgress::Open,
                PipeState::Gone => FollowProgress::Over,
            })
        };
        follow::redraw_until_done(changes, Screen::for_stdout(args.output), draw).await
    }
}

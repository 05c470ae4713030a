//! `windlass rebalance`: moves a PickN placement to the clusters that its policy would choose now.
//!
//! The command writes the moves to an annotation, and the hub carries them out. The report comes from the bindings, so
//! it shows what has happened, and not what was requested.

use std::time::Duration;

use kube::{Client, ResourceExt};
use serde::Serialize;
use tokio::sync::watch;
use windlass_api::conditions::Status;
use windlass_api::moves::{MoveCondition, MoveState, Rebalance};
use windlass_api::registry::keys::REBALANCE;
use windlass_api::scoped::Placement;
use windlass_api::{Condition, ObjectKey, text};
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_frontend::kubernetes::{update, wait};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, api_failure, lease, objects};
use windlass_preview::rebalance::{Move, State, progress, routes};
use windlass_status::conditions::status;
use windlass_views::groups::{WIDE_HINT, counted};
use windlass_views::naming::{fleet_name, placement_text};
use windlass_views::placement::condition;
use windlass_views::table::line;

use crate::flags::app::{self, AppName};
use crate::flags::connection::ConnectionFlags;
use crate::flags::selection::SelectionFlags;
use crate::flags::{namespace, values};
use crate::terminal::output::Output;

/// How many moves get a line each, unless the output is wide.
const LISTED_MOVES: usize = 10;
const FIELD_MANAGER: &str = "windlass-rebalance";

#[derive(clap::Args)]
#[command(after_help = "Examples:
  windlass rebalance web --dry-run    show the moves
  windlass rebalance web              request them, and wait

The hub removes a copy only after the new one is available, and within the placement's disruption budget.")]
pub(crate) struct RebalanceArgs {
    #[arg(value_name = "APP", help = app::HELP)]
    placement: String,
    /// Namespace of a ResourcePlacement.
    #[arg(long, short, env = "WINDLASS_NAMESPACE")]
    namespace: Option<String>,
    /// Show the moves, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Move an app with persistent volumes. The new copy starts without the data, and the old one stays until you
    /// evict it.
    #[arg(long)]
    allow_volumes: bool,
    /// How long to wait: 120, 120s or 2m. After that, the hub continues; run the command again to follow it.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "10m", value_parser = values::parse_positive_duration)]
    timeout: Duration,
    /// Output format.
    #[arg(long, short, env = "WINDLASS_OUTPUT", default_value = "table")]
    output: Output,
    #[command(flatten)]
    connection: ConnectionFlags,
    #[command(flatten, next_help_heading = "Use the same values as the hub")]
    selection: SelectionFlags,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RebalanceReport<'a> {
    kind: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    namespace: &'a str,
    name: &'a str,
    dry_run: bool,
    moves: &'a [Move],
    /// The hub's last message, unless all moves have happened.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
}

/// Why the command stops waiting.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RebalanceWaitOutcome {
    /// The request is no longer on the placement.
    Over,
    /// The hub can't continue until a user acts.
    Refused,
    TimedOut,
}

pub(crate) async fn run(args: RebalanceArgs) -> Result<(), Failure> {
    let chosen = args.namespace.as_deref().unwrap_or_default();
    let name = AppName::parse(&args.placement, chosen, &args.connection)?;
    let hub = args.connection.writer(FIELD_MANAGER).await?;
    let client = hub.client();
    let key = name.resolve(client).await?.placement;
    let placement = require_live_placement(objects::existing(client, &key).await?, &key)?;
    let request = args.current_or_new_request(client, &placement).await?;
    // An empty request ends an earlier one that can't continue.
    let is_requested = placement.annotations().contains_key(REBALANCE);
    if args.dry_run || request.moves.is_empty() && !is_requested {
        let moves = progress(client, &key, &request.moves).await?;
        return args.print(&placement, &moves, None);
    }
    let outdated = write_request(&hub, &placement, &request).await?;
    let requested = text::count(request.moves.len(), "move");
    args.print_progress(&format!("requested {requested}"));
    let mut message = None;
    let followed = args.follow(client, &key, &request, outdated, &mut message);
    let end = tokio::time::timeout(args.timeout, lease::warn_during(client, followed)).await;
    let end = end.unwrap_or(Ok(RebalanceWaitOutcome::TimedOut))?;
    let moves = progress(client, &key, &request.moves).await?;
    // The hub ends a request although it keeps an old copy, if that has volumes or is on an unhealthy cluster.
    let is_open = |it: &&Move| {
        it.state == State::NotStarted
            || it.state == State::Added && end != RebalanceWaitOutcome::Over
    };
    let open = moves.iter().filter(is_open).count();
    args.print(&placement, &moves, message.as_deref().filter(|_| open > 0))?;
    if open == 0 && moves.iter().any(|it| it.state == State::Added) {
        let flags = namespace::suggested_flags(&key.namespace);
        args.print_progress(&format!(
            "To see why an old copy stays: windlass status {}{flags}",
            key.name
        ));
    }
    match open {
        0 => Ok(()),
        _ => Err(args.unfinished_error(&placement, open, end, message.as_deref())),
    }
}

impl RebalanceArgs {
    /// The request that is in progress. If there is none, or if it can't continue, the moves are chosen now.
    async fn current_or_new_request(
        &self,
        client: &Client,
        placement: &Placement,
    ) -> Result<Rebalance, Failure> {
        let mut request = Rebalance::of(placement)
            .and_then(Result::ok)
            .unwrap_or_default();
        if !request.moves.is_empty()
            && !rebalance_condition(placement).is_some_and(|it| needs_user_action(it, &request))
        {
            self.print_progress("a rebalance is already in progress");
            request.allow_volumes |= self.allow_volumes;
            return Ok(request);
        }
        let filter = self.selection.filter()?;
        let (new, warnings) = routes(client, placement, filter, self.allow_volumes).await?;
        for warning in warnings {
            eprintln!("windlass: {}", line(&warning));
        }
        let mut earlier = progress(client, &ObjectKey::of(placement), &request.moves).await?;
        earlier.retain(|it| {
            it.state == State::Added && new.iter().all(|route| route.from != it.route.from)
        });
        request.moves = earlier.into_iter().map(|it| it.route).chain(new).collect();
        request.allow_volumes = self.allow_volumes;
        Ok(request)
    }

    /// Prints the hub's messages until the request ends. `outdated` is the condition from before the request.
    async fn follow(
        &self,
        client: &Client,
        key: &ObjectKey,
        request: &Rebalance,
        outdated: Option<Condition>,
        message: &mut Option<String>,
    ) -> Result<RebalanceWaitOutcome, Failure> {
        let (notifier, mut changes) = watch::channel(());
        let cache = wait::watch_placement(client, key, &notifier);
        let until = clock::monotonic() + wait::SYNC_TIMEOUT;
        wait::for_cache_sync(&cache, "watching the placement", until, None).await?;
        loop {
            changes.mark_unchanged();
            let placement =
                require_live_placement(objects::current(&cache, key)?.as_deref().cloned(), key)?;
            let stored = Rebalance::of(&placement).and_then(Result::ok);
            if stored.is_none_or(|stored| stored.moves != request.moves) {
                return Ok(RebalanceWaitOutcome::Over);
            }
            if let Some(condition) =
                rebalance_condition(&placement).filter(|it| Some(*it) != outdated.as_ref())
            {
                let now = line(&condition.message);
                let before = message.replace(now.clone());
                if needs_user_action(condition, request) {
                    return Ok(RebalanceWaitOutcome::Refused);
                }
                if before.as_ref() != Some(&now) {
                    self.print_progress(&now);
                }
            }
            changes.changed().await?;
        }
    }

    /// Prints progress. Data formats keep standard output for the result.
    fn print_progress(&self, text: &str) {
        match self.output.is_text() {
            true => print_line(text),
            false => eprintln!("{text}"),
        }
    }

    fn print(
        &self,
        placement: &Placement,
        moves: &[Move],
        message: Option<&str>,
    ) -> Result<(), Failure> {
        let (key, kind) = (ObjectKey::of(placement), placement.kind_text());
        let text = match moves {
            [] => format!(
                "nothing needs to move: {} is on the clusters that its policy would choose now\n",
                placement_text(&key)
            ),
            moves => describe_moves(moves, self.dry_run, self.output),
        };
        let report = RebalanceReport {
            kind,
            namespace: &key.namespace,
            name: &key.name,
            dry_run: self.dry_run,
            moves,
            message,
        };
        self.output
            .print(&text, &report, [fleet_name(kind, &key.name)])
    }

    fn unfinished_error(
        &self,
        placement: &Placement,
        open: usize,
        end: RebalanceWaitOutcome,
        message: Option<&str>,
    ) -> Failure {
        let key = ObjectKey::of(placement);
        let (name, flags) = (&key.name, namespace::suggested_flags(&key.namespace));
        let (what, open) = (placement_text(&key), text::count(open, "move"));
        let why = message.unwrap_or("The hub has not reported on the request; check that it runs");
        let kind = placement.kind_text().to_lowercase();
        let cancel =
            format!("To cancel the request: kubectl annotate {kind} {name} {REBALANCE}-{flags}");
        match end {
            RebalanceWaitOutcome::Over => format!(
                "the rebalance of {what} has ended, but {open} did not happen: the request was withdrawn, or the \
                 fleet has changed\nTo see what the policy chooses now: windlass rebalance {name} --dry-run{flags}"
            ),
            RebalanceWaitOutcome::Refused => format!("the hub can't rebalance {what}: {why}\n{cancel}"),
            RebalanceWaitOutcome::TimedOut => format!(
                "{open} of {what} did not finish within {} s: {why}\nThe hub continues. To follow it: windlass \
                 rebalance {name}{flags}\n{cancel}",
                self.timeout.as_secs()
            ),
        }
        .into()
    }
}

fn require_live_placement(
    placement: Option<Placement>,
    key: &ObjectKey,
) -> Result<Placement, Failure> {
    let placement = placement.filter(|it| it.metadata.deletion_timestamp.is_none());
    placement.ok_or_else(|| {
        format!(
            "{} does not exist, or is being deleted",
            placement_text(key)
        )
        .into()
    })
}

/// Stores the request, unless the placement has it. Returns the condition about an earlier request, if there is one.
async fn write_request(
    hub: &Writer,
    seen: &Placement,
    request: &Rebalance,
) -> Result<Option<Condition>, Failure> {
    if Rebalance::of(seen).is_some_and(|stored| stored.is_ok_and(|stored| stored == *request)) {
        return Ok(None);
    }
    let (key, json) = (ObjectKey::of(seen), serde_json::to_string(request)?);
    let mut live = seen.clone();
    let mut retry = ConflictRetry::with_jitter();
    loop {
        update::annotate(&mut live, REBALANCE, &json);
        match hub.replace(&live).await {
            Ok(written) => return Ok(rebalance_condition(&written).cloned()),
            Err(ApiError::Conflict(_)) if retry.next_attempt().await => {}
            Err(ApiError::Conflict(_)) => break,
            Err(error) => return Err(api_failure("requesting the rebalance", &error)),
        }
        live = require_live_placement(objects::existing(hub.client(), &key).await?, &key)?;
        let is_same = (live.uid(), &live.spec) == (seen.uid(), &seen.spec)
            && live.annotations().get(REBALANCE) == seen.annotations().get(REBALANCE);
        if !is_same {
            break;
        }
    }
    let name = placement_text(&key);
    Err(
        format!("nothing was requested, because {name} has just changed; run the command again")
            .into(),
    )
}

fn rebalance_condition(placement: &Placement) -> Option<&Condition> {
    condition(placement, MoveCondition::Rebalance.as_str())
}

/// Whether waiting is of no use. A budget may still allow a removal. With consent, volumes only keep the old copies.
fn needs_user_action(condition: &Condition, request: &Rebalance) -> bool {
    match MoveState::parse(&condition.reason) {
        Some(MoveState::RemovalBlocked) => false,
        Some(MoveState::HasVolumes) => !request.allow_volumes,
        _ => status(condition) == Status::False,
    }
}

/// A line for each move. If there are many, a line for each state, starting with the moves that have not happened.
fn describe_moves(moves: &[Move], is_dry_run: bool, output: Output) -> String {
    if output.is_wide() || moves.len() <= LISTED_MOVES {
        return moves
            .iter()
            .map(|it| describe_alike(&[it], is_dry_run))
            .collect();
    }
    let lines = [State::NotStarted, State::Added, State::Moved].map(|state| {
        let alike = Vec::from_iter(moves.iter().filter(|it| it.state == state));
        describe_alike(&alike, is_dry_run)
    });
    lines.concat() + WIDE_HINT
}

/// One line for moves with the same state; empty if there are none.
fn describe_alike(moves: &[&Move], is_dry_run: bool) -> String {
    let from = counted(&Vec::from_iter(
        moves.iter().map(|it| it.route.from.clone()),
    ));
    let to = counted(&Vec::from_iter(moves.iter().map(|it| it.route.to.clone())));
    let keeps = text::agree(moves.len(), "has its copy", "have their copies");
    match moves.first().map(|it| it.state) {
        None => String::new(),
        Some(State::Moved) => format!("moved from {from} to {to}\n"),
        Some(State::Added) => format!("added {to}, but {from} still {keeps}\n"),
        _ if is_dry_run => format!("would move from {from} to {to}\n"),
        _ => format!("not moved from {from} to {to}\n"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn many_moves_share_a_line_unless_the_output_is_wide() {
        let route = |it| json!({"from": format!("a{it}"), "to": format!("b{it}")});
        let route = |it| serde_json::from_value(route(it)).unwrap();
        let moves = Vec::from_iter((1..=20).map(|it| Move::of(&route(it), &[])));
        assert_eq!(
            describe_moves(&moves, true, Output::Table),
            format!(
                "would move from 20 clusters (a1, a2, a3 and 17 more) to 20 clusters (b1, b2, b3 and 17 more)\n{WIDE_HINT}"
            )
        );
        assert_eq!(
            describe_moves(&moves, true, Output::Wide).lines().count(),
            20
        );
    }
}

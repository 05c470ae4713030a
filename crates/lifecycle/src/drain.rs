//! Cordons a cluster and evicts its placements within their disruption budgets. The hub does the work; this module
//! creates the evictions, and reports their progress and the placements that remain.

pub(crate) mod effects;
mod preview;
mod rights;
pub(crate) mod survey;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kube::api::ListParams;
use kube::runtime::watcher::Config;
use kube::{Api, ResourceExt};
use windlass_api::conditions::EvictionCondition;
use windlass_api::eviction::{
    ClusterResourcePlacementEviction as Eviction, EvictionRetry, EvictionSpec,
};
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;
use windlass_api::{Condition, ObjectKey, backoff, names, text};
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, Cache, CacheOptions, Writer};
use windlass_frontend::kubernetes::{ApiErrorContext, connect, wait};
use windlass_frontend::stdio::{self, print_line};
use windlass_frontend::{Failure, api_failure, suggest};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::planner::left_data::Cleanup;
use windlass_plan::planner::waiting::wait_reason;
use windlass_preview::forecast::deletions::eviction::DataRequest;
use windlass_rollout::is_over;
use windlass_status::conditions::find;
use windlass_status::digest::Digest;
use windlass_views::table::line;

use self::survey::{
    BudgetEffect, DrainPlan, PlacementToDrain, RemainingPlacement, RemainingReason, is_only_sharing,
};
use crate::data::{self, AppData};
use crate::fleet::get_cluster;
use crate::taint::cordon;

const FIELD_MANAGER: &str = "windlass-drain";
const INSPECTING: &str = "listing what is placed on the cluster";
/// The poll interval at the start and after each change.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The poll interval backs off to this value while nothing changes.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The maximum number of evictions for one binding. Each failed eviction is followed by one with a new name.
const TRIES: u32 = 20;

/// How a cluster is drained.
pub struct DrainOptions {
    pub name: String,
    /// Only say what the drain would do.
    pub dry_run: bool,
    pub data: DataRequest,
    /// A request to delete data needs a confirmation.
    pub asks: bool,
    /// Succeed even if PickFixed placements stay.
    pub ignore_fixed: bool,
    /// Succeed even if ResourcePlacements stay.
    pub ignore_namespaced: bool,
    pub timeout: Duration,
}

pub async fn run(options: DrainOptions, hub: Files) -> Result<(), Failure> {
    let hub = connect::hub(hub, FIELD_MANAGER).await?;
    let name = &options.name;
    let member = get_cluster(&hub, name).await?;
    let member = member.ok_or_else(|| format!("{name} is not in the fleet"))?;
    if member.metadata.deletion_timestamp.is_some() {
        return Err(format!("{name} is leaving the fleet, so it can't be drained").into());
    }
    if options.dry_run {
        let plan = read_plan(&hub, &member, options.data)
            .await
            .context(INSPECTING)?;
        print_line(&preview::dry_run(&plan, &member, &options));
        return Ok(());
    }
    let until = clock::monotonic() + options.timeout;
    let missing = rights::missing(&hub).await;
    if !missing.is_empty() {
        return Err(format!(
            "nothing was changed, because you lack rights on the hub: {} (docs/examples/drain-rights.yaml has all \
             rights that a drain needs)",
            missing.join(", ")
        )
        .into());
    }
    let evictions = watch_evictions(&hub, until).await?;
    let mut drain = Drain {
        hub,
        evictions,
        cluster: options.name.clone(),
        member,
        announced: BTreeMap::new(),
        until,
        options,
    };
    let result = drain.run().await;
    drain.evictions.stop();
    result
}

async fn read_plan(
    hub: &Writer,
    member: &MemberCluster,
    request: DataRequest,
) -> Result<DrainPlan, ApiError> {
    let mut plan = survey::inspect_placements(hub.client(), member).await?;
    Box::pin(effects::add_effects(
        hub.client(),
        member,
        request,
        &mut plan,
    ))
    .await?;
    plan.sort();
    Ok(plan)
}

async fn watch_evictions(hub: &Writer, until: Instant) -> Result<Cache<Eviction>, Failure> {
    let api: Api<Eviction> = Api::all(hub.client().clone());
    let cache = Cache::start("drain", api, Config::default(), CacheOptions::default());
    let silence = Some("no answer in time");
    wait::for_cache_sync(&cache, "watching evictions", until, silence).await?;
    Ok(cache)
}

/// The progress of draining one placement from the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
enum DrainProgress {
    /// The hub has not processed the eviction yet.
    Pending,
    /// The eviction is blocked, for this reason.
    Blocked(String),
    /// The placement was evicted and its binding is being deleted. Holds the reason if the deletion is waiting.
    Evicted(Option<String>),
    /// The binding was already being removed, so it needs no eviction.
    Removing(Option<String>),
    Gone,
    /// Only a Namespace or CRD is left, which a placement that stays needs.
    Shared,
    /// The eviction failed, for this reason.
    Failed(String),
}

impl DrainProgress {
    const fn is_final(&self) -> bool {
        matches!(self, Self::Gone | Self::Shared | Self::Failed(_))
    }
}

struct Drain {
    hub: Writer,
    evictions: Cache<Eviction>,
    cluster: String,
    member: MemberCluster,
    /// The placements whose data the user has been told about.
    announced: BTreeMap<String, AppData>,
    until: Instant,
    options: DrainOptions,
}

impl Drain {
    async fn run(&mut self) -> Result<(), Failure> {
        let first = self.inspect_placements().await?;
        self.require_same_request(&first)?;
        self.announce(&first);
        self.confirm("nothing was changed").await?;
        cordon(&self.hub, &self.cluster, "drained").await?;
        let mut evicted = BTreeSet::new();
        let mut remaining: Vec<RemainingPlacement>;
        loop {
            // A placement may have arrived before the cordon.
            let survey = self.inspect_placements().await?;
            if self.announce(&survey) > 0 {
                let outcome = format!("the drain has stopped, and {} stays cordoned", self.cluster);
                self.confirm(&outcome).await?;
            }
            remaining = survey.remaining;
            let (returned, new): (Vec<_>, Vec<_>) = survey
                .items
                .into_iter()
                .partition(|item| evicted.contains(&item.placement));
            let has_returned = |item: PlacementToDrain| {
                RemainingPlacement::bound(item.bound, RemainingReason::Returned)
            };
            remaining.extend(returned.into_iter().map(has_returned));
            if new.is_empty() {
                break;
            }
            let failed = self.evict(&new).await?;
            evicted.extend(new.into_iter().map(|item| item.placement));
            if !failed.is_empty() {
                remaining.extend(failed);
                break;
            }
        }
        self.print_summary(evicted.len(), &remaining)
    }

    /// Says what the evictions that are new in a plan do with data, and returns their number.
    fn announce(&mut self, plan: &DrainPlan) -> usize {
        let new = Vec::from_iter(plan.items.iter().filter(|item| {
            let data = item.data.clone();
            data.is_some_and(|it| self.announced.insert(item.placement.clone(), it).is_none())
        }));
        if !new.is_empty() {
            let text = preview::announcement(plan, &new, &self.member, &self.options);
            text.lines().for_each(print_line);
        }
        new.len()
    }

    /// The time for the answer doesn't count towards the timeout.
    async fn confirm(&mut self, outcome: &str) -> Result<(), Failure> {
        if self.options.asks && self.options.data == DataRequest::Delete {
            let asked = clock::monotonic();
            let warning = format!("this drain deletes data on {}", self.cluster);
            stdio::require_consent(&warning, outcome).await?;
            self.until += clock::monotonic() - asked;
        }
        Ok(())
    }

    /// A drain goes on with the waiting evictions of an earlier one, and has no right to change them.
    fn require_same_request(&self, plan: &DrainPlan) -> Result<(), Failure> {
        let names = plan
            .items
            .iter()
            .flat_map(|it| eviction_names(it, &self.cluster));
        let deletes = self.options.data == DataRequest::Delete;
        let others = Vec::from_iter(names.filter(|name| {
            let known = self.evictions.get(&ObjectKey::cluster(name));
            known.is_some_and(|it| {
                !is_over(&it) && it.annotations().contains_key(keys::DELETE_DATA) != deletes
            })
        }));
        if others.is_empty() {
            return Ok(());
        }
        let earlier = if deletes { "without" } else { "with" };
        Err(format!(
            "nothing was changed, because an earlier drain of {} {earlier} --delete-data still waits. To follow it, \
             run this command {earlier} that flag. To cancel it: kubectl delete crpe {}{}",
            self.cluster,
            others.join(" "),
            suggest::flags()
        )
        .into())
    }

    async fn inspect_placements(&self) -> Result<DrainPlan, Failure> {
        self.retry(INSPECTING, || {
            read_plan(&self.hub, &self.member, self.options.data)
        })
        .await
    }

    /// Retries a request after transient errors, until the drain times out.
    async fn retry<T>(
        &self,
        doing: &str,
        act: impl AsyncFnMut() -> Result<T, ApiError>,
    ) -> Result<T, Failure> {
        let is_retryable = |error: &ApiError| matches!(error, ApiError::Transient { .. });
        let done = wait::retry(self.until, POLL_INTERVAL, is_retryable, act);
        match tokio::time::timeout_at(self.until, done).await {
            Ok(done) => done.context(doing),
            Err(_) => {
                let limit = self.options.timeout.as_secs();
                Err(format!("{doing} took longer than {limit} s").into())
            }
        }
    }

    /// Evicts the placements and waits for their removal. Returns the placements whose eviction failed.
    async fn evict(&self, items: &[PlacementToDrain]) -> Result<Vec<RemainingPlacement>, Failure> {
        for item in items.iter().filter(|item| item.evict) {
            if item.tolerates {
                print_line(&format!(
                    "{}: tolerates the taint, so it may return to {}",
                    item.placement, self.cluster
                ));
            }
            let doing = format!("evicting {}", item.placement);
            self.retry(&doing, || self.ensure_eviction(item)).await?;
        }
        let mut reported: BTreeMap<&str, DrainProgress> = BTreeMap::new();
        let mut idle_rounds = 0;
        loop {
            let mut has_changed = false;
            for item in items {
                let last = reported.get(item.placement.as_str());
                if last.is_some_and(DrainProgress::is_final) {
                    continue;
                }
                let step = match self.read_progress(item).await {
                    Ok(step) => step,
                    // Ignore a short outage of the hub's API server.
                    Err(error) if error.is_outage() => continue,
                    Err(error) => return Err(api_failure("reading a binding", &error)),
                };
                if last != Some(&step) {
                    // Don't print a line for a pending eviction.
                    if step != DrainProgress::Pending {
                        print_line(&format!("{}: {}", item.placement, describe(&step)));
                    }
                    reported.insert(&item.placement, step);
                    has_changed = true;
                }
            }
            let last = |item: &PlacementToDrain| reported.get(item.placement.as_str());
            let is_open =
                |item: &&PlacementToDrain| !last(item).is_some_and(DrainProgress::is_final);
            let left: Vec<&PlacementToDrain> = items.iter().filter(is_open).collect();
            if left.is_empty() {
                break;
            }
            if clock::monotonic() >= self.until {
                return Err(self.timeout_error(&left, &reported));
            }
            idle_rounds = if has_changed { 0 } else { idle_rounds + 1 };
            let pause = backoff::delay(POLL_INTERVAL, idle_rounds, MAX_POLL_INTERVAL);
            clock::sleep_until(self.until.min(clock::monotonic() + pause)).await;
        }
        let failed = |item: &PlacementToDrain| match reported.get(item.placement.as_str()) {
            Some(DrainProgress::Failed(why)) => Some(RemainingPlacement::bound(
                item.bound.clone(),
                RemainingReason::Failed(why.clone()),
            )),
            _ => None,
        };
        Ok(items.iter().filter_map(failed).collect())
    }

    /// Creates an eviction for the item, unless an earlier run left one that is pending or has succeeded.
    async fn ensure_eviction(&self, item: &PlacementToDrain) -> Result<(), ApiError> {
        for name in eviction_names(item, &self.cluster) {
            let known = match self.evictions.get(&ObjectKey::cluster(&name)) {
                Some(known) => known,
                None => match self.hub.create(&self.build_eviction(&name, item)).await {
                    Ok(made) => {
                        self.evictions.observe(made);
                        return Ok(());
                    }
                    Err(ApiError::AlreadyExists(_)) => {
                        let Some(live) = self.hub.get::<Eviction>(None, &name).await? else {
                            continue;
                        };
                        self.evictions.observe(live.clone());
                        live.into()
                    }
                    Err(error) => return Err(error),
                },
            };
            if !has_failed(&known) {
                return Ok(());
            }
        }
        Ok(())
    }

    fn build_eviction(&self, name: &str, item: &PlacementToDrain) -> Eviction {
        let spec = EvictionSpec {
            placement_name: item.placement.clone(),
            cluster_name: self.cluster.clone(),
            retry: Some(EvictionRetry::WhenAllowed),
        };
        let mut eviction = Eviction::new(name, spec);
        let placement = item.bound.placement.as_ref();
        let named = placement.filter(|_| self.options.data == DataRequest::Delete);
        let named = named.and_then(|it| Some((keys::DELETE_DATA.to_owned(), it.uid()?)));
        eviction.metadata.annotations = named.map(|it| [it].into());
        eviction
    }

    async fn read_progress(&self, item: &PlacementToDrain) -> Result<DrainProgress, ApiError> {
        let eviction = eviction_names(item, &self.cluster)
            .filter_map(|name| self.evictions.get(&ObjectKey::cluster(&name)))
            .last();
        let is_over = !item.evict || eviction.as_deref().is_none_or(is_over);
        if let Some(eviction) = eviction.as_deref().filter(|_| !is_over) {
            return Ok(match pending_eviction_progress(eviction) {
                DrainProgress::Blocked(why) if item.budget == BudgetEffect::Unusable => {
                    DrainProgress::Failed(format!(
                        "{why}; the eviction runs once you correct the budget"
                    ))
                }
                progress => progress,
            });
        }
        let Some(live) = self.read_live_binding(item).await? else {
            return Ok(DrainProgress::Gone);
        };
        if item.shared.is_some() && is_only_sharing(&live) {
            return Ok(DrainProgress::Shared);
        }
        let waits = wait_reason(&live).map(str::to_owned);
        match eviction.as_deref() {
            _ if !item.evict => Ok(DrainProgress::Removing(waits)),
            Some(eviction) if !has_failed(eviction) => Ok(DrainProgress::Evicted(waits)),
            Some(eviction) => Ok(DrainProgress::Failed(eviction_message(eviction))),
            None => Ok(DrainProgress::Failed("its eviction was deleted".to_owned())),
        }
    }

    /// Reads the item's binding. Returns `None` if it was deleted or recreated.
    async fn read_live_binding(
        &self,
        item: &PlacementToDrain,
    ) -> Result<Option<Binding>, ApiError> {
        let ObjectKey { namespace, name } = &ObjectKey::of(&*item.bound.binding);
        let api: Api<Binding> = api_in(self.hub.client().clone(), namespace);
        // The rights of a drain include only `list` for ResourceBindings.
        let params = ListParams::default().fields(&format!("metadata.name={name}"));
        let live = api.list(&params).await.map_err(ApiError::from_kube)?;
        let live = live.items.into_iter().next();
        Ok(live.filter(|live| live.uid().as_deref() == Some(&item.uid)))
    }

    fn timeout_error(
        &self,
        left: &[&PlacementToDrain],
        reported: &BTreeMap<&str, DrainProgress>,
    ) -> Failure {
        let mut text = format!(
            "{} was not drained within {} s:",
            self.cluster,
            self.options.timeout.as_secs()
        );
        for item in left {
            let step = reported.get(item.placement.as_str());
            let why = step.map_or_else(|| "not checked yet".to_owned(), describe);
            text.push_str(&format!("\n  {}: {why}", item.placement));
        }
        text.push_str(&format!(
            "\nThe hub continues the drain. To follow it, run this command again. To cancel it, delete the waiting \
             evictions (kubectl get crpe{flags}, kubectl delete crpe NAME{flags}), and run: windlass uncordon {}{flags}",
            self.cluster,
            flags = suggest::flags()
        ));
        text.into()
    }

    fn print_summary(
        &self,
        evicted: usize,
        remaining: &[RemainingPlacement],
    ) -> Result<(), Failure> {
        let cluster = &self.cluster;
        let evicted = text::count(evicted, "placement");
        let stays = |app: &&AppData| {
            remaining
                .iter()
                .any(|it| it.bound.as_ref().is_some_and(|it| it.key == app.placement))
        };
        let gone = Vec::from_iter(self.announced.values().filter(|it| !stays(it)));
        let with_data = data::apps_with_left_data(&gone, &self.member);
        if let Some(first) = with_data.first() {
            let advice =
                Cleanup::on(&self.member).advice(&first.to_string(), cluster, suggest::flags());
            let apps = text::list(&with_data);
            print_line(&line(&format!(
                "Data of {apps} stays on {cluster}. {advice}"
            )));
        }
        if remaining.is_empty() {
            let left = if with_data.is_empty() {
                "nothing"
            } else {
                "only that data"
            };
            print_line(&format!(
                "{cluster} is drained: {evicted} evicted, {left} is left. To use it again: windlass \
                 uncordon {cluster}"
            ));
            return Ok(());
        }
        let mut text = format!("{evicted} evicted from {cluster}; still there:");
        for remaining in remaining {
            text.push_str(&format!("\n  {}", remaining.describe(&self.options)));
        }
        if remaining.iter().any(|one| !one.is_ignored(&self.options)) {
            return Err(text.into());
        }
        print_line(&text);
        Ok(())
    }
}

/// The names to try for an item's eviction, in order. They derive from the binding's UID, so a later run finds the same
/// evictions, and a recreated binding gets new ones.
fn eviction_names(item: &PlacementToDrain, cluster: &str) -> impl Iterator<Item = String> {
    (0..TRIES).map(move |number| {
        let unique = Digest::of_bytes(format!("{}/{number}", item.uid).as_bytes()).to_string();
        names::drain_eviction(&item.placement, cluster, &unique[..8])
    })
}

fn condition(eviction: &Eviction, type_: EvictionCondition) -> Option<&Condition> {
    let conditions = eviction.status.as_ref()?.conditions.as_deref()?;
    find(conditions, type_.as_str())
}

/// Whether the eviction is invalid, or was denied and won't be retried.
fn has_failed(eviction: &Eviction) -> bool {
    [EvictionCondition::Valid, EvictionCondition::Executed]
        .into_iter()
        .filter_map(|type_| condition(eviction, type_))
        .any(|condition| condition.status == "False")
}

/// The progress of an unfinished eviction.
fn pending_eviction_progress(eviction: &Eviction) -> DrainProgress {
    let noted = eviction.status.as_ref().and_then(|s| s.evicting.as_ref());
    match condition(eviction, EvictionCondition::Executed) {
        Some(condition) if noted.is_none() => DrainProgress::Blocked(condition.message.clone()),
        _ => DrainProgress::Pending,
    }
}

fn eviction_message(eviction: &Eviction) -> String {
    let reported = condition(eviction, EvictionCondition::Executed)
        .or_else(|| condition(eviction, EvictionCondition::Valid));
    reported
        .map(|condition| condition.message.clone())
        .unwrap_or_default()
}

fn describe(step: &DrainProgress) -> String {
    line(&match step {
        DrainProgress::Pending => {
            "the hub has not processed its eviction yet; is the hub running?".to_owned()
        }
        DrainProgress::Blocked(why) => format!("waiting: {why}"),
        DrainProgress::Evicted(None) => "evicted, and is being deleted".to_owned(),
        DrainProgress::Evicted(Some(problem)) => format!("evicted; {problem}"),
        DrainProgress::Removing(None) => "is being removed".to_owned(),
        DrainProgress::Removing(Some(problem)) => format!("is being removed; {problem}"),
        DrainProgress::Gone => "gone".to_owned(),
        DrainProgress::Shared => "gone, except for what another placement needs".to_owned(),
        DrainProgress::Failed(why) => format!("not evicted: {why}"),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_rollout::is_over;

    use super::*;

    fn eviction(conditions: &[(&str, &str)], evicting: Option<&str>) -> Eviction {
        let list: Vec<_> = conditions
            .iter()
            .map(|(type_, status)| {
                json!({ "type": type_, "status": status, "reason": "R", "message": "m",
                        "lastTransitionTime": "2026-01-01T00:00:00Z" })
            })
            .collect();
        serde_json::from_value(json!({
            "metadata": { "name": "e" }, "spec": { "placementName": "web", "clusterName": "east" },
            "status": { "conditions": list, "evicting": evicting },
        }))
        .unwrap()
    }

    #[test]
    fn eviction_progress_follows_its_conditions() {
        let waits = DrainProgress::Blocked("m".to_owned());
        let (valid, unknown) = (("Valid", "True"), ("Executed", "Unknown"));
        for (conditions, evicting, expected) in [
            (&[][..], None, Some(DrainProgress::Pending)),
            (&[valid, unknown], None, Some(waits)),
            (&[valid, unknown], Some("u"), Some(DrainProgress::Pending)),
            (&[valid, ("Executed", "True")], Some("u"), None),
            (&[valid, ("Executed", "False")], None, None),
            (&[("Valid", "False")], None, None),
        ] {
            let eviction = eviction(conditions, evicting);
            let open = (!is_over(&eviction)).then(|| pending_eviction_progress(&eviction));
            assert_eq!(open, expected, "{conditions:?}");
        }
        assert!(has_failed(&eviction(&[valid, ("Executed", "False")], None)));
        assert!(!has_failed(&eviction(&[valid, ("Executed", "True")], None)));
    }

    #[test]
    fn eviction_names_are_stable_and_unique_per_binding() {
        let item = |uid: &str| {
            let mut binding = Binding::new("web", Default::default());
            binding.metadata.uid = Some(uid.to_owned());
            PlacementToDrain::new(survey::BoundPlacement::of(binding))
        };
        let names = |uid: &str| eviction_names(&item(uid), "east").collect::<Vec<_>>();
        assert_eq!(names("u"), names("u"));
        assert!(names("u")[0].starts_with("drain-eviction-web-east-"));
        let all: BTreeSet<_> = names("u").into_iter().chain(names("v")).collect();
        assert_eq!(
            all.len(),
            2 * TRIES as usize,
            "one that has come back has others"
        );
    }
}

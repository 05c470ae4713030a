//! Answers "what if these clusters fail?" for the placements of a fleet.

mod summary;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use kube::{Api, Client, ResourceExt};
use serde::Serialize;
use tokio::sync::{Mutex, OnceCell};
use windlass_api::ObjectKey;
use windlass_api::class::{PlacementClass, class_of};
use windlass_api::member::MemberCluster;
use windlass_api::moves::MoveState;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_api::text::{count, list, part_are};
use windlass_cluster::cache::once;
use windlass_cluster::clock;
use windlass_cluster::error::{none_if_refused, none_if_refused_or_missing};
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::{Failure, api_failure};
use windlass_plan::owner::placement_of;
use windlass_plan::selection::rules::ApiFilter;
use windlass_views::naming::{fleet_name, placement_text};
use windlass_views::table::{by_key, cells, line, table};

use super::files::{Files, Others};
use super::input::{self, Input};
use super::proposal::RequestedPlacement;
use super::text::warning_lines;
use super::{build_proposal, moves};
use crate::forecast::dependents::may_place_namespace;
use crate::forecast::gates::GateState;
use crate::forecast::without::{Effect, Outage, OutageEndState, dependencies};
use crate::forecast::{self, Proposal};

/// Placements that are read and simulated at the same time.
const AT_ONCE: usize = 8;
/// The longest chain of placements that need each other. One may depend on a placement in its own namespace.
const DEEPEST: usize = 16;
const READING: &str = "reading the fleet";

/// The placements to ask about, and the changes that count as applied.
pub enum Subject {
    /// All placements, or those in one namespace, after these manifests are applied.
    Fleet(Files, Option<String>),
    /// One placement, with changes as `PATH=VALUE`.
    One(Input, Vec<String>),
}

/// What would happen if some clusters failed.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WhatIf {
    /// The clusters that are assumed to fail.
    pub without: Vec<String>,
    /// The failover rate limit during the outage.
    pub brake: Brake,
    /// The placements that are on these clusters.
    pub placements: Vec<Effect>,
    /// Those of them that no healthy cluster runs at the end, as `NAME` or `NAMESPACE/NAME`.
    pub without_copy: Vec<String>,
    /// What the answer leaves out.
    pub warnings: Vec<String>,
}

/// The failover rate limit.
#[derive(Serialize)]
pub struct Brake {
    /// Whether it stops all failovers.
    pub engaged: bool,
    /// Number of unhealthy clusters.
    pub unhealthy: usize,
    /// Number of clusters.
    pub clusters: usize,
}

/// What is known before any placement is simulated.
struct OutageSimulator<'a> {
    client: &'a Client,
    outage: Arc<Outage>,
    others: Others,
    /// The placements with changes.
    changed: Vec<Proposal>,
    warnings: Vec<String>,
    /// All ClusterResourcePlacements. One of them may take a namespace to another cluster.
    cluster_scoped: OnceCell<Vec<Placement>>,
    /// The results for the placements that others need.
    ends: Mutex<BTreeMap<ObjectKey, Option<OutageEndState>>>,
}

impl WhatIf {
    /// Reads the fleet, and simulates each placement that may fail over.
    ///
    /// # Errors
    /// A cluster is not in the fleet, a manifest is invalid, or the hub can't be read.
    pub async fn read(
        client: &Client,
        without: &[String],
        subject: Subject,
        filter: &ApiFilter,
    ) -> Result<Self, Failure> {
        let without: BTreeSet<String> = without.iter().cloned().collect();
        let mut survey = OutageSimulator {
            client,
            outage: Arc::new(build_outage(client, &without).await?),
            others: Others::default(),
            changed: Vec::new(),
            warnings: Vec::new(),
            cluster_scoped: OnceCell::new(),
            ends: Mutex::default(),
        };
        let (mut placements, open) = match subject {
            Subject::Fleet(files, namespace) => {
                survey
                    .prepare_all_placements(files, namespace.as_deref(), filter)
                    .await?
            }
            Subject::One(input, set) => (
                Vec::new(),
                survey.prepare_one_placement(input, &set, filter).await?,
            ),
        };
        let simulated = stream::iter(open).map(|proposal| survey.simulate(proposal, 0));
        let simulated: Vec<_> = simulated.buffered(AT_ONCE).try_collect().await?;
        let mut warnings = [survey.others.warnings, survey.warnings].concat();
        warnings.extend(survey.others.proposed.invalid_classes().map(|(_, why)| why));
        for (end, unread) in simulated {
            placements.extend(end.map(|it| it.effect));
            warnings.extend(unread);
        }
        placements.sort_by_cached_key(|effect| by_key(&effect_placement_key(effect)));
        let (brake, lost) = (
            survey.outage.brake(),
            placements.iter().filter(|it| it.copies.is_empty()),
        );
        Ok(Self {
            without: without.into_iter().collect(),
            brake: Brake {
                engaged: brake.is_engaged(),
                unhealthy: brake.unhealthy,
                clusters: brake.all,
            },
            without_copy: lost
                .map(|effect| effect_placement_key(effect).to_string())
                .collect(),
            placements,
            warnings,
        })
    }

    /// The placements, in the form that kubectl accepts.
    pub fn names(&self) -> impl Iterator<Item = String> {
        self.placements
            .iter()
            .map(|it| fleet_name(&it.kind, &it.name))
    }

    fn brake_line(&self, without: &str) -> String {
        let brake = match self.brake.engaged {
            true => "the brake engages, and only clusters that are declared lost fail over",
            false => "the brake does not engage",
        };
        let unhealthy = part_are(self.brake.unhealthy, self.brake.clusters, "cluster");
        format!("Without {without}, {unhealthy} unhealthy: {brake}\n")
    }

    /// Formats the whole answer.
    #[must_use]
    pub fn text(&self) -> String {
        let mut text = self.brake_line(&list(&self.without));
        text += &warning_lines(&self.warnings);
        if self.placements.is_empty() {
            return text + "no placement is affected\n";
        }
        let mut rows = vec![cells(["PLACEMENT", "RESULT", "MOVES", "COPIES LEFT"])];
        let mut counts = vec![cells(["PLACEMENT", "WORKLOAD", "CLUSTER", "NOW", "THEN"])];
        let mut reasons: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for effect in &self.placements {
            let name = effect_placement_key(effect).to_string();
            let copies = Some(list(&effect.copies)).filter(|it| !it.is_empty());
            let copies = copies.as_deref().unwrap_or("none");
            rows.push(cells([
                &name,
                &effect.reason,
                &describe_moves(effect),
                copies,
            ]));
            let replicas = effect
                .moves
                .replicas
                .iter()
                .flat_map(|it| moves::replica_rows(it, true));
            counts.extend(replicas.map(|row| [vec![name.clone()], row].concat()));
            if effect.reason != MoveState::FailedOver.as_str() {
                reasons.entry(line(&effect.message)).or_default().push(name);
            }
        }
        text += &format!("\n{}", table(&rows));
        if counts.len() > 1 {
            text += &format!("\nREPLICAS\n{}", table(&counts));
        }
        text += if reasons.is_empty() {
            ""
        } else {
            "\nWHY NOT\n"
        };
        text.extend(
            reasons
                .iter()
                .map(|(why, of)| format!("{}: {why}\n", list(of))),
        );
        text + &match &self.without_copy[..] {
            [] => "\nEvery placement keeps a copy.\n".to_owned(),
            lost => format!(
                "\n{} without any copy: {}\n",
                count(lost.len(), "placement"),
                list(lost)
            ),
        }
    }
}

impl OutageSimulator<'_> {
    /// The effects on the placements that can't fail over, and the placements that need a simulation.
    async fn prepare_all_placements(
        &mut self,
        files: Files,
        namespace: Option<&str>,
        filter: &ApiFilter,
    ) -> Result<(Vec<Effect>, Vec<Proposal>), Failure> {
        self.others = files.others;
        for wanted in input::parse_placements(
            files.placements,
            namespace.unwrap_or(self.client.default_namespace()),
        )? {
            self.add_proposal(wanted, &[], filter).await?;
        }
        let plain = self.classes_without_failover().await?;
        let mut bindings: BTreeMap<ObjectKey, Vec<Arc<Binding>>> = BTreeMap::new();
        for binding in self.list_in_both_scopes::<Binding>().await? {
            if let Some(key) = placement_of(&binding) {
                bindings.entry(key).or_default().push(Arc::new(binding));
            }
        }
        let (mut effects, mut open) = (Vec::new(), self.changed.clone());
        for placement in self.list_in_both_scopes::<Placement>().await? {
            let key = ObjectKey::of(&placement);
            let bindings = bindings.remove(&key).unwrap_or_default();
            let is_deleted = placement.metadata.deletion_timestamp.is_some();
            if is_deleted || self.is_changed(&key) || !self.outage.hits(&bindings) {
                continue;
            }
            if class_of(&placement).is_none_or(|class| plain.contains(class)) {
                effects.push(self.outage.without_failover(&placement, &bindings));
                continue;
            }
            open.push(Proposal {
                placement,
                exists: true,
                filter: filter.clone(),
            });
        }
        let is_shown = |own: Option<&str>| namespace.is_none() || own == namespace;
        effects.retain(|it| is_shown(it.namespace.as_deref()));
        open.retain(|it| is_shown(it.placement.metadata.namespace.as_deref()));
        Ok((effects, open))
    }

    async fn prepare_one_placement(
        &mut self,
        input: Input,
        set: &[String],
        filter: &ApiFilter,
    ) -> Result<Vec<Proposal>, Failure> {
        self.others = input.for_gates;
        let is_changed = input.subject.manifest.is_some() || !set.is_empty();
        self.add_proposal(input.subject, set, filter).await?;
        let subject = self.changed.clone();
        self.changed.retain(|_| is_changed);
        for other in input.others {
            self.add_proposal(other, &[], filter).await?;
        }
        Ok(subject)
    }

    async fn add_proposal(
        &mut self,
        wanted: RequestedPlacement,
        set: &[String],
        filter: &ApiFilter,
    ) -> Result<(), Failure> {
        let key = wanted.key.clone();
        let proposed = build_proposal(self.client, wanted, set, filter).await;
        let (proposal, unknown) = proposed.map_err(|error| format!("placement {key}: {error}"))?;
        self.warnings.extend(
            unknown
                .iter()
                .map(|text| format!("placement {key}: {text}")),
        );
        self.changed.push(proposal);
        Ok(())
    }

    fn is_changed(&self, key: &ObjectKey) -> bool {
        self.changed
            .iter()
            .any(|it| ObjectKey::of(&it.placement) == *key)
    }

    /// If the user may not list classes, each placement's own read reports that.
    async fn classes_without_failover(&self) -> Result<BTreeSet<String>, Failure> {
        let found = once::list::<PlacementClass>(&Api::all(self.client.clone()), None).await;
        let found = none_if_refused_or_missing(found).context(READING)?;
        let classes = found.unwrap_or_default().objects;
        let plain = classes.iter().filter(|class| class.spec.failover.is_none());
        let names = plain.map(ResourceExt::name_any);
        Ok(names
            .filter(|name| !self.others.proposed.has_class(name))
            .collect())
    }

    /// Lists a kind. An object that can't be read becomes a warning.
    async fn list_in_both_scopes<K>(&mut self) -> Result<Vec<K>, Failure>
    where
        K: kube::Resource<DynamicType = Scope>
            + Clone
            + serde::de::DeserializeOwned
            + Send
            + Sync
            + 'static,
    {
        let mut all = Vec::new();
        for scope in [Scope::Cluster, Scope::Namespaced] {
            let found = once::list(&Api::all_with(self.client.clone(), &scope), None).await;
            let found = found.context(READING)?;
            let unreadable = found.unreadable.iter();
            self.warnings
                .extend(unreadable.map(|it| format!("this answer leaves out an object: {it}")));
            all.extend(found.objects);
        }
        Ok(all)
    }

    /// The placements with a class that a placement needs on its clusters.
    async fn dependencies_of(
        &self,
        placement: &Placement,
        gates: &GateState,
    ) -> Result<Vec<Placement>, Failure> {
        let mut needed = Vec::from_iter(
            dependencies(placement, gates)
                .iter()
                .map(|it| Placement::clone(it)),
        );
        if let Some(namespace) = &placement.metadata.namespace {
            let list = async || {
                let api = Api::all_with(self.client.clone(), &Scope::Cluster);
                let listed = none_if_refused(once::list(&api, None).await);
                listed
                    .map(|it| it.unwrap_or_default().objects)
                    .context(READING)
            };
            let all = self.cluster_scoped.get_or_try_init(list).await?;
            needed.extend(
                all.iter()
                    .filter(|it| may_place_namespace(it, namespace))
                    .cloned(),
            );
        }
        needed.retain(|it| class_of(it).is_some());
        Ok(needed)
    }

    /// Where a placement ends up that another one needs. If the user may not read it, it stays where it is.
    async fn simulate_dependency(
        &self,
        placement: &Placement,
        filter: &ApiFilter,
        depth: usize,
    ) -> Option<OutageEndState> {
        let key = ObjectKey::of(placement);
        if let Some(known) = self.ends.lock().await.get(&key) {
            return known.clone();
        }
        let changed = self
            .changed
            .iter()
            .find(|it| ObjectKey::of(&it.placement) == key)
            .cloned();
        let proposal = changed.unwrap_or_else(|| Proposal {
            placement: placement.clone(),
            exists: true,
            filter: filter.clone(),
        });
        let end = Box::pin(self.simulate(proposal, depth)).await.ok()?.0;
        self.ends.lock().await.insert(key, end.clone());
        end
    }

    /// The end of a placement, and warnings about it. What it needs fails over first. `depth` placements wait for it.
    async fn simulate(
        &self,
        proposal: Proposal,
        depth: usize,
    ) -> Result<(Option<OutageEndState>, Vec<String>), Failure> {
        let (key, filter) = (ObjectKey::of(&proposal.placement), proposal.filter.clone());
        let failed = |error| api_failure(&format!("reading {}", placement_text(&key)), &error);
        let mut proposed = self
            .others
            .clone()
            .with_default_namespace(&key.namespace)
            .proposed;
        proposed.placements = self.changed.iter().map(|it| it.placement.clone()).collect();
        let has_new_class = class_of(&proposal.placement).is_some_and(|it| proposed.has_class(it));
        let is_changed = has_new_class || self.is_changed(&key);
        let read = forecast::gates::read_with_state(self.client, proposal, proposed).await;
        let (mut live, mut gates) = read.map_err(failed)?;
        for other in self
            .dependencies_of(&live.picture.placement, &gates)
            .await?
        {
            if depth < DEEPEST
                && let Some(end) = self.simulate_dependency(&other, &filter, depth + 1).await
            {
                end.expose_to_placement(&other, &mut live, &mut gates);
            }
        }
        let warnings = gates
            .warnings()
            .iter()
            .map(|text| format!("placement {key}: {text}"));
        let (warnings, outage) = (warnings.collect(), Arc::clone(&self.outage));
        let simulate = move || outage.simulate(live, &gates, is_changed);
        Ok((clock::spawn_blocking("plan", simulate).await?, warnings))
    }
}

async fn build_outage(client: &Client, without: &BTreeSet<String>) -> Result<Outage, Failure> {
    let found = once::list::<MemberCluster>(&Api::all(client.clone()), None).await;
    let found = found.context(READING)?;
    if let Some(cluster) = found
        .unreadable
        .iter()
        .find(|it| without.contains(&it.key.name))
    {
        return Err(line(&cluster.to_string()).into());
    }
    let fleet: Vec<_> = found.objects.into_iter().map(Arc::new).collect();
    let is_unknown = |name: &&String| fleet.iter().all(|cluster| cluster.name_any() != **name);
    if let Some(name) = without.iter().find(is_unknown) {
        let name = line(name);
        return Err(format!(
            "{name} is not in the fleet; to list the clusters: kubectl get memberclusters"
        )
        .into());
    }
    Ok(Outage::of(&fleet, without.clone(), clock::now()))
}

fn effect_placement_key(effect: &Effect) -> ObjectKey {
    ObjectKey::namespaced(
        effect.namespace.as_deref().unwrap_or_default(),
        &effect.name,
    )
}

/// The moves that start, such as `east to west in 5m`.
fn started_moves(effect: &Effect) -> Vec<String> {
    let started = effect.moves.moves.iter().filter(|it| it.phase == "Started");
    let routes = started.map(|step| {
        let to = step.to.as_deref().unwrap_or("the others");
        format!("{} to {to}{}", step.from, moves::delay_suffix(step))
    });
    routes.collect()
}

fn describe_moves(effect: &Effect) -> String {
    let routes = started_moves(effect).join(", ");
    if routes.is_empty() {
        "-".to_owned()
    } else {
        routes
    }
}

//! What users do with an app.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_simulator::text;

use super::World;
use crate::apps::{API, Manifest, annotate, gadget_definition, path};
use crate::fleet::{MEMBERS, apply, ask, merge};
use crate::net::once_in;
use crate::oracle::data::DELETE_DATA;
use crate::oracle::history::{Event, Phase};
use crate::oracle::rules::Rules;
use crate::oracle::verdicts::Situation;
use crate::oracle::view::{self, name_of};
use crate::oracle::{STRANGER, Sight};
use crate::script::{Act, Feature, Name, Pruned, Quality, Trait, Tuning};
use crate::wish::{Image, Wish};

pub(super) const REBALANCE: &str = "windlass.dev/rebalance";

impl World {
    pub(super) fn install_definitions(&self) {
        if self
            .script
            .apps
            .values()
            .any(crate::script::App::has_gadget)
        {
            let definition = gadget_definition();
            for (_, server) in self.stage.fleet.servers() {
                apply(server, &path(&definition), &definition);
            }
        }
    }

    pub(super) async fn create(&mut self, name: Name) {
        let (wish, oracle) = (Wish::new(name, &self.script), &self.stage.oracle);
        oracle.watch(&wish, self.rules(&wish));
        oracle.add(wish.name, Event::Class(wish.class));
        oracle.add(wish.name, Event::Published(wish.image().tag));
        for member in self.stage.fleet.members() {
            let runs = wish.has(Feature::Running) && member == MEMBERS[0];
            let objects = [
                (runs || wish.has(Feature::Namespaced), wish.namespace()),
                (runs, wish.deployment()),
            ];
            for (_, object) in objects.iter().filter(|(is_there, _)| *is_there) {
                apply(self.stage.fleet.server(member), &path(object), object);
            }
            if runs {
                oracle.add(wish.name, Event::Forgotten(member, wish.version(member)));
                clock::sleep(Duration::from_secs(5)).await;
            }
        }
        if wish.has(Feature::Late) {
            return self.write(&wish, wish.content()).await;
        }
        let content = wish.content();
        self.place(wish, content).await;
    }

    pub(super) fn rules(&self, wish: &Wish) -> Rules {
        Rules::of(&wish.app, self.script.fleet.dice)
    }

    /// Applies and deletes manifests. Their order is the safe one, unless the script says otherwise.
    async fn write(&mut self, wish: &Wish, mut manifests: Vec<Manifest>) {
        let is_shuffled = self.script.fleet.with.contains(&Trait::AnyOrder);
        // The API server refuses an object before its Namespace, and an Addon's render comes from the hub.
        let is_fixed = |it: &Manifest| {
            it.object["kind"] == "Namespace"
                || it.object["kind"] == "Addon"
                || name_of(&it.object) == "render"
        };
        manifests.sort_by_key(|it| is_shuffled && !is_fixed(it));
        while !manifests.is_empty() {
            let may_choose = is_shuffled && !is_fixed(&manifests[0]);
            let choices = if may_choose { manifests.len() } else { 1 };
            let at = if choices > 1 {
                self.random.below(choices as u64)
            } else {
                0
            };
            self.apply(&manifests.remove(usize::try_from(at).unwrap()));
            if may_choose && once_in(&mut self.random, 5) {
                self.stage.oracle.look(&self.stage.fleet, Sight::User);
                clock::sleep(Duration::from_millis(self.random.below(3000))).await;
                self.stage.oracle.count(Situation::AppliedSlowly);
                self.stage.oracle.add(wish.name, Event::Edited);
            }
        }
        self.stage.oracle.look(&self.stage.fleet, Sight::User);
    }

    pub(super) fn apply(&self, manifest: &Manifest) {
        let object = &manifest.object;
        match manifest.is_wanted {
            true => self.stage.fleet.apply(&path(object), object),
            false => self.stage.fleet.delete(&path(object)),
        }
        if let Some(status) = object.get("status") {
            merge(
                self.hub(),
                &(path(object) + "/status"),
                &json!({ "status": status }),
            );
        }
    }

    /// Applies what makes a version.
    pub(super) async fn publish(&mut self, wish: &Wish, event: Event) {
        self.stage.oracle.expect(wish);
        self.stage.oracle.add(wish.name, event);
        let mut content = wish.content();
        let late = self.hold_back(wish, &mut content);
        self.write(wish, content).await;
        self.list_envelopes(wish);
        if let Some(late) = late {
            self.stage.oracle.look(&self.stage.fleet, Sight::User);
            clock::sleep(Duration::from_secs(15)).await;
            self.stage.oracle.add(wish.name, Event::Edited);
            self.write(wish, vec![late]).await;
        }
    }

    /// Takes out what reaches the hub only after the placement of a folder: its Secret, or an envelope without the
    /// edit of a tool.
    fn hold_back(&self, wish: &Wish, content: &mut Vec<Manifest>) -> Option<Manifest> {
        let turn = wish.has(Feature::Folder).then_some(wish.images.len() % 3)?;
        if turn == 2 {
            self.stage.oracle.count(Situation::SecretAwaited);
            return content
                .extract_if(.., |it| it.object["kind"] == "Secret")
                .next();
        }
        let envelope = content
            .iter_mut()
            .find(|it| turn == 0 && name_of(&it.object).ends_with("-left"))?;
        let object = envelope.object.clone();
        envelope.object["data"]["a"]["data"]["version"] = json!("edited");
        self.stage.oracle.count(Situation::EnvelopeEdited);
        Some(Manifest {
            object,
            is_wanted: true,
        })
    }

    fn list_envelopes(&self, wish: &Wish) {
        if wish.has(Feature::Listed) && wish.is_placed {
            let placement = wish.placement();
            let spec =
                json!({ "spec": { "resourceSelectors": placement["spec"]["resourceSelectors"] } });
            merge(self.hub(), &path(&placement), &spec);
        }
    }

    /// Applies the placement and its class.
    pub(super) async fn configure(&mut self, wish: &Wish) {
        self.configure_with(wish, Vec::new()).await;
    }

    async fn configure_with(&mut self, wish: &Wish, mut manifests: Vec<Manifest>) {
        self.stage.oracle.expect(wish);
        self.stage.oracle.add(wish.name, Event::Class(wish.class));
        manifests.extend(wish.rollout(&self.rules(wish)));
        self.write(wish, manifests).await;
    }

    /// Returns none if the act is not possible now.
    pub(super) async fn act(&mut self, name: Name, act: Act) -> Option<()> {
        let mut wish = self.stage.oracle.wish(name.text())?;
        match act {
            Act::Place => self.place(wish, Vec::new()).await?,
            Act::DeleteOrphans => self.delete_orphans(&wish).await?,
            Act::Publish { .. }
            | Act::Revert
            | Act::Rotate
            | Act::Override { .. }
            | Act::DropConfig => self.change(wish, act).await?,
            Act::Scale { total } => {
                wish.total = wish.app.divide.and(Some(total))?;
                self.stage.oracle.expect(&wish);
                self.write(&wish, wish.content()).await;
                if wish.has(Feature::Folder) {
                    self.list_envelopes(&wish);
                }
            }
            _ if !wish.is_placed => return None,
            Act::Remove => self.remove(wish).await,
            Act::RemoveWithData => {
                self.name_data(&*view::placement(self.hub(), wish.name)?);
                self.remove(wish).await;
            }
            Act::Recreate { what, seconds } => {
                self.recreate(wish, what, Duration::from_secs(seconds))
                    .await?;
            }
            Act::Weigh { .. }
            | Act::Exclude { .. }
            | Act::Select { .. }
            | Act::Pick { .. }
            | Act::ToggleDisposable
            | Act::Class { .. } => {
                self.reconfigure(wish, act).await?;
            }
            Act::Stranger { member } => self.add_stranger(&wish, self.member(member)?)?,
            Act::Run => self.run(&wish)?,
            Act::RunIndex => self.run_index(&wish)?,
            Act::StopRun | Act::ResumeRun | Act::DeleteRun => self.steer(&wish, act).await?,
            Act::Rollback
            | Act::RollbackNow
            | Act::Pause
            | Act::Resume
            | Act::Abort
            | Act::Retry
            | Act::Skip { .. }
            | Act::History => self.decide(&wish, act).await?,
            Act::Sync => self.replace_placement(&wish)?,
            Act::DeleteBinding { member } => {
                let member = self.member(member)?;
                let bindings = view::bindings(&self.stage.fleet, wish.name);
                self.delete_binding(&wish, bindings.iter().find(|it| it.cluster == member)?);
            }
            Act::Evict { member } => self.evict(&wish, self.member(member)?, &json!({}))?,
            Act::EvictWithData { member } => {
                let uid = &view::placement(self.hub(), wish.name)?["metadata"]["uid"];
                self.evict(&wish, self.member(member)?, &json!({ DELETE_DATA: uid }))?;
            }
            Act::Rebalance { from, to } => {
                self.rebalance(&wish, self.member(from)?, self.member(to)?);
            }
            Act::Await { member } => {
                let member = self.member(member)?;
                let has_it = |it: view::Deployed| it.is_ready && it.version == wish.version(member);
                until(|| view::deployed(&self.stage.fleet, &wish, member).is_some_and(has_it))
                    .await?;
            }
        }
        Some(())
    }

    /// Lets the deletion of a placement or the purge of a cluster delete data.
    pub(super) fn name_data(&self, subject: &Value) {
        annotate(
            self.hub(),
            &path(subject),
            DELETE_DATA,
            &subject["metadata"]["uid"],
        );
    }

    fn rebalance(&self, wish: &Wish, from: &str, to: &str) {
        let request = json!({ "moves": [{ "from": from, "to": to }] }).to_string();
        annotate(
            self.hub(),
            &path(&wish.placement()),
            REBALANCE,
            &json!(request),
        );
    }

    async fn reconfigure(&mut self, mut wish: Wish, act: Act) -> Option<()> {
        match act {
            Act::Weigh { member, weight } => {
                wish.weights.insert(self.member(member)?, weight);
            }
            Act::Exclude { member } => wish.excluded = self.member(member),
            Act::Select { first, last } => wish.stages = first..=last,
            Act::Pick { count } => wish.app.pick = Some(wish.app.pick.and(Some(count))?),
            Act::Class { edit } => wish.class = edit,
            Act::ToggleDisposable => wish.app.with = &wish.app.with ^ &[Feature::Disposable].into(),
            _ => return None,
        }
        wish.eligible().first()?;
        self.configure(&wish).await;
        Some(())
    }

    pub(super) fn delete_binding(&self, wish: &Wish, binding: &view::Bound) {
        self.note(|| format!("USER deletes the binding of {}", binding.cluster));
        self.stage.oracle.unbind(wish.name, binding);
        self.stage.fleet.delete(&path(&binding.object));
        self.stage.oracle.look(&self.stage.fleet, Sight::User);
    }

    /// Applies the placement together with `content`.
    async fn place(&mut self, mut wish: Wish, content: Vec<Manifest>) -> Option<()> {
        if wish.is_placed {
            return None;
        }
        until(|| view::placement(self.hub(), wish.name).is_none()).await?;
        wish.is_placed = true;
        self.configure_with(&wish, content).await;
        if wish.has(Feature::ManualRuns) {
            self.run(&wish);
        }
        Some(())
    }

    async fn remove(&mut self, mut wish: Wish) {
        wish.is_placed = false;
        self.stage.oracle.add(wish.name, Event::Paused(false));
        // Some users have their runs beside the placement, and delete both.
        if once_in(&mut self.random, 2) {
            for run in view::runs_of(self.hub(), wish.name) {
                self.stage.fleet.delete(&path(&run));
            }
        }
        self.configure(&wish).await;
    }

    async fn recreate(&mut self, wish: Wish, what: Pruned, pause: Duration) -> Option<()> {
        let kind = match what {
            Pruned::Config => "ConfigMap",
            Pruned::Claim => "PersistentVolumeClaim",
            Pruned::Placement => {
                self.remove(wish.clone()).await;
                clock::sleep(pause).await;
                return self
                    .place(
                        Wish {
                            is_placed: false,
                            ..wish
                        },
                        Vec::new(),
                    )
                    .await;
            }
        };
        let mut content = wish.content().into_iter();
        let object = content
            .find(|it| it.is_wanted && it.object["kind"] == kind)?
            .object;
        for is_wanted in [false, true] {
            self.stage.oracle.add(wish.name, Event::Edited);
            if is_wanted {
                self.stage.oracle.add(wish.name, Event::Recreated);
            }
            let object = object.clone();
            self.write(&wish, vec![Manifest { object, is_wanted }])
                .await;
            clock::sleep(pause * u32::from(!is_wanted)).await;
        }
        Some(())
    }

    async fn change(&mut self, mut wish: Wish, act: Act) -> Option<()> {
        let number = self.next_number();
        if let Act::Publish {
            quality: Quality::Bad,
        }
        | Act::Override {
            quality: Quality::Bad,
            ..
        } = act
        {
            wish.bad.insert(number);
        }

        let images = wish.images.len();
        match act {
            Act::Publish { quality } => {
                wish.images.push(Image {
                    tag: number,
                    quality,
                });
                wish.has_config = true;
            }
            Act::Revert => {
                wish.images.push(wish.images[images.checked_sub(2)?]);
                let (image, newest) = (wish.image().tag, number - 1);
                self.stage
                    .oracle
                    .add(wish.name, Event::Reverted { image, newest });
            }
            Act::Override {
                kind: Tuning::Namespace,
                ..
            } => wish.cluster_tuning = number,
            Act::Override { kind, .. } => wish.tuning = Some((number, kind)),
            Act::DropConfig => wish.has_config = false,
            _ => wish.secret = number,
        }
        if matches!(act, Act::Override { .. }) {
            self.stage.oracle.add(wish.name, Event::Overridden(number));
        }
        let is_image = wish.images.len() > images;
        self.publish(
            &wish,
            if is_image {
                Event::Published(wish.image().tag)
            } else {
                Event::Edited
            },
        )
        .await;
        Some(())
    }

    /// Creates a run for the latest version.
    pub(super) fn run(&mut self, wish: &Wish) -> Option<()> {
        self.create_run(wish, None)
    }

    /// Creates a run that names the latest index.
    fn run_index(&mut self, wish: &Wish) -> Option<()> {
        let latest = view::latest_snapshots(self.hub(), wish.name).pop()?;
        self.create_run(wish, latest.rsplit('-').nth(1))
    }

    fn create_run(&mut self, wish: &Wish, index: Option<&str>) -> Option<()> {
        let name = wish
            .app
            .is_staged()
            .then(|| format!("{}-run-{}", wish.name, self.next_number()))?;
        let mut spec = json!({ "placementName": wish.name, "stagedRolloutStrategyName": wish.name, "state": "Run" });
        if let Some(index) = index {
            spec["resourceSnapshotIndex"] = index.into();
        }
        let run = wish.scoped("StagedUpdateRun", &name, &spec);
        self.note(|| format!("USER creates {name}"));
        self.stage.fleet.apply(&path(&run), &run);
        Some(())
    }

    pub(super) async fn steer(&self, wish: &Wish, act: Act) -> Option<()> {
        let open = || Some(reference(&*view::open_run(self.hub(), wish.name)?));
        let command = match act {
            Act::StopRun => format!("run stop {}", open()?),
            Act::ResumeRun => format!("run resume {}", open()?),
            _ => {
                let mut runs = view::runs_of(self.hub(), wish.name);
                runs.retain(|it| view::phase(&it["status"]) != Phase::Succeeded);
                runs.iter()
                    .for_each(|it| self.stage.fleet.delete(&path(it)));
                return runs.first().map(drop);
            }
        };
        self.windlass(&command).await.ok()
    }

    /// Only a ClusterResourcePlacement can be evicted.
    fn evict(&mut self, wish: &Wish, member: &'static str, annotations: &Value) -> Option<()> {
        if wish.has(Feature::Namespaced) {
            return None;
        }
        let mut spec = json!({ "placementName": wish.name, "clusterName": member });
        if once_in(&mut self.random, 2) {
            spec["retry"] = json!("WhenAllowed");
        }
        let eviction = json!({ "apiVersion": API, "kind": "ClusterResourcePlacementEviction",
            "metadata": { "name": format!("eviction-{}", self.next_number()), "annotations": annotations },
            "spec": spec });
        self.stage.fleet.apply(&path(&eviction), &eviction);
        Some(())
    }

    fn add_stranger(&self, wish: &Wish, member: &'static str) -> Option<()> {
        let object =
            json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": STRANGER } });
        let collection = format!("/api/v1/namespaces/{}/configmaps", wish.name);
        let (is_refused, made) = ask(
            self.stage.fleet.server(member),
            "POST",
            &collection,
            "application/json",
            &object,
        );
        (!is_refused).then(|| {
            self.stage
                .oracle
                .guard_stranger(wish.name, member, text(&made, "/metadata/uid"));
        })
    }
}

/// How commands name a placement or a run.
pub(super) fn reference(object: &Value) -> String {
    match text(object, "/metadata/namespace") {
        "" => name_of(object).to_owned(),
        namespace => format!("{namespace}/{}", name_of(object)),
    }
}

/// Waits for up to four minutes.
pub(super) async fn until(is_so: impl Fn() -> bool) -> Option<()> {
    for _ in 0..480 {
        if is_so() {
            return Some(());
        }
        clock::sleep(Duration::from_millis(500)).await;
    }
    None
}

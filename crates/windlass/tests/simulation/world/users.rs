//! What users do with an app.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_sim::text;

use super::World;
use crate::apps::{API, Manifest, annotate, gadget_definition, path};
use crate::fleet::{Delivery, MEMBERS, apply, ask};
use crate::net::once_in;
use crate::oracle::history::{Event, Phase};
use crate::oracle::rules::Rules;
use crate::oracle::view::{self, name_of};
use crate::oracle::{Licence, STRANGER};
use crate::script::{Act, Feature, Name, Quality, Tuning};
use crate::wish::{Image, Wish};

pub const REBALANCE: &str = "windlass.dev/rebalance";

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
        self.write(wish.content());
        if !wish.has(Feature::Late) {
            self.act(name, Act::Place).await;
        }
    }

    pub(super) fn rules(&self, wish: &Wish) -> Rules {
        Rules::of(&wish.app, self.script.fleet.dice)
    }

    pub(super) fn write(&self, manifests: Vec<Manifest>) {
        for Manifest { object, is_wanted } in manifests {
            match is_wanted {
                true => self.stage.fleet.apply(&path(&object), &object),
                false => self.stage.fleet.delete(&path(&object)),
            }
            if let Some(status) = object.get("status") {
                let status = serde_json::json!({ "status": status });
                crate::fleet::merge(self.hub(), &(path(&object) + "/status"), &status);
            }
        }
    }

    /// Applies what makes a version.
    pub(super) fn publish(&self, wish: &Wish, event: Event) {
        self.stage.oracle.expect(wish);
        self.stage.oracle.add(wish.name, event);
        self.write(wish.content());
        if wish.has(Feature::Listed) && wish.is_placed {
            let placement = wish.placement();
            let spec = serde_json::json!({ "spec": { "resourceSelectors": placement["spec"]["resourceSelectors"] } });
            crate::fleet::merge(self.hub(), &path(&placement), &spec);
        }
    }

    /// Applies the placement and its class.
    pub(super) fn configure(&self, wish: &Wish) {
        self.stage.oracle.expect(wish);
        self.stage.oracle.add(wish.name, Event::Class(wish.class));
        self.write(wish.rollout(&self.rules(wish)));
    }

    /// Returns none if the act is not possible now.
    pub(super) async fn act(&mut self, name: Name, act: Act) -> Option<()> {
        let mut wish = self.stage.oracle.wish(name.text())?;
        match act {
            Act::Place => self.place(wish).await?,
            Act::Publish { .. }
            | Act::Revert
            | Act::Rotate
            | Act::Override { .. }
            | Act::DropConfig => self.change(wish, act)?,
            Act::Scale { total } => {
                wish.total = wish.app.divide.and(Some(total))?;
                self.stage.oracle.expect(&wish);
                self.write(wish.content());
            }
            _ if !wish.is_placed => return None,
            Act::Remove => self.remove(wish),
            Act::Weigh { member, weight } => {
                wish.weights.insert(self.member(member)?, weight);
                self.configure(&wish);
            }
            Act::Exclude { member } => {
                wish.excluded = self.member(member);
                wish.eligible().first()?;
                self.stage.oracle.allow(wish.name, Licence::Reschedule);
                self.configure(&wish);
            }
            Act::Class { edit } => self.configure(&Wish {
                class: edit,
                ..wish
            }),
            Act::Stranger { member } => self.add_stranger(&wish, self.member(member)?)?,
            Act::Run => self.run(&wish)?,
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
                let binding = view::bindings(self.hub(), wish.name)
                    .into_iter()
                    .find(|it| it.cluster == member)?;
                self.stage
                    .oracle
                    .allow(wish.name, Licence::Remove(Some(member)));
                self.stage.fleet.delete(&path(&binding.object));
                self.has_orphans = true;
            }
            Act::Evict { member } => self.evict(&wish, self.member(member)?)?,
            Act::Rebalance { from, to } => {
                let request =
                    json!({ "moves": [{ "from": self.member(from)?, "to": self.member(to)? }] });
                self.stage.oracle.allow(wish.name, Licence::Rebalance);
                annotate(
                    self.hub(),
                    &path(&wish.placement()),
                    REBALANCE,
                    &json!(request.to_string()),
                );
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

    async fn place(&mut self, mut wish: Wish) -> Option<()> {
        if wish.is_placed {
            return None;
        }
        until(|| view::placement(self.hub(), wish.name).is_none()).await?;
        wish.is_placed = true;
        self.configure(&wish);
        if wish.has(Feature::ManualRuns) {
            self.run(&wish);
        }
        Some(())
    }

    fn remove(&self, mut wish: Wish) {
        wish.is_placed = false;
        self.stage.oracle.allow(wish.name, Licence::Remove(None));
        self.stage.oracle.add(wish.name, Event::Paused(false));
        for run in view::runs_of(self.hub(), wish.name) {
            self.stage.fleet.delete(&path(&run));
        }
        self.configure(&wish);
    }

    fn change(&mut self, mut wish: Wish, act: Act) -> Option<()> {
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
        if act == Act::Rotate {
            self.stage.oracle.add(wish.name, Event::Rotated);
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
                self.stage.oracle.allow(wish.name, Licence::GoBack);
            }
            Act::Override {
                kind: Tuning::Namespace,
                ..
            } => wish.cluster_tuning = number,
            Act::Override { kind, .. } => wish.tuning = Some((number, kind)),
            Act::DropConfig => wish.has_config = false,
            _ => wish.secret = number,
        }
        let is_image = wish.images.len() > images;
        self.publish(
            &wish,
            if is_image {
                Event::Published(wish.image().tag)
            } else {
                Event::Edited
            },
        );
        Some(())
    }

    /// Creates a run for the latest version.
    pub(super) fn run(&mut self, wish: &Wish) -> Option<()> {
        let name = wish
            .app
            .is_staged()
            .then(|| format!("{}-run-{}", wish.name, self.next_number()))?;
        let spec = json!({ "placementName": wish.name, "stagedRolloutStrategyName": wish.name, "state": "Run" });
        let run = wish.scoped("StagedUpdateRun", &name, &spec);
        self.note(|| format!("USER creates {name}"));
        self.stage.fleet.apply(&path(&run), &run);
        Some(())
    }

    pub(super) async fn steer(&self, wish: &Wish, act: Act) -> Option<()> {
        let open = || Some(reference(&*view::open_run(self.hub(), wish.name)?));
        let command = match act {
            Act::StopRun => format!("run stop {}", open()?),
            Act::ResumeRun => {
                let runs = view::runs_of(self.hub(), wish.name);
                let created = |run: &Value| text(run, "/metadata/creationTimestamp").to_owned();
                let own = created(&*view::open_run(self.hub(), wish.name)?);
                // A run that was stopped before it began may be older than what the clusters have.
                if runs.iter().any(|it| created(it) > own) {
                    self.stage.oracle.allow(wish.name, Licence::GoBack);
                }
                format!("run resume {}", open()?)
            }
            _ => {
                let runs = view::runs_of(self.hub(), wish.name);
                for run in runs
                    .iter()
                    .filter(|it| view::phase(&it["status"]) != Phase::Succeeded)
                {
                    self.stage.fleet.delete(&path(run));
                }
                return Some(());
            }
        };
        self.windlass(&command).await.ok()
    }

    /// Only a ClusterResourcePlacement can be evicted.
    fn evict(&mut self, wish: &Wish, member: &'static str) -> Option<()> {
        if wish.has(Feature::Namespaced) {
            return None;
        }
        let mut spec = json!({ "placementName": wish.name, "clusterName": member });
        if once_in(&mut self.random, 2) {
            spec["retry"] = json!("WhenAllowed");
        }
        let eviction = json!({ "apiVersion": API, "kind": "ClusterResourcePlacementEviction",
            "metadata": { "name": format!("eviction-{}", self.next_number()) }, "spec": spec });
        self.stage.oracle.allow(wish.name, Licence::Evict(member));
        self.stage.fleet.apply(&path(&eviction), &eviction);
        Some(())
    }

    /// KubeFleet's agent deletes a Namespace with everything in it. The hub may also have found the Namespace empty
    /// just before, so users only choose a cluster that the app is not leaving.
    fn add_stranger(&self, wish: &Wish, member: &'static str) -> Option<()> {
        let is_kubefleet = self
            .script
            .members
            .iter()
            .any(|it| it.delivery == Delivery::KubeFleet);
        view::bindings(self.hub(), wish.name)
            .iter()
            .find(|it| it.cluster == member && !it.is_leaving() && !is_kubefleet)?;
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
                .guard_stranger(wish.name, member, Some(text(&made, "/metadata/uid")));
        })
    }
}

/// How commands name a placement or a run.
pub fn reference(object: &Value) -> String {
    match text(object, "/metadata/namespace") {
        "" => name_of(object).to_owned(),
        namespace => format!("{namespace}/{}", name_of(object)),
    }
}

/// Waits for up to four minutes.
async fn until(is_so: impl Fn() -> bool) -> Option<()> {
    for _ in 0..480 {
        if is_so() {
            return Some(());
        }
        clock::sleep(Duration::from_millis(500)).await;
    }
    None
}

//! The users of apps whose placements share objects.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_cluster::simulated::Random;
use windlass_plan::selection::rules::ApiFilter;

use super::controllers;
use super::objects::{Key, Kind, Object, WIDGET_CRD, crd};
use super::placements::{ENVS, Override, Spec};
use crate::fleet::{Fleet, HUB, apply, ask};
use crate::net::{Net, once_in, one_of};
use crate::oracle::deletions::Deletions;
use crate::oracle::deletions::finding::Finding;
use crate::oracle::deletions::model::{Flags, Model};
use crate::script::{Rearrangement, Setting, Trait};
use crate::world::Stage;
use crate::world::hubs::Hubs;
use crate::world::troubles::Troubles;

/// The contents of a Namespace that a user has deleted on the hub.
#[derive(Default)]
pub(crate) struct Deleted {
    pub objects: BTreeMap<Key, Object>,
    pub overrides: BTreeMap<Key, Override>,
}

pub(crate) struct Sharing {
    pub fleet: Fleet,
    pub net: Arc<Net>,
    pub oracle: Arc<Deletions>,
    pub random: Random,
    hubs: Hubs,
    pub troubles: Troubles,
    /// Whether the wall clock may skip hours between two steps.
    pub may_skip: bool,
    /// The last number that was used in a name or as a version.
    counter: u64,
    /// The correct settings of placements that have a typo.
    pub mistyped: BTreeMap<String, Spec>,
    pub deleted_apps: BTreeMap<String, Deleted>,
}

pub(crate) fn filter(flags: Flags) -> ApiFilter {
    match flags {
        Flags::Default => ApiFilter::default(),
        Flags::EnableWorkload => ApiFilter::default().with_hub_workloads(true),
        Flags::SkipSecrets => ApiFilter::new("v1/Secret", "").unwrap(),
        Flags::AllowFewKinds => {
            ApiFilter::new("", "v1/Namespace,ConfigMap,Service;apps/v1/Deployment").unwrap()
        }
    }
}

impl Sharing {
    pub(crate) fn new(stage: &Stage, hubs: &Hubs, troubles: &Troubles, setting: &Setting) -> Self {
        Self {
            fleet: stage.fleet.clone(),
            net: Arc::clone(&stage.net),
            oracle: Arc::clone(&stage.oracle.deletions),
            random: Random(setting.dice ^ 0x5a4e_d000),
            hubs: hubs.clone(),
            troubles: troubles.clone(),
            may_skip: setting.with.contains(&Trait::LooseClock),
            counter: 0,
            mistyped: BTreeMap::new(),
            deleted_apps: BTreeMap::new(),
        }
    }

    /// Starts the clusters' controllers, and places a few apps.
    pub(crate) async fn begin(&mut self) {
        let (oracle, fleet) = (Arc::clone(&self.oracle), self.fleet.clone());
        drop(clock::spawn(
            "oracle",
            async move { oracle.watch(&fleet).await },
        ));
        let (oracle, fleet, net) = (
            Arc::clone(&self.oracle),
            self.fleet.clone(),
            Arc::clone(&self.net),
        );
        drop(clock::spawn("controllers", async move {
            controllers::run(&fleet, &net, &oracle).await;
        }));
        for (_, server) in self.fleet.servers() {
            apply(server, WIDGET_CRD, &crd(Kind::Widget));
        }
        let has_operator = once_in(&mut self.random, 2);
        if has_operator {
            self.fleet
                .apply(&Key::definition().path(), &crd(Kind::Database));
        }
        for (member, env) in self.fleet.members().into_iter().zip([0, 1, 0, 0, 1]) {
            self.label_cluster(member, ENVS[env]);
        }
        self.sleep(1000, 2000).await;
        if has_operator {
            self.create_operator();
        }
        for _ in 0..=self.random.below(4) / 3 {
            self.create_app();
        }
    }

    pub(crate) fn kill_hubs(&self) {
        self.hubs.kill();
    }

    /// Returns none if the step is not possible now.
    pub(crate) async fn step(&mut self, what: Rearrangement, dice: u64) -> Option<()> {
        use Rearrangement as It;
        self.random = Random(dice);
        match what {
            It::ChangeObject => self.change_object(),
            It::AddObject => self.add_object(),
            It::DeleteObject => self.delete_object().await,
            It::Release => self.release().await,
            It::BreakStatefulSet => self.break_stateful_set().await,
            It::RecreateClaim => self.recreate_claim().await,
            It::ReplaceObject => self.replace_object(),
            It::ToggleOverride => self.toggle_override(),
            It::DeleteApp => self.delete_app(),
            It::RestoreApp => self.restore_app(),
            It::Rename => self.rename().await,
            It::Split => self.split().await,
            It::Merge => self.merge().await,
            It::MoveObject => self.move_object(),
            It::ShareNamespace => self.share_namespace(),
            It::ChangePolicy => self.change_policy(),
            It::MistypePolicy => self.mistype_policy().await,
            It::DeletePlacement => self.delete_any_placement(),
            It::Orphan => self.orphan(),
            It::Unprotect => self.unprotect_any(),
            It::RelabelCluster => self.relabel_cluster(),
            It::Drain => self.drain().await,
            It::ToggleCrd => self.toggle_crd().await,
            It::ChangeFlags => self.change_flags(),
            It::AddForeignObject => self.add_foreign_object().await,
            It::MistypeSelectors => self.mistype_selectors().await,
            It::Narrow => self.narrow().await,
            It::Repack => self.repack().await,
            It::Mislabel => self.mislabel().await,
            It::OverrideData => self.override_data().await,
            It::DeleteOperator => self.delete_operator().await,
            It::DeleteWithData => self.delete_any_with_data(),
        }
    }

    pub(crate) fn findings(&self) -> Vec<Finding> {
        self.oracle.state().findings.clone()
    }

    /// Sleeps for a random number of milliseconds.
    pub(crate) async fn sleep(&mut self, least: u64, most: u64) {
        clock::sleep(Duration::from_millis(
            least + self.random.below(most - least),
        ))
        .await;
    }

    /// Pauses for a random time: not at all, while the hub is still working, or until it is probably done.
    pub(crate) async fn pause(&mut self) {
        match self.random.below(5) {
            0 => {}
            1 => self.sleep(1, 300).await,
            2 => self.sleep(300, 5000).await,
            _ => self.sleep(5000, 45_000).await,
        }
    }

    pub(crate) fn next_number(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&Model) -> T) -> T {
        read(&self.oracle.state().model)
    }

    /// Logs a user action, and records it in the oracle's model.
    pub(crate) fn edit(&self, what: &str, change: impl FnOnce(&mut Model)) {
        self.net.note(|| format!("USER {what}"));
        self.oracle.state().edit(change);
    }

    pub(crate) fn pick<T>(&mut self, mut choices: Vec<T>) -> Option<T> {
        let count = u64::try_from(choices.len())
            .ok()
            .filter(|count| *count > 0)?;
        Some(choices.swap_remove(usize::try_from(self.random.below(count)).ok()?))
    }

    pub(crate) fn any_member(&mut self) -> &'static str {
        one_of(&mut self.random, &self.fleet.members())
    }

    /// Sends a merge patch to the hub. The object may be gone.
    pub(crate) fn patch(&self, path: &str, patch: &Value) {
        ask(
            self.fleet.server(HUB),
            "PATCH",
            path,
            "application/merge-patch+json",
            patch,
        );
    }

    pub(crate) fn delete_on(&self, server: &str, path: &str) {
        ask(
            self.fleet.server(server),
            "DELETE",
            path,
            "application/json",
            &json!({}),
        );
    }

    pub(crate) fn get(&self, path: &str) -> Option<Value> {
        let (is_refused, object) = ask(
            self.fleet.server(HUB),
            "GET",
            path,
            "application/json",
            &Value::Null,
        );
        (!is_refused).then_some(object)
    }
}

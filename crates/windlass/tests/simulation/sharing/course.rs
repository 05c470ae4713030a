//! One simulation: a few apps, and random user actions with pauses and faults between them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::simulated::{self, Process, Random};
use windlass_hub::{ApiFilter, HubOptions};

use super::controllers;
use super::finding::Finding;
use super::model::{Flags, Model};
use super::objects::{Key, Kind, Object, WIDGET_CRD, crd};
use super::oracle::Oracle;
use super::placements::{ENVS, Override, Spec};
use crate::agents::{Agents, Crew};
use crate::fleet::{Fleet, HUB, MEMBERS, Template, apply, ask, epoch};
use crate::net::{Net, once_in, one_of};
use crate::play::options;

/// The contents of a Namespace that a user has deleted on the hub.
#[derive(Default)]
pub struct Deleted {
    pub objects: BTreeMap<Key, Object>,
    pub overrides: BTreeMap<Key, Override>,
}

pub struct Course {
    pub fleet: Fleet,
    pub net: Arc<Net>,
    pub crew: Crew,
    pub oracle: Arc<Oracle>,
    pub random: Random,
    /// The running hub processes.
    hubs: Arc<Mutex<Vec<Process>>>,
    /// The last number that was used in a name or as a version.
    counter: u64,
    /// When the latest outage of each server ends.
    pub away_until: BTreeMap<&'static str, Instant>,
    /// The correct settings of placements that have a typo.
    pub mistyped: BTreeMap<String, Spec>,
    pub deleted_apps: BTreeMap<String, Deleted>,
}

/// Returns a hash of all requests, and the first violation.
pub async fn play(template: &Template, seed: u64, is_loud: bool) -> (u64, Option<Finding>) {
    let mut course = Course::new(template, seed, is_loud);
    course.begin(&template.kubeconfig()).await;
    for _ in 0..2 + course.random.below(7) {
        if course.finding().is_none() {
            while course.step().await.is_none() {}
            course.pause().await;
        }
    }
    let finding = course.ending().await.err();
    simulated::end();
    (course.net.course(), finding)
}

fn filter(flags: Flags) -> ApiFilter {
    match flags {
        Flags::Default => ApiFilter::default(),
        Flags::EnableWorkload => ApiFilter::default().with_hub_workloads(true),
        Flags::SkipSecrets => ApiFilter::new("v1/Secret", "").unwrap(),
        Flags::AllowFewKinds => {
            ApiFilter::new("", "v1/Namespace,ConfigMap,Service;apps/v1/Deployment").unwrap()
        }
    }
}

impl Course {
    fn new(template: &Template, seed: u64, is_loud: bool) -> Self {
        simulated::begin(epoch(), seed, BTreeMap::new());
        let (fleet, net, oracle) = (
            template.fleet_with(Agents::of(seed)),
            Arc::new(Net::new(seed, is_loud)),
            Arc::default(),
        );
        simulated::begin(epoch(), seed, net.wires(&fleet, &oracle));
        Self {
            crew: Crew::start(&fleet, &net, seed),
            fleet,
            net,
            oracle,
            random: Random(seed ^ 0x5a4e_d000),
            hubs: Arc::default(),
            counter: 0,
            away_until: BTreeMap::new(),
            mistyped: BTreeMap::new(),
            deleted_apps: BTreeMap::new(),
        }
    }

    async fn begin(&mut self, kubeconfig: &Path) {
        // The oracle is strictest on a network without faults.
        if once_in(&mut self.random, 2) {
            self.net.heal();
        }
        self.crew.disturb(&self.oracle);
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
        for (member, env) in MEMBERS.into_iter().zip([ENVS[0], ENVS[0], ENVS[1]]) {
            self.label_cluster(member, env);
        }
        for number in 0..=self.random.below(4) / 3 {
            self.supervise(number, kubeconfig.to_owned());
        }
        self.sleep(1000, 2000).await;
        if has_operator {
            self.create_operator();
        }
        for _ in 0..=self.random.below(4) / 3 {
            self.create_app();
        }
        self.sleep(5000, 40_000).await;
    }

    /// Starts a hub with the current flags whenever the last one has ended.
    fn supervise(&self, number: u64, kubeconfig: PathBuf) {
        let (net, oracle, hubs) = (
            Arc::clone(&self.net),
            Arc::clone(&self.oracle),
            Arc::clone(&self.hubs),
        );
        drop(clock::spawn("supervisor", async move {
            loop {
                let (process, filter) = (Process::default(), filter(oracle.state().model.flags));
                hubs.lock().push(process.clone());
                let options = HubOptions {
                    filter,
                    ..options(&kubeconfig)
                };
                let ended = process
                    .run(windlass_hub::run(options, std::future::pending()))
                    .await;
                process.kill();
                net.note(|| format!("hub {number} ends: {:?}", ended.ok()));
                clock::sleep(Duration::from_secs(1)).await;
            }
        }));
    }

    pub fn kill_hubs(&self) {
        self.oracle.state().restarted = Some(clock::monotonic());
        std::mem::take(&mut *self.hubs.lock())
            .iter()
            .for_each(Process::kill);
    }

    /// Takes a random step. Returns none if that step is not possible now.
    async fn step(&mut self) -> Option<()> {
        match self.random.below(58) {
            0 | 1 => self.change_object(),
            2 => self.add_object(),
            3 => self.delete_object().await,
            4 | 5 | 53 | 54 => self.release().await,
            6 | 7 => self.recreate_claim().await,
            8 => self.replace_object(),
            9 | 10 => self.toggle_override(),
            11..=13 => self.delete_app(),
            14 => self.restore_app(),
            15 | 16 => self.rename().await,
            17 | 18 => self.split().await,
            19 => self.merge().await,
            20 => self.move_object(),
            21 => self.share_namespace(),
            22 => self.change_policy(),
            23..=25 => self.mistype_policy().await,
            26 => self.delete_any_placement(),
            27 => self.orphan(),
            28 => self.unprotect_any(),
            29 => self.relabel_cluster(),
            30 | 31 => self.drain().await,
            32 | 33 => self.toggle_crd().await,
            34 | 35 => self.change_flags(),
            36 | 37 => self.add_foreign_object().await,
            38 => self.any_outage().await,
            39 | 40 => self.mistype_selectors().await,
            41 | 42 => self.narrow().await,
            43..=45 => self.repack().await,
            46..=48 => self.mislabel().await,
            49 | 50 => self.override_data().await,
            51 | 52 => self.delete_operator().await,
            55 | 56 => self.relapse().await,
            _ => {
                self.net.kill_in(self.random.below(20));
                Some(())
            }
        }
    }

    pub fn finding(&self) -> Option<Finding> {
        let of_agent = || self.crew.conduct().err().map(Finding::other);
        self.oracle.state().finding.clone().or_else(of_agent)
    }

    /// Sleeps for a random number of milliseconds.
    pub async fn sleep(&mut self, least: u64, most: u64) {
        clock::sleep(Duration::from_millis(
            least + self.random.below(most - least),
        ))
        .await;
    }

    /// Pauses for a random time: not at all, while the hub is still working, or until it is probably done.
    pub async fn pause(&mut self) {
        match self.random.below(5) {
            0 => {}
            1 => self.sleep(1, 300).await,
            2 => self.sleep(300, 5000).await,
            _ => self.sleep(5000, 45_000).await,
        }
    }

    pub fn next_number(&mut self) -> u64 {
        self.counter += 1;
        self.counter
    }

    pub fn read<T>(&self, read: impl FnOnce(&Model) -> T) -> T {
        read(&self.oracle.state().model)
    }

    /// Logs a user action, and records it in the oracle's model.
    pub fn edit(&self, what: &str, change: impl FnOnce(&mut Model)) {
        self.net.note(|| format!("USER {what}"));
        self.oracle.state().edit(change);
    }

    pub fn pick<T>(&mut self, mut choices: Vec<T>) -> Option<T> {
        let count = u64::try_from(choices.len())
            .ok()
            .filter(|count| *count > 0)?;
        Some(choices.swap_remove(usize::try_from(self.random.below(count)).ok()?))
    }

    pub fn any_member(&mut self) -> &'static str {
        one_of(&mut self.random, &MEMBERS)
    }

    /// Sends a merge patch to the hub. The object may be gone.
    pub fn patch(&self, path: &str, patch: &Value) {
        ask(
            self.fleet.server(HUB),
            "PATCH",
            path,
            "application/merge-patch+json",
            patch,
        );
    }

    pub fn delete_on(&self, server: &str, path: &str) {
        ask(
            self.fleet.server(server),
            "DELETE",
            path,
            "application/json",
            &json!({}),
        );
    }

    pub fn get(&self, path: &str) -> Option<Value> {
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

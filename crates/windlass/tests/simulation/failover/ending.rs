//! What must be true once the faults stop.

use std::time::Duration;

use windlass_cluster::clock;
use windlass_sim::text;

use super::app::{App, Deployed, bindings, deployed, on_hub};
use super::course::{Course, REBALANCE};
use crate::apps::path_of;
use crate::fleet::MEMBERS;
use crate::invariants::condition;

/// How long the hub may take to converge after the faults have stopped.
const PATIENCE: Duration = Duration::from_mins(15);
/// An idle fleet must cause no write for this long. It is longer than `returnAfter`.
const REST: u64 = 100;

impl Course {
    pub async fn ending(&mut self) -> Result<(), String> {
        self.net.note(|| "nothing fails any more".to_owned());
        self.net.heal();
        self.recover();
        self.slowness = 1;
        for at in 0..self.apps.len() {
            if self.apps[at].is_broken {
                self.publish(at, false);
            }
        }
        let end = clock::monotonic() + PATIENCE;
        while let Some(lack) = self.lasting_lack().await {
            if clock::monotonic() > end {
                return Err(lack);
            }
            self.withdraw_impossible_evictions();
            for at in 0..self.apps.len() {
                if self.needs_run(&self.apps[at]) {
                    self.start_run(at);
                }
            }
            self.wait(10).await;
        }
        let before = self.net.writes();
        clock::sleep(Duration::from_secs(REST)).await;
        match self.net.writes() - before {
            0 => self.crew.conduct(),
            writes => Err(format!("{writes} writes in an idle fleet")),
        }
    }

    /// How an app differs from its desired state, now or after a pause in which the hub may correct statuses.
    async fn lasting_lack(&mut self) -> Option<String> {
        let lack = |this: &Self| this.apps.iter().find_map(|app| this.lack(app));
        if lack(self).is_none() {
            self.wait(65).await;
        }
        lack(self)
    }

    /// If no cluster with a version would be left, the evictions wait forever.
    fn withdraw_impossible_evictions(&self) {
        let bindings = bindings(self.hub(), &self.apps[1].name);
        if bindings.iter().all(|it| it.is_leaving) {
            for eviction in on_hub(self.hub(), "clusterresourceplacementevictions") {
                let name = text(&eviction, "/metadata/name");
                self.net.note(|| format!("USER deletes {name}"));
                self.fleet
                    .delete(&path_of("clusterresourceplacementevictions", name));
            }
        }
    }

    fn needs_run(&self, app: &App) -> bool {
        bindings(self.hub(), &app.name).iter().any(|it| {
            let copy = deployed(self.fleet.server(&it.cluster), &app.name);
            !it.is_failed_over && !it.is_leaving && copy.is_none_or(|it| it.version != app.version)
        })
    }

    /// Describes how an app differs from its desired state, if it does.
    fn lack(&self, app: &App) -> Option<String> {
        let (placement, bindings) = (app.placement(&self.fleet), bindings(self.hub(), &app.name));
        let wanted = app.picks.unwrap_or(MEMBERS.len());
        let differs = |member: &&str| {
            let bound = bindings.iter().find(|it| it.cluster == *member);
            let replicas = bound.map(|it| if app.is_divided { it.count } else { app.total });
            let expected = replicas.map(|replicas| Deployed {
                version: app.version,
                replicas,
                available: replicas,
            });
            deployed(self.fleet.server(member), &app.name) != expected
        };
        let is_bound = |cluster: &String| bindings.iter().any(|it| it.cluster == *cluster);
        let why = if let Some(run) = app.open_run(&self.fleet) {
            format!("its run does not end: {}", run["status"]["conditions"])
        } else if bindings.iter().any(|it| it.is_failed_over || it.is_leaving) {
            "a move does not end".to_owned()
        } else if !placement["metadata"]["annotations"][REBALANCE].is_null() {
            "a rebalance does not end".to_owned()
        } else if bindings.len() < wanted || bindings.len() > wanted && app.on_return != "Both" {
            format!("it is not on {wanted} clusters")
        } else if !app.homes.iter().all(is_bound) {
            format!("it has not returned to {:?}", app.homes)
        } else if app.is_divided && bindings.iter().map(|it| it.count).sum::<u64>() != app.total {
            format!("its sum is not {}", app.total)
        } else if let Some(member) = MEMBERS.into_iter().find(differs) {
            format!(
                "{member} has {:?}",
                deployed(self.fleet.server(member), &app.name)
            )
        } else if condition(&placement["status"], "Ready") != "True" {
            "it is not ready".to_owned()
        } else {
            return None;
        };
        let conditions = placement["status"]["conditions"]
            .as_array()
            .into_iter()
            .flatten();
        let ours = conditions.filter(|it| !text(it, "/type").starts_with("ClusterResource"));
        let messages = Vec::from_iter(ours.map(|it| text(it, "/message")));
        Some(format!("{}: {why}; {bindings:?}; {messages:?}", app.name))
    }
}

//! What happens to members: they fail, leave, join, and change their delivery.

use std::time::Duration;

use serde_json::json;
use windlass_cluster::clock;

use super::World;
use super::prometheus::Glitch;
use super::users::until;
use crate::apps::{annotate, label, path};
use crate::fleet::{Delivery, MEMBER_CLUSTERS, join_kubefleet, merge};
use crate::oracle::health::Trouble;
use crate::oracle::rules::STAGES;
use crate::oracle::verdicts::Situation;
use crate::oracle::{PURGE, Sight, view};
use crate::script::Incident;

const LOST: &str = "windlass.dev/lost";
const CLUSTER_SINCE: &str = "windlass.dev/cluster-since";
/// A cluster with a credential provider would keep it.
const OWN_TOKEN: &str = "--short-lived-token=false";
const IMAGE: &str = "--image=windlass:1";

impl World {
    /// Returns none if the incident is not possible now.
    pub(super) async fn suffer(&mut self, member: &'static str, incident: Incident) -> Option<()> {
        match incident {
            Incident::Fail { how, seconds } => {
                self.troubles
                    .fail(member, how, Duration::from_secs(seconds))
                    .await?;
            }
            Incident::Recover => {
                self.troubles.of(member)?;
                self.troubles.recover(member);
            }
            Incident::DeclareLost => annotate(
                self.hub(),
                &format!("{MEMBER_CLUSTERS}/{member}"),
                LOST,
                &json!("true"),
            ),
            Incident::Cordon => self.windlass(&format!("cordon {member}")).await.ok()?,
            // The hub continues after the timeout.
            Incident::Drain => drop(self.windlass(&format!("drain {member} --timeout=3s")).await),
            Incident::Uncordon => self.windlass(&format!("uncordon {member}")).await.ok()?,
            Incident::Pause => self
                .windlass(&format!("pause cluster/{member}"))
                .await
                .ok()?,
            Incident::Resume => self
                .windlass(&format!("resume cluster/{member}"))
                .await
                .ok()?,
            Incident::Mislabel => label(self.hub(), member, &json!({ "name": "other" })),
            Incident::Relabel => self.label_members(),
            Incident::Leave if !self.migrating.contains(member) => {
                self.windlass(&format!("leave {member} --timeout=60s"))
                    .await
                    .ok()?;
                self.stage.oracle.count(Situation::ClusterLeft);
            }
            Incident::Purge | Incident::PurgeWithData if !self.migrating.contains(member) => {
                self.purge(member, incident == Incident::PurgeWithData)
                    .await?;
            }
            Incident::Join => self.join_missing().await,
            Incident::Migrate { to } if self.may_migrate(member, to) => {
                // A backup from before has the wrong credentials.
                (self.saved, self.empty) = Default::default();
                self.stage.fleet.set_delivery(member, to);
                self.migrating.insert(member);
                self.stage.oracle.set(member, Trouble::Migration, true);
                self.migrate(member).await;
            }
            Incident::Restore => self.restore_member(member).await?,
            Incident::Replace if self.sharing.is_none() && !self.migrating.contains(member) => {
                self.replace_member(member).await;
                self.join(member, self.stage.fleet.delivery(member)).await;
                self.label_members();
            }
            Incident::Metrics { fault, seconds } => {
                let until = clock::monotonic() + Duration::from_secs(seconds);
                self.prometheus.state.lock().glitch = Some(Glitch {
                    fault,
                    cluster: member,
                    until,
                });
            }
            Incident::Leave
            | Incident::Purge
            | Incident::PurgeWithData
            | Incident::Replace
            | Incident::Migrate { .. } => return None,
        }
        Some(())
    }

    async fn purge(&self, member: &'static str, with_data: bool) -> Option<()> {
        let find = || view::member_cluster(self.hub(), member);
        let cluster = find().filter(|it| !view::is_deleted(it))?;
        if with_data {
            self.name_data(&cluster);
        }
        annotate(self.hub(), &path(&cluster), PURGE, &json!("true"));
        self.stage.fleet.delete(&path(&cluster));
        self.stage.oracle.look(&self.stage.fleet, Sight::User);
        until(|| find().is_none()).await
    }

    /// Takes back what users have written about the clusters. A restore or a join may have brought it back.
    pub(super) async fn unmark_members(&self) {
        for member in self.stage.fleet.members() {
            let cluster = view::member_cluster(self.hub(), member).unwrap_or_default();
            if cluster["metadata"]["annotations"][LOST].is_string() {
                annotate(
                    self.hub(),
                    &format!("{MEMBER_CLUSTERS}/{member}"),
                    LOST,
                    &json!(null),
                );
            }
            if view::is_paused(&cluster) {
                drop(self.windlass(&format!("resume cluster/{member}")).await);
            }
            // The model of shared objects drains clusters, and ends that itself.
            if view::is_cordoned(&cluster) && self.sharing.is_none() {
                drop(self.windlass(&format!("uncordon {member}")).await);
            }
        }
    }

    /// Our agent replaces KubeFleet's in another way than with `migrate`.
    fn may_migrate(&self, member: &str, to: Delivery) -> bool {
        let from = self.stage.fleet.delivery(member);
        from != to
            && (from == Delivery::Push && to == Delivery::Agent || to == Delivery::Push)
            && !self.migrating.contains(member)
            && !self.unannounced.contains(member)
            && view::member_cluster(self.hub(), member).is_some_and(|it| !view::is_deleted(&it))
    }

    /// Starts a migration, or follows it again.
    pub(super) async fn migrate(&mut self, member: &'static str) {
        let to = match self.stage.fleet.delivery(member) {
            Delivery::Push => format!("push {OWN_TOKEN}"),
            _ => format!("pull {IMAGE}"),
        };
        let command = format!(
            "migrate {member} --timeout=30s {} --to {to}",
            self.credentials(member)
        );
        if self.windlass(&command).await.is_ok() {
            self.stage.oracle.count(Situation::Migrated);
            self.migrating.remove(member);
            self.stage.oracle.set(member, Trouble::Migration, false);
        }
    }

    pub(super) fn label_members(&self) {
        for (name, member) in self
            .stage
            .fleet
            .members()
            .into_iter()
            .zip(&self.script.members)
        {
            label(
                self.hub(),
                name,
                &json!({ "name": name, "stage": STAGES[member.stage] }),
            );
        }
    }

    /// Joins the clusters that are not in the fleet, or whose status asks for it. A backup may have outdated credentials.
    pub(super) async fn join_missing(&mut self) {
        for member in self.stage.fleet.members() {
            let delivery = self.stage.fleet.delivery(member);
            let asks = view::member_cluster(self.hub(), member).is_none_or(|it| match delivery {
                // An agent can't tell the hub that its token is rejected, but its log says so.
                Delivery::Agent => self.stage.net.conduct().locked_out.contains(member),
                _ => ["windlass join", "does not accept the token"]
                    .iter()
                    .any(|words| it["status"].to_string().contains(words)),
            });
            if (asks || self.unannounced.contains(member)) && !self.migrating.contains(member) {
                self.join(member, delivery).await;
            }
        }
        self.label_members();
    }

    async fn join(&mut self, member: &'static str, delivery: Delivery) {
        let replaces = self.unannounced.contains(member);
        let flags = if replaces {
            "--quiet --replace"
        } else {
            "--quiet"
        };
        let has_joined = match delivery {
            Delivery::KubeFleet => {
                join_kubefleet(member, self.hub(), self.stage.fleet.server(member));
                let mark = json!({ "metadata": { "annotations": { CLUSTER_SINCE: clock::now().to_string() } } });
                !replaces || merge(self.hub(), &format!("{MEMBER_CLUSTERS}/{member}"), &mark)
            }
            Delivery::Agent => {
                self.run_join(member, &format!("{flags} --pull --no-wait {IMAGE}"))
                    .await
            }
            Delivery::Push => self.run_join(member, &format!("{flags} {OWN_TOKEN}")).await,
        };
        if has_joined && self.unannounced.remove(member) {
            self.stage.oracle.name_is_taken(member);
        }
    }

    /// Returns whether the command has succeeded.
    async fn run_join(&self, member: &'static str, flags: &str) -> bool {
        let command = format!("join {member} {} {flags}", self.credentials(member));
        let mut result = self.windlass(&command).await;
        // The hub may have been rebuilt while the cluster was leaving.
        if result
            .as_ref()
            .is_err_and(|why| why.contains("--take-over"))
        {
            result = self.windlass(&format!("{command} --take-over")).await;
        }
        self.stage.net.conduct().locked_out.remove(member);
        result.is_ok()
    }
}

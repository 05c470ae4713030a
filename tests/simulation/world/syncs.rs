//! A GitOps tool as a user: it applies what Git has, and prunes what it has applied before.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock;

use super::World;
use crate::apps::path;
use crate::apps::repository::{Repository, namespace};
use crate::fleet::{Delivery, MEMBERS, apply, apply_as, ask};
use crate::oracle::Sight;
use crate::oracle::synced::placements;
use crate::oracle::verdicts::{Rule, Situation, Violation};
use crate::oracle::view::{self, name_of};
use crate::script::synced::{Files, GitAct, Habit, Pruning, SHOP, Tool};

const POLL: Duration = Duration::from_millis(500);
/// After a sync has waited for this long, administrators repair whatever has failed.
const ALARM: Duration = Duration::from_mins(2);
/// It must end within this time after that. An agent may take 7 minutes to notice a dead watch.
const PATIENCE: Duration = Duration::from_mins(8);

/// How one sync goes.
#[derive(Clone, Copy)]
struct Manner {
    prune: Pruning,
    awaits_deletions: bool,
    /// The pause after each changed object.
    gap: Duration,
}

impl Manner {
    const fn of(tool: Tool) -> Self {
        let (prune, awaits_deletions) = match tool {
            Tool::ArgoCd => (Pruning::First, true),
            Tool::Flux => (Pruning::Last, false),
        };
        Self {
            prune,
            awaits_deletions,
            gap: Duration::from_millis(50),
        }
    }
}

impl World {
    pub(super) async fn first_sync(&mut self) -> Option<()> {
        let git = Repository::new(self.script.synced.as_ref()?);
        let fleet = &self.stage.fleet;
        for member in fleet.members() {
            let runs = git.app.has(Habit::Running)
                && member == MEMBERS[0]
                && fleet.delivery(member) != Delivery::KubeFleet;
            let differs =
                git.app.has(Habit::OwnValues) && fleet.delivery(member) != Delivery::KubeFleet;
            if runs || differs || git.app.has(Habit::Namespaced) {
                apply(fleet.server(member), &path(&namespace()), &namespace());
            }
            if differs {
                let own = Repository {
                    revision: 0,
                    ..git.clone()
                };
                let is_last = !runs && fleet.members().last() == Some(&member);
                for object in is_last
                    .then(|| own.deployment())
                    .into_iter()
                    .chain([own.config()])
                {
                    apply(fleet.server(member), &path(&object), &object);
                }
            }
            if runs {
                let workload = git.tracked(git.deployment());
                apply_as(
                    fleet.server(member),
                    git.field_manager(),
                    &path(&workload),
                    &workload,
                )
                .unwrap();
            }
        }
        for object in git.prerequisites() {
            fleet.apply(&path(&object), &object);
            // The server establishes a CRD in a task of its own.
            clock::sleep(Duration::from_millis(10)).await;
        }
        self.stage.oracle.watch_synced(fleet, &git.app);
        self.sync(&git, Manner::of(git.app.tool)).await
    }

    /// Returns none if the act is not possible now, or if its sync hangs.
    pub(super) async fn act_in_git(&mut self, act: GitAct) -> Option<()> {
        let mut git = self.repository.clone()?;
        let mut manner = Manner::of(git.app.tool);
        match act {
            GitAct::Sync => {}
            GitAct::Commit { gap } if git.has(Files::All) => {
                (git.revision, manner.gap) = (git.revision + 1, Duration::from_millis(gap));
                self.run_hook(&git).await;
            }
            GitAct::Prune { what } if git.has(what) => git.removed.extend([what]),
            GitAct::Restore { what } => git.removed.remove(&what).then_some(())?,
            GitAct::Recreate { what, seconds } if git.has(what) => {
                let mut without = git.clone();
                without.removed.insert(what);
                manner.awaits_deletions = true;
                self.sync(&without, manner).await?;
                clock::sleep(Duration::from_secs(seconds)).await;
            }
            GitAct::Rename { prune }
                if git.has(Files::Placement)
                    && (prune != Pruning::WhenReady
                        || git.app.tool == Tool::ArgoCd && git.app.has(Habit::Printed)) =>
            {
                (git.placement, manner.prune) = (format!("{SHOP}-v{}", self.next_number()), prune);
                manner.awaits_deletions &= prune != Pruning::Alongside;
            }
            GitAct::DeleteOrphans => return self.delete_left_data().await,
            _ => return None,
        }
        self.sync(&git, manner).await
    }

    /// Lets a takeover overwrite values, if a status names that setting.
    pub(super) fn allow_refused_takeover(&mut self) -> Option<()> {
        let asks = |it: &std::sync::Arc<Value>| it["status"].to_string().contains("whenToTakeOver");
        placements(self.hub()).iter().any(asks).then_some(())?;
        self.repository.as_mut()?.overwrites = true;
        let git = self
            .repository
            .as_ref()
            .filter(|it| it.has(Files::Placement))?;
        self.send(git, &git.tracked(git.placement_manifest()))
            .then_some(())
    }

    /// Argo CD replaces the Job of the last commit.
    async fn run_hook(&self, git: &Repository) {
        if let Some(job) = git.hook() {
            self.stage.fleet.delete(&path(&job));
            self.send(git, &job);
            clock::sleep(Duration::from_secs(10)).await;
        }
    }

    async fn sync(&mut self, git: &Repository, manner: Manner) -> Option<()> {
        let before = self.repository.replace(git.clone());
        let (before, wanted) = (
            before.map(|it| it.manifests()).unwrap_or_default(),
            git.manifests(),
        );
        let stale = before.iter().filter(|it| name_of(it) != "kept").map(path);
        let stale = Vec::from_iter(stale.filter(|old| wanted.iter().all(|it| path(it) != *old)));
        let prunes_first = matches!(manner.prune, Pruning::First | Pruning::Alongside);
        if prunes_first {
            self.prune(git.app.tool, stale.clone(), manner).await?;
        }
        for (at, object) in wanted.iter().enumerate() {
            if !self.send(git, object) {
                // Its Namespace is still being deleted, so the tool starts again.
                let is_accepted = |world: &Self| wanted[..=at].iter().all(|it| world.send(git, it));
                self.wait_for(&format!("{} is accepted", path(object)), is_accepted)
                    .await?;
            }
            if !before.contains(object) {
                clock::sleep(manner.gap).await;
            }
        }
        if manner.prune == Pruning::WhenReady {
            self.await_successor(git).await;
        }
        if !prunes_first {
            self.prune(git.app.tool, stale, manner).await?;
        }
        Some(())
    }

    /// Applies an object, and returns whether the server has accepted it.
    fn send(&self, git: &Repository, object: &Value) -> bool {
        let result = apply_as(self.hub(), git.field_manager(), &path(object), object);
        self.note(|| format!("TOOL applies {}: {result:?}", path(object)));
        self.stage.oracle.look(&self.stage.fleet, Sight::User);
        result.is_ok()
    }

    async fn prune(&mut self, tool: Tool, mut paths: Vec<String>, manner: Manner) -> Option<()> {
        let policy = match tool {
            Tool::ArgoCd => "Foreground",
            Tool::Flux => {
                paths.reverse();
                "Background"
            }
        };
        for path in &paths {
            self.note(|| format!("TOOL deletes {path}"));
            ask(
                self.hub(),
                "DELETE",
                path,
                "application/json",
                &json!({ "propagationPolicy": policy }),
            );
            self.stage.oracle.look(&self.stage.fleet, Sight::User);
            clock::sleep(manner.gap).await;
        }
        for path in paths.iter().filter(|_| manner.awaits_deletions) {
            let is_gone =
                |world: &Self| ask(world.hub(), "GET", path, "application/json", &Value::Null).0;
            self.wait_for(&format!("{path} is gone"), is_gone).await?;
        }
        Some(())
    }

    /// If the new placement never becomes `Ready`, a person lets the tool prune anyway.
    async fn await_successor(&mut self, git: &Repository) {
        let fleet = &self.stage.fleet;
        let has_kubefleet = fleet
            .members()
            .iter()
            .any(|it| fleet.delivery(it) == Delivery::KubeFleet);
        let situation = Situation::first([
            (Situation::RenamedWithKubeFleet, has_kubefleet),
            (
                Situation::RenamedWithoutTrackingId,
                git.app.has(Habit::Unmarked),
            ),
        ]);
        let is_ready = |world: &Self| {
            view::placement(world.hub(), &git.placement).is_some_and(|it| view::is_ready(&it))
        };
        match self.comes_true(is_ready).await {
            true => self
                .stage
                .oracle
                .count(situation.unwrap_or(Situation::PrunedWhenReady)),
            false => self.report_hang("the new placement is Ready", situation),
        }
    }

    async fn wait_for(&mut self, what: &str, is_so: impl Fn(&Self) -> bool) -> Option<()> {
        if !self.comes_true(is_so).await {
            self.report_hang(what, None);
            return None;
        }
        Some(())
    }

    fn report_hang(&self, what: &str, situation: Option<Situation>) {
        let all = placements(self.hub());
        let conditions = all
            .iter()
            .flat_map(|it| view::items(&it["status"]["conditions"]));
        let messages = Value::from_iter(conditions.map(|it| it["message"].clone()));
        self.stage.oracle.violate(Violation {
            rule: Rule::SyncHangs,
            situation,
            text: format!("the tool waits in vain until {what}: {messages}"),
        });
    }

    /// Nobody helps a sync that waits, except by repairing servers and the network, and by allowing a takeover.
    async fn comes_true(&mut self, is_so: impl Fn(&Self) -> bool) -> bool {
        let begun = clock::monotonic();
        while begun.elapsed() < ALARM {
            if is_so(self) {
                return true;
            }
            clock::sleep(POLL).await;
        }
        let faults = self.stage.net.set_faults(None);
        self.crew.pause_faults(true);
        self.troubles.recover_all();
        self.unmark_members().await;
        while !is_so(self) && begun.elapsed() < ALARM + PATIENCE {
            self.join_missing().await;
            self.allow_refused_takeover();
            for member in self.migrating.clone() {
                self.migrate(member).await;
            }
            clock::sleep(10 * POLL).await;
        }
        self.crew.pause_faults(false);
        self.stage.net.set_faults(faults);
        is_so(self)
    }

    async fn delete_left_data(&self) -> Option<()> {
        placements(self.hub()).is_empty().then_some(())?;
        let (fleet, mut result) = (&self.stage.fleet, None);
        let members = fleet.members().into_iter();
        for member in members.filter(|it| fleet.delivery(it) != Delivery::KubeFleet) {
            for work in view::applied_works(fleet.server(member), SHOP) {
                self.stage.oracle.purge_synced(member);
                result = result.or(self.delete_orphan(name_of(&work), member).await.ok());
            }
        }
        result
    }

    /// Syncs once more after all deletions have ended, because Flux may have applied to an object that was going.
    pub(super) async fn last_sync(&mut self) -> Option<()> {
        self.repository.as_ref()?;
        let have_ended = |world: &Self| {
            let mut namespaces = world.hub().objects("namespaces");
            namespaces.retain(|it| name_of(it) == SHOP);
            !namespaces
                .iter()
                .chain(&placements(world.hub()))
                .any(|it| view::is_deleted(it))
        };
        self.wait_for("its deletions have ended", have_ended)
            .await?;
        self.act_in_git(GitAct::Sync).await
    }

    /// Brings back all that Git has lost, so that what was left must be taken back. Returns none if that is nothing.
    pub(super) async fn restore_files(&mut self) -> Option<()> {
        let mut git = self
            .repository
            .clone()
            .filter(|it| !it.removed.is_empty())?;
        self.note(|| "STEP Git has all its files again".to_owned());
        git.removed.clear();
        self.sync(&git, Manner::of(git.app.tool)).await
    }
}

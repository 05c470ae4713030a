//! Joins clusters with `--pull`, and runs their agents as processes, because the test clusters run no Pods.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{MutexGuard, PoisonError};

use k8s_openapi::ByteString;
use windlass_api::names::{AGENT, HUB_NAMESPACE};
use windlass_plan::works::packs::objects_of;

use crate::deaths::ALONE;
use crate::programs::{on_the_hubs_clock, run_command};
use crate::{Fleet, HubProcess, eventually, time};

impl Fleet {
    /// Runs `windlass join NAME --pull` with extra arguments, and starts the agent in place of its Pod.
    ///
    /// # Panics
    /// If the command fails.
    pub fn join_pull(&self, name: &str, args: &[&str]) {
        let (hub, member) = (self.kubeconfig("hub"), self.kubeconfig(name));
        let (hub, member) = (hub.to_string_lossy(), member.to_string_lossy());
        let mut all = vec!["join", name, "--pull", "--image", "windlass:test"];
        all.extend(["--hub-kubeconfig", &hub, "--member-kubeconfig", &member]);
        all.extend(args);
        self.installing_agent(name, &all)
            .unwrap_or_else(|error| panic!("join {name} --pull: {error}"));
    }

    /// Runs a command that installs the agent on a member and waits for it. Starts the agent whenever the command has
    /// given it other credentials.
    ///
    /// # Errors
    /// The command's output, if it fails.
    ///
    /// # Panics
    /// If the command does not end.
    pub fn installing_agent(&self, name: &str, args: &[&str]) -> Result<String, String> {
        let mut command = on_the_hubs_clock(&self.binary);
        command.args(args);
        time::at_real_speed(|| {
            let command = std::thread::spawn(|| run_command(command, None));
            eventually("the command that installs the agent ends", || {
                let has_ended = command.is_finished();
                let installed = self.installed_kubeconfig(name);
                let mounted = std::fs::read(self.kubeconfig(&format!("{name}-to-hub"))).ok();
                if installed.is_some() && (installed != mounted || !self.has_agent(name)) {
                    self.start_agent(name);
                }
                has_ended
            });
            command.join().expect("the command's thread does not panic")
        })
    }

    /// The kubeconfig for the hub in the agent's Secret, once the agent's Deployment exists.
    fn installed_kubeconfig(&self, name: &str) -> Option<Vec<u8>> {
        let get =
            |kind: &str, path| self.get(name, &format!("{kind} {AGENT} -n {HUB_NAMESPACE}"), path);
        Some(get("deployment", "{.metadata.name}")).filter(|name| !name.is_empty())?;
        let encoded = get("secret", "{.data.kubeconfig}");
        let decoded = serde_json::from_value::<ByteString>(encoded.into()).ok()?;
        Some(decoded.0).filter(|text| !text.is_empty())
    }

    /// The files that an installed agent's Pod would have: the kubeconfigs for the hub and for the member. If the
    /// member does not answer, these are the files from the last call.
    ///
    /// # Panics
    /// If a file can't be written.
    #[must_use]
    pub fn agent_kubeconfigs(&self, name: &str) -> (PathBuf, PathBuf) {
        let hub = self.kubeconfig(&format!("{name}-to-hub"));
        match self.installed_kubeconfig(name) {
            Some(text) => {
                std::fs::write(&hub, text).expect("it can be written");
                (hub, self.account_of(name, HUB_NAMESPACE, AGENT))
            }
            None => (hub, self.kubeconfig(&format!("{name}-{AGENT}"))),
        }
    }

    /// Starts a process of an installed agent, with extra flags and environment variables. Doesn't wait for it.
    #[must_use]
    pub fn spawn_agent(
        &self,
        name: &str,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> HubProcess {
        self.spawn_agent_as(name, name, flags, variables)
    }

    /// Like [`Self::spawn_agent`], for a control plane that has another name in the fleet.
    #[must_use]
    pub fn spawn_agent_as(
        &self,
        plane: &str,
        name: &str,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> HubProcess {
        let (hub, member) = self.agent_kubeconfigs(plane);
        let hub = hub.to_string_lossy();
        let mut all = vec!["--name", name, "--hub-kubeconfig", &hub];
        all.extend(flags);
        self.spawn("agent", &member, &all, variables)
    }

    /// Starts or restarts an installed agent, without leader election.
    pub fn start_agent(&self, name: &str) {
        self.kill_agent(name);
        let agent = self.spawn_agent(name, &ALONE, &[]);
        self.agents().insert(name.to_owned(), agent);
    }

    /// Restarts all agents that [`Self::start_agent`] has started. That also resets their metrics.
    pub fn restart_agents(&self) {
        self.without_agents(|| {});
    }

    /// Like [`Self::restart_agents`], and does something while they are down.
    pub fn without_agents(&self, action: impl FnOnce()) {
        let names: Vec<String> = std::mem::take(&mut *self.agents()).into_keys().collect();
        action();
        for name in names {
            self.start_agent(&name);
        }
    }

    /// The metrics of the hub, followed by those of the agents.
    #[must_use]
    pub fn metrics(&self) -> String {
        let of_agents = self.of_agents(|agent| Vec::from_iter(agent.http("/metrics")));
        self.http("/metrics").unwrap_or_default() + &of_agents.concat()
    }

    /// Reads metrics of all agents. Each member gets its name, as in the hub's metrics.
    pub(crate) fn of_agents(&self, read: impl Fn(&HubProcess) -> Vec<String>) -> Vec<String> {
        let mut all = Vec::new();
        for (name, agent) in &*self.agents() {
            let target = format!("target=\"{name}\"");
            let texts = read(agent).into_iter();
            all.extend(texts.map(|text| text.replace("target=\"member\"", &target)));
        }
        all
    }

    /// Kills the agent that [`Self::start_agent`] has started.
    pub fn kill_agent(&self, name: &str) {
        self.agents().remove(name);
    }

    /// Whether [`Self::start_agent`] has started an agent that still runs.
    #[must_use]
    pub fn has_agent(&self, name: &str) -> bool {
        self.agents()
            .get_mut(name)
            .is_some_and(|agent| agent.ended().is_none())
    }

    /// Reads something from a member's agent.
    ///
    /// # Panics
    /// If no agent was started.
    pub fn with_agent<T>(&self, name: &str, read: impl FnOnce(&HubProcess) -> T) -> T {
        read(self.agents().get(name).expect("the agent was started"))
    }

    /// The objects in all Works as JSON, also those in packs.
    ///
    /// # Panics
    /// If they can't be read.
    #[must_use]
    pub fn objects_in_works(&self) -> String {
        let list: serde_json::Value = self
            .kubectl("hub", "get works -A -o json")
            .parse()
            .expect("it is JSON");
        let works: Vec<_> = serde_json::from_value(list["items"].clone()).expect("they are Works");
        let objects = works
            .into_iter()
            .flat_map(|it| objects_of(it).expect("a pack can be read"));
        serde_json::Value::from_iter(objects).to_string()
    }

    /// The combined log of all agents.
    #[must_use]
    pub fn agent_log(&self) -> String {
        std::fs::read_to_string(self.dir.join("agent.log")).unwrap_or_default()
    }

    pub(crate) fn agents(&self) -> MutexGuard<'_, BTreeMap<String, HubProcess>> {
        self.agents.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

//! The flags of `join`. Simulated fleets use them, too, and `migrate` and `discover` share some.

pub(crate) mod address;
pub(crate) mod agent;
pub(crate) mod marks;
pub(crate) mod method;
pub(crate) mod unattended;

use std::time::Duration;

use windlass_api::names;
use windlass_frontend::Failure;
use windlass_lifecycle::join::{JoinOptions, Verbosity, join_with_kubeconfigs};

use self::address::AddressFlags;
use self::agent::AgentFlags;
use self::marks::ClusterMetadataFlags;
use self::method::AuthMethodFlags;
use crate::flags::connection::{HubConnectionFlags, MemberConnectionFlags};
use crate::flags::values;

#[derive(clap::Args)]
pub(crate) struct JoinArgs {
    /// Name of the cluster in the fleet.
    #[arg(value_parser = parse_cluster_name)]
    name: String,
    #[command(flatten)]
    hub: HubConnectionFlags,
    #[command(flatten)]
    member: MemberConnectionFlags,
    #[command(flatten)]
    address: AddressFlags,
    /// Rights of the hub or the agent on the member: all, or a YAML file with a list of RBAC rules or a ClusterRole.
    /// The minimum rights that it needs are added to those in the file.
    #[arg(long, env = "WINDLASS_RIGHTS", default_value = "all")]
    rights: String,
    /// Take over a cluster that another hub manages. The other hub stops writing there. What runs there stays; this
    /// hub takes over only what it places itself.
    #[arg(long)]
    pub take_over: bool,
    /// Give the name to this cluster although another cluster has it. This cluster gets the other one's labels, taints
    /// and placements. What runs on the other cluster stays, and gets no more changes.
    #[arg(long)]
    pub replace: bool,
    #[command(flatten)]
    marks: ClusterMetadataFlags,
    /// How often the cluster's status is refreshed, in seconds.
    #[arg(long, env = "WINDLASS_HEARTBEAT_PERIOD_SECONDS", value_parser = clap::value_parser!(i32).range(1..=600))]
    heartbeat_period_seconds: Option<i32>,
    /// Print only warnings and errors.
    #[arg(long, short, env = "WINDLASS_QUIET")]
    quiet: bool,
    /// Also print the rights that the hub or the agent gets on the member.
    #[arg(long, short, env = "WINDLASS_VERBOSE", conflicts_with = "quiet")]
    verbose: bool,
    /// How long to wait for an earlier cluster of this name that is still leaving, for the agent, and for the
    /// hub to test a credential provider.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "120s", value_parser = values::parse_positive_duration)]
    timeout: Duration,
    /// Install an agent on the member, which connects to the hub. The hub then needs no access to the member.
    #[arg(long)]
    pull: bool,
    /// With --pull: don't wait until the agent has joined.
    #[arg(long, requires = "pull")]
    no_wait: bool,
    #[command(flatten)]
    method: AuthMethodFlags,
    #[command(flatten)]
    agent: AgentFlags,
}

impl JoinArgs {
    pub(crate) fn check(&self) -> Result<(), Failure> {
        self.marks.check()?;
        if self.pull {
            self.method.check_for_pull()?;
            return self.agent.check(&self.name, &self.member, &self.address);
        }
        self.method.check_for_push()?;
        self.agent.refuse_if_given("--pull")?;
        self.member.require()
    }

    fn options(&self) -> JoinOptions {
        JoinOptions {
            name: self.name.clone(),
            address: self.address.options(),
            rights: self.rights.clone(),
            take_over: self.take_over,
            replace: self.replace,
            marks: self.marks.options(),
            heartbeat_period_seconds: self.heartbeat_period_seconds,
            verbosity: self.verbosity(),
            timeout: self.timeout,
            pull: self.pull,
            no_wait: self.no_wait,
            method: self.method.options(),
            agent: self.agent.options(),
        }
    }

    fn verbosity(&self) -> Verbosity {
        match (self.quiet, self.verbose) {
            (true, _) => Verbosity::Quiet,
            (false, false) => Verbosity::Steps,
            (false, true) => Verbosity::Rights,
        }
    }
}

/// Accepts a name that is valid both for a MemberCluster and as a label value.
fn parse_cluster_name(text: &str) -> Result<String, String> {
    let text = super::cluster::name_in(text);
    if text.len() < 64 && names::is_object_name(text) {
        return Ok(text.to_owned());
    }
    Err("a cluster's name must have 1 to 63 characters (a-z, 0-9, - and .), and begin and end with a letter or digit".into())
}

pub(crate) async fn join(args: JoinArgs) -> Result<(), Failure> {
    let hub = args.hub.files();
    let member = (!args.agent.print).then(|| args.member.files(&hub));
    join_with_kubeconfigs(&args.options(), &hub, member.transpose()?.as_ref()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_name_must_be_a_valid_name_and_label() {
        for name in ["a", "member-1", "eu.west-1", "cluster/a", &"a".repeat(63)] {
            assert!(parse_cluster_name(name).is_ok(), "{name}");
        }
        for name in [
            "",
            "A",
            "-a",
            "a-",
            "a..b",
            ".a",
            "a_b",
            "a b",
            "é",
            &"a".repeat(64),
        ] {
            assert!(parse_cluster_name(name).is_err(), "{name:?}");
        }
    }
}

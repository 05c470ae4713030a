//! `windlass migrate`: changes who delivers to a cluster.

use std::time::Duration;

use windlass_api::member::Identity;
use windlass_frontend::Failure;
use windlass_lifecycle::migrate::{self, MigrateOptions, MigrationMode};

use crate::flags::connection::{HubConnectionFlags, MemberConnectionFlags};
use crate::flags::join::address::AddressFlags;
use crate::flags::join::agent::AgentFlags;
use crate::flags::join::method::AuthMethodFlags;
use crate::flags::{cluster, values};

#[derive(clap::Args)]
pub(crate) struct MigrateArgs {
    /// The cluster: NAME or cluster/NAME.
    #[arg(value_parser = cluster::name_parser())]
    name: String,
    /// Who delivers to the cluster: the hub (push) or an agent on the cluster (pull).
    #[arg(long, env = "WINDLASS_TO", value_enum)]
    to: ModeFlag,
    #[command(flatten)]
    hub: HubConnectionFlags,
    #[command(flatten)]
    member: MemberConnectionFlags,
    #[command(flatten)]
    address: AddressFlags,
    /// Rights of the hub or the Windlass agent on the member, as in windlass join.
    #[arg(long, env = "WINDLASS_RIGHTS", default_value = "all")]
    rights: String,
    /// Take over a cluster that another hub manages, as in windlass join.
    #[arg(long)]
    take_over: bool,
    /// With --to push: deliver to this cluster although the name belongs to another one, as in windlass join.
    #[arg(long)]
    replace: bool,
    /// With --to pull: the identity on the hub of an agent that you install yourself: User:NAME, Group:NAME or
    /// ServiceAccount:NAMESPACE/NAME. Without this flag, the command installs the Windlass agent.
    #[arg(long, env = "WINDLASS_AGENT", value_parser = parse_identity)]
    agent: Option<Identity>,
    /// How long to wait: 120, 120s or 2m.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "10m", value_parser = values::parse_positive_duration)]
    timeout: Duration,
    #[command(flatten)]
    method: AuthMethodFlags,
    #[command(flatten)]
    install: AgentFlags,
}

impl MigrateArgs {
    pub(crate) fn check(&self) -> Result<(), Failure> {
        match self.to {
            ModeFlag::Push => self.method.check_for_push()?,
            ModeFlag::Pull => self.method.check_for_pull()?,
        }
        if self.installs_agent() {
            return self.install.check(&self.name, &self.member, &self.address);
        }
        self.install.refuse_if_given("--to pull without --agent")?;
        match self.to {
            ModeFlag::Push => self.member.require(),
            ModeFlag::Pull => Ok(()),
        }
    }

    fn installs_agent(&self) -> bool {
        self.to == ModeFlag::Pull && self.agent.is_none()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum ModeFlag {
    /// The hub delivers.
    Push,
    /// An agent delivers.
    Pull,
}

fn parse_identity(text: &str) -> Result<Identity, String> {
    let what = "use User:NAME, Group:NAME or ServiceAccount:NAMESPACE/NAME";
    let (kind, name) = text.split_once(':').ok_or(what)?;
    let (namespace, name) = match (kind, name.split_once('/')) {
        ("ServiceAccount", Some((namespace, name))) if !namespace.is_empty() => {
            (Some(namespace.to_owned()), name)
        }
        ("User" | "Group", _) => (None, name),
        _ => return Err(what.to_owned()),
    };
    if name.is_empty() {
        return Err(what.to_owned());
    }
    Ok(Identity {
        api_group: None,
        kind: kind.to_owned(),
        name: name.to_owned(),
        namespace,
    })
}

pub(crate) async fn run(args: MigrateArgs) -> Result<(), Failure> {
    values::warn_if_env_var_set("take-over", args.take_over);
    values::warn_if_env_var_set("replace", args.replace);
    let member = (args.to == ModeFlag::Push || args.installs_agent() && !args.install.print)
        .then(|| args.member.files(&args.hub.files()))
        .transpose()?;
    let options = MigrateOptions {
        name: args.name,
        to: match args.to {
            ModeFlag::Push => MigrationMode::Push,
            ModeFlag::Pull => MigrationMode::Pull,
        },
        hub: args.hub.files(),
        address: args.address.options(),
        rights: args.rights,
        take_over: args.take_over,
        replace: args.replace,
        agent: args.agent,
        timeout: args.timeout,
        method: args.method.options(),
        install: args.install.options(),
    };
    migrate::run(options, member).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agent_identity_accepts_users_groups_and_service_accounts() {
        let read = |text: &str| {
            parse_identity(text).map(|i| (i.kind, i.namespace.unwrap_or_default(), i.name))
        };
        let of = |kind: &str, namespace: &str, name: &str| {
            Ok((kind.to_owned(), namespace.to_owned(), name.to_owned()))
        };
        assert_eq!(read("User:a:b"), of("User", "", "a:b"));
        assert_eq!(read("Group:g"), of("Group", "", "g"));
        assert_eq!(read("ServiceAccount:n/a"), of("ServiceAccount", "n", "a"));
        for text in [
            "",
            "User",
            "User:",
            "Robot:x",
            "ServiceAccount:a",
            "ServiceAccount:/a",
        ] {
            assert!(read(text).is_err(), "{text}");
        }
    }
}

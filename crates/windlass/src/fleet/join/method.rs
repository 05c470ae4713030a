//! How the hub or an agent authenticates: with a ServiceAccount's token, or through a credential provider.

use clap::builder::NonEmptyStringValueParser;
use k8s_openapi::api::core::v1::{Secret, ServiceAccount};
use k8s_openapi::api::rbac::v1::{ClusterRoleBinding, Subject};
use kube::ResourceExt;
use serde_json::{Map, Value, json};
use windlass_api::names::{AGENTS_NAMESPACE, HUB_NAMESPACE, SERVICE_ACCOUNT};
use windlass_client::Failure;
use windlass_client::kubernetes::Context;
use windlass_cluster::Writer;
use windlass_cluster::kubeconfig::current_cluster;
use windlass_cluster::providers::CONFIG_EXTENSION;
use windlass_member::credentials;

use super::address::is_for;
use super::identity::{Candidate, stored_kubeconfig, stored_secret};
use crate::exit::Exit;
use crate::flags::values;

/// The annotation on the hub's Secret or an agent's account that keeps `--short-lived-token` for the next `join`.
pub const SHORT_LIVED: &str = "windlass.dev/short-lived-token";
/// Anybody could act with the hub's rights as one of these.
const EVERYBODY: [&str; 4] = [
    "system:anonymous",
    "system:authenticated",
    "system:unauthenticated",
    "system:serviceaccounts",
];

#[derive(Clone, Default, clap::Args)]
#[command(next_help_heading = "Options for the credentials")]
pub struct MethodFlags {
    /// Let the hub get its tokens from this provider in its --credential-providers-file. No token is stored. Default:
    /// the one that this flag set earlier.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub credential_provider: Option<String>,
    /// Who the provider's tokens stand for on the member, and gets the hub's rights: USER, Group:NAME or
    /// ServiceAccount:NAMESPACE/NAME.
    #[arg(long, value_name = "USER", value_parser = subject)]
    pub subject: Option<Subject>,
    /// A setting of the cluster for the provider's program, such as clusterName=east. It must not be a secret. You can
    /// repeat the flag.
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting, requires = "credential_provider")]
    credential_provider_config: Vec<Setting>,
    /// Use a token that lives for 24 hours and is renewed, and never create one that does not expire. Default: what
    /// this flag set earlier, or else false.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true",
        value_parser = values::yes, conflicts_with = "subject")]
    pub short_lived_token: Option<bool>,
    /// The extensions of the cluster in its source, for the provider's program.
    #[arg(skip)]
    pub extensions: Vec<Value>,
}

#[derive(Clone)]
struct Setting {
    key: String,
    value: String,
}

fn setting(text: &str) -> Result<Setting, String> {
    let (key, value) = text
        .split_once('=')
        .filter(|(key, value)| !key.is_empty() && !value.is_empty())
        .ok_or("use KEY=VALUE, such as clusterName=east")?;
    let (key, value) = (key.to_owned(), value.to_owned());
    Ok(Setting { key, value })
}

fn subject(text: &str) -> Result<Subject, String> {
    const FORMS: &str = "use USER, Group:NAME or ServiceAccount:NAMESPACE/NAME";
    let text = text.trim();
    let (kind, namespace, name) = match text.split_once(':') {
        Some((kind @ ("User" | "Group"), name)) => (kind, None, name),
        Some((kind @ "ServiceAccount", rest)) => {
            let parts = rest
                .split_once('/')
                .filter(|(namespace, _)| !namespace.is_empty());
            let (namespace, name) = parts.ok_or(FORMS)?;
            (kind, Some(namespace.to_owned()), name)
        }
        _ => ("User", None, text),
    };
    if name.is_empty() {
        return Err(FORMS.to_owned());
    } else if EVERYBODY.contains(&name) {
        return Err(format!(
            "{name} would give the hub's rights to everybody; name the hub's own identity"
        ));
    }
    Ok(Subject {
        api_group: namespace
            .is_none()
            .then(|| "rbac.authorization.k8s.io".to_owned()),
        kind: kind.to_owned(),
        name: name.to_owned(),
        namespace,
    })
}

/// The hub's own ServiceAccount on a member.
pub(super) fn service_account() -> Subject {
    Subject {
        api_group: None,
        kind: "ServiceAccount".to_owned(),
        name: SERVICE_ACCOUNT.to_owned(),
        namespace: Some(HUB_NAMESPACE.to_owned()),
    }
}

/// Whether a subject is the hub's own ServiceAccount, in one of its two forms.
pub(super) fn is_service_account(subject: &Subject) -> bool {
    let own = service_account();
    (&subject.name, &subject.namespace) == (&own.name, &own.namespace)
        || subject.name == format!("system:serviceaccount:{HUB_NAMESPACE}:{SERVICE_ACCOUNT}")
}

/// Who has the hub's rights on a member now.
pub(super) async fn bound_subjects(member: &Writer) -> Result<Vec<Subject>, Failure> {
    let binding = member
        .get::<ClusterRoleBinding>(None, SERVICE_ACCOUNT)
        .await;
    let binding = binding.context("reading the hub's rights on the member")?;
    let binding = binding.filter(|it| it.metadata.deletion_timestamp.is_none());
    Ok(binding.and_then(|it| it.subjects).unwrap_or_default())
}

/// How the hub authenticates to one member.
pub enum Method {
    /// A token for 90 days, or one that never expires if the cluster grants less.
    LastingToken,
    ShortLivedToken,
    Provider {
        name: String,
        subjects: Vec<Subject>,
        extensions: Vec<Value>,
    },
}

impl Method {
    /// Who needs the hub's rights.
    pub(super) fn subjects(&self) -> Vec<Subject> {
        match self {
            Self::Provider { subjects, .. } => subjects.clone(),
            _ => vec![service_account()],
        }
    }
}

impl MethodFlags {
    /// Fails if a provider is named without its subject, or the other way around.
    pub fn check_for_push(&self) -> Result<(), Failure> {
        Err(
            Exit::usage(match (&self.credential_provider, &self.subject) {
                (Some(_), None) => {
                    "--credential-provider requires --subject, the user that its tokens stand for"
                }
                (None, Some(_)) => "--subject requires --credential-provider",
                _ => return Ok(()),
            })
            .into(),
        )
    }

    /// Fails if a provider is named for a cluster with an agent.
    pub fn check_for_pull(&self) -> Result<(), Failure> {
        if self.credential_provider.is_none() && self.subject.is_none() {
            return Ok(());
        }
        let why = "the hub does not connect to a cluster with an agent, so --credential-provider and --subject have no \
                   effect; to limit the life of the agent's token, use --short-lived-token";
        Err(Exit::usage(why).into())
    }

    /// Without flags, the method of the last join stays. A cluster must not get a permanent token because somebody
    /// has forgotten a flag.
    pub async fn resolve(
        &self,
        hub: &Writer,
        name: &str,
        candidate: &Candidate,
    ) -> Result<Method, Failure> {
        if let Some((provider, subject)) =
            self.credential_provider.clone().zip(self.subject.clone())
        {
            let mut extensions = self.all_extensions();
            // A correction of the subject must not cost the cluster its settings.
            if extensions.is_empty() {
                let stored = stored_secret(hub, name)
                    .await?
                    .filter(|it| is_for(it, &candidate.uid));
                extensions = stored.as_ref().map(stored_extensions).unwrap_or_default();
            }
            return Ok(Method::Provider {
                name: provider,
                subjects: vec![subject],
                extensions,
            });
        }
        let earlier = match self.short_lived_token {
            Some(true) => return Ok(Method::ShortLivedToken),
            Some(false) => return Ok(Method::LastingToken),
            None => stored_secret(hub, name).await?.unwrap_or_default(),
        };
        let Some(provider) = credentials::provider(&earlier) else {
            return Ok(
                match earlier
                    .annotations()
                    .get(SHORT_LIVED)
                    .is_some_and(|it| it == "true")
                {
                    true => Method::ShortLivedToken,
                    false => Method::LastingToken,
                },
            );
        };
        let subjects = bound_subjects(&candidate.member).await?;
        if !is_for(&earlier, &candidate.uid) || subjects.len() != 1 {
            return Err(format!(
                "the hub gets its tokens for {name} from credential provider {provider}; nothing was changed. To keep \
                 that, add --credential-provider {provider} --subject USER; to use a token, add --short-lived-token"
            )
            .into());
        }
        Ok(Method::Provider {
            name: provider,
            subjects,
            extensions: stored_extensions(&earlier),
        })
    }

    /// For a change to pull mode: the agent gets no permanent token if the hub has had none.
    pub async fn inherit_from_hub(&mut self, hub: &Writer, name: &str) -> Result<(), Failure> {
        let secret = stored_secret(hub, name).await?.unwrap_or_default();
        let is_marked = secret
            .annotations()
            .get(SHORT_LIVED)
            .is_some_and(|it| it == "true");
        if is_marked || credentials::provider(&secret).is_some() {
            self.short_lived_token.get_or_insert(true);
        }
        Ok(())
    }

    /// The same for a change to push mode. What an interrupted or cancelled change has stored takes precedence.
    pub async fn inherit_from_agent(&mut self, hub: &Writer, name: &str) -> Result<(), Failure> {
        let account = hub
            .get::<ServiceAccount>(Some(AGENTS_NAMESPACE), name)
            .await;
        let is_marked = account
            .ok()
            .flatten()
            .is_some_and(|it| it.annotations().contains_key(SHORT_LIVED));
        if is_marked && stored_secret(hub, name).await?.is_none() {
            self.short_lived_token.get_or_insert(true);
        }
        Ok(())
    }

    fn all_extensions(&self) -> Vec<Value> {
        let is_config = |extension: &&Value| extension["name"] == CONFIG_EXTENSION;
        if self.credential_provider_config.is_empty() {
            return self.extensions.clone();
        }
        let given = self.extensions.iter().find(is_config);
        let given = given.and_then(|it| it["extension"].as_object());
        let mut config: Map<String, Value> = given.cloned().unwrap_or_default();
        for Setting { key, value } in &self.credential_provider_config {
            config.insert(key.clone(), json!(value));
        }
        let others = self.extensions.iter().filter(|it| !is_config(it)).cloned();
        others
            .chain([json!({ "name": CONFIG_EXTENSION, "extension": config })])
            .collect()
    }
}

fn stored_extensions(secret: &Secret) -> Vec<Value> {
    let kubeconfig = stored_kubeconfig(secret);
    let cluster = kubeconfig.as_ref().and_then(current_cluster);
    let extensions = cluster
        .into_iter()
        .flat_map(|it| it.extensions.iter().flatten());
    extensions.map(|extension| json!(extension)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_is_a_user_unless_it_names_its_kind_and_never_everybody() {
        for (text, expected) in [
            ("hub@example.com", Some("User  hub@example.com")),
            (
                "arn:aws:iam::1:role/hub",
                Some("User  arn:aws:iam::1:role/hub"),
            ),
            ("User:Group:a", Some("User  Group:a")),
            ("Group:fleet:hubs", Some("Group  fleet:hubs")),
            ("ServiceAccount:ops/hub", Some("ServiceAccount ops hub")),
            ("ServiceAccount:hub", None),
            ("Group:", None),
            (" ", None),
            ("Group:system:authenticated", None),
            ("system:anonymous", None),
        ] {
            let shown = |it: Subject| {
                format!(
                    "{} {} {}",
                    it.kind,
                    it.namespace.unwrap_or_default(),
                    it.name
                )
            };
            assert_eq!(subject(text).ok().map(shown).as_deref(), expected, "{text}");
        }
    }
}

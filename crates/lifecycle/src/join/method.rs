//! How the hub or an agent authenticates: with a ServiceAccount's token, or through a credential provider.

use k8s_openapi::api::core::v1::{Secret, ServiceAccount};
use k8s_openapi::api::rbac::v1::{ClusterRoleBinding, Subject};
use kube::ResourceExt;
use serde_json::{Map, Value, json};
use windlass_api::names::{AGENTS_NAMESPACE, HUB_NAMESPACE, SERVICE_ACCOUNT};
use windlass_api::registry::keys;
use windlass_cluster::Writer;
use windlass_cluster::kubeconfig::current_cluster;
use windlass_cluster::providers::CONFIG_EXTENSION;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_member::credentials;

use super::address::is_for_cluster;
use super::identity::{JoinCandidate, stored_kubeconfig, stored_secret};

/// The user's choice of a [`HubAuthMethod`].
#[derive(Clone)]
pub struct AuthMethodOptions {
    pub credential_provider: Option<String>,
    /// Who the provider's tokens stand for on the member.
    pub subject: Option<Subject>,
    pub credential_provider_config: Vec<ProviderSetting>,
    /// None keeps the choice of the last join.
    pub short_lived_token: Option<bool>,
    /// The extensions of the cluster in its source, for the provider's program.
    pub extensions: Vec<Value>,
}

#[derive(Clone)]
pub struct ProviderSetting {
    pub key: String,
    pub value: String,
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
pub(crate) enum HubAuthMethod {
    /// A token for 90 days, or one that never expires if the cluster grants less.
    LastingToken,
    ShortLivedToken,
    Provider {
        name: String,
        subjects: Vec<Subject>,
        extensions: Vec<Value>,
    },
}

impl HubAuthMethod {
    /// Who needs the hub's rights.
    pub(super) fn subjects(&self) -> Vec<Subject> {
        match self {
            Self::Provider { subjects, .. } => subjects.clone(),
            _ => vec![service_account()],
        }
    }
}

impl AuthMethodOptions {
    /// Without flags, the method of the last join stays. A cluster must not get a permanent token because somebody
    /// has forgotten a flag.
    pub(crate) async fn resolve(
        &self,
        hub: &Writer,
        name: &str,
        candidate: &JoinCandidate,
    ) -> Result<HubAuthMethod, Failure> {
        if let Some((provider, subject)) =
            self.credential_provider.clone().zip(self.subject.clone())
        {
            let mut extensions = self.all_extensions();
            // A correction of the subject must not cost the cluster its settings.
            if extensions.is_empty() {
                let stored = stored_secret(hub, name)
                    .await?
                    .filter(|it| is_for_cluster(it, &candidate.uid));
                extensions = stored.as_ref().map(stored_extensions).unwrap_or_default();
            }
            return Ok(HubAuthMethod::Provider {
                name: provider,
                subjects: vec![subject],
                extensions,
            });
        }
        let earlier = match self.short_lived_token {
            Some(true) => return Ok(HubAuthMethod::ShortLivedToken),
            Some(false) => return Ok(HubAuthMethod::LastingToken),
            None => stored_secret(hub, name).await?.unwrap_or_default(),
        };
        let Some(provider) = credentials::provider_name(&earlier) else {
            return Ok(
                match earlier
                    .annotations()
                    .get(keys::SHORT_LIVED_TOKEN)
                    .is_some_and(|it| it == "true")
                {
                    true => HubAuthMethod::ShortLivedToken,
                    false => HubAuthMethod::LastingToken,
                },
            );
        };
        let subjects = bound_subjects(&candidate.member).await?;
        if !is_for_cluster(&earlier, &candidate.uid) || subjects.len() != 1 {
            return Err(format!(
                "the hub gets its tokens for {name} from credential provider {provider}; nothing was changed. To keep \
                 that, add --credential-provider {provider} --subject USER; to use a token, add --short-lived-token"
            )
            .into());
        }
        Ok(HubAuthMethod::Provider {
            name: provider,
            subjects,
            extensions: stored_extensions(&earlier),
        })
    }

    /// For a change to pull mode: the agent gets no permanent token if the hub has had none.
    pub(crate) async fn inherit_from_hub(
        &mut self,
        hub: &Writer,
        name: &str,
    ) -> Result<(), Failure> {
        let secret = stored_secret(hub, name).await?.unwrap_or_default();
        let is_marked = secret
            .annotations()
            .get(keys::SHORT_LIVED_TOKEN)
            .is_some_and(|it| it == "true");
        if is_marked || credentials::provider_name(&secret).is_some() {
            self.short_lived_token.get_or_insert(true);
        }
        Ok(())
    }

    /// The same for a change to push mode. What an interrupted or cancelled change has stored takes precedence.
    pub(crate) async fn inherit_from_agent(
        &mut self,
        hub: &Writer,
        name: &str,
    ) -> Result<(), Failure> {
        let account = hub
            .get::<ServiceAccount>(Some(AGENTS_NAMESPACE), name)
            .await;
        let is_marked = account
            .ok()
            .flatten()
            .is_some_and(|it| it.annotations().contains_key(keys::SHORT_LIVED_TOKEN));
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
        for ProviderSetting { key, value } in &self.credential_provider_config {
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

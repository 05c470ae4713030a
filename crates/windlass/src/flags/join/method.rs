//! The flags that choose how the hub or an agent authenticates.

use clap::builder::NonEmptyStringValueParser;
use k8s_openapi::api::rbac::v1::Subject;
use windlass_frontend::Failure;
use windlass_lifecycle::join::{AuthMethodOptions, ProviderSetting};

use crate::exit::ExitError;
use crate::flags::values;

/// Anybody could act with the hub's rights as one of these.
const EVERYBODY: [&str; 4] = [
    "system:anonymous",
    "system:authenticated",
    "system:unauthenticated",
    "system:serviceaccounts",
];

#[derive(clap::Args)]
#[command(next_help_heading = "Options for the credentials")]
pub(crate) struct AuthMethodFlags {
    /// Let the hub get its tokens from this provider in its --credential-providers-file. No token is stored. Default:
    /// the one that this flag set earlier.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub credential_provider: Option<String>,
    /// Who the provider's tokens stand for on the member, and gets the hub's rights: USER, Group:NAME or
    /// ServiceAccount:NAMESPACE/NAME.
    #[arg(long, value_name = "USER", value_parser = parse_subject)]
    pub subject: Option<Subject>,
    /// A setting of the cluster for the provider's program, such as clusterName=east. It must not be a secret. You can
    /// repeat the flag.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_setting, requires = "credential_provider")]
    credential_provider_config: Vec<ProviderSetting>,
    /// Use a token that lives for 24 hours and is renewed, and never create one that does not expire. Default: what
    /// this flag set earlier, or else false.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true",
        value_parser = values::parse_bool, conflicts_with = "subject")]
    pub short_lived_token: Option<bool>,
}

fn parse_setting(text: &str) -> Result<ProviderSetting, String> {
    let (key, value) = text
        .split_once('=')
        .filter(|(key, value)| !key.is_empty() && !value.is_empty())
        .ok_or("use KEY=VALUE, such as clusterName=east")?;
    let (key, value) = (key.to_owned(), value.to_owned());
    Ok(ProviderSetting { key, value })
}

fn parse_subject(text: &str) -> Result<Subject, String> {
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

impl AuthMethodFlags {
    pub(crate) fn options(&self) -> AuthMethodOptions {
        AuthMethodOptions {
            credential_provider: self.credential_provider.clone(),
            subject: self.subject.clone(),
            credential_provider_config: self.credential_provider_config.clone(),
            short_lived_token: self.short_lived_token,
            extensions: Vec::new(),
        }
    }

    /// Fails if a provider is named without its subject, or the other way around.
    pub(crate) fn check_for_push(&self) -> Result<(), Failure> {
        Err(
            ExitError::usage(match (&self.credential_provider, &self.subject) {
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
    pub(crate) fn check_for_pull(&self) -> Result<(), Failure> {
        if self.credential_provider.is_none() && self.subject.is_none() {
            return Ok(());
        }
        let why = "the hub does not connect to a cluster with an agent, so --credential-provider and --subject have no \
                   effect; to limit the life of the agent's token, use --short-lived-token";
        Err(ExitError::usage(why).into())
    }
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
            assert_eq!(
                parse_subject(text).ok().map(shown).as_deref(),
                expected,
                "{text}"
            );
        }
    }
}

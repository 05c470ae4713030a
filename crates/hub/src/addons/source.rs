//! Builds a chart source from a repository's spec and its Secrets.

use k8s_openapi::api::core::v1::Secret;
use serde_json::json;
use windlass_addons::evaluate::Credentials;
use windlass_addons::source::SecretData;
use windlass_addons::{Fault, Source};
use windlass_api::addon::{AddonRepository, RepositorySpec, SecretReference};
use windlass_api::{ObjectKey, names};
use windlass_cluster::{ApiError, Writer};
use windlass_status::digest::Digest;

use crate::caches::addons::AddonCaches;
use crate::endpoint::unusable_secret_reason;

/// A source, and whether it uses Secrets.
pub(super) struct ResolvedChartSource {
    pub source: Source,
    pub credentials: Credentials,
}

/// Why a source can't be built for a repository.
pub(super) enum SourceError {
    /// The spec is not usable.
    Config(Fault, String),
    /// A Secret is missing or contains nothing usable.
    Credentials(String),
}

impl SourceError {
    pub(super) fn message(&self) -> &str {
        match self {
            Self::Config(_, message) | Self::Credentials(message) => message,
        }
    }
}

/// Builds the source from a repository's spec and Secrets. A temporary failure to read a Secret is returned as an API
/// error, because it says nothing about the repository.
/// The caches, if there are any, save the request for a missing Secret.
pub(super) async fn resolve_source(
    caches: Option<&AddonCaches>,
    writer: &Writer,
    repository: &AddonRepository,
) -> Result<Result<ResolvedChartSource, SourceError>, ApiError> {
    let spec = &repository.spec;
    let references = [&spec.secret_ref, &spec.cert_secret_ref];
    let mut found = [None, None];
    let mut digests = Vec::new();
    for (reference, found) in references.into_iter().zip(&mut found) {
        let Some(SecretReference { name }) = reference else {
            continue;
        };
        match read_secret(caches, writer, name).await? {
            Ok(content) => {
                *found = Some(content.data);
                digests.push(content.digest);
            }
            Err(why) => return Ok(Err(SourceError::Credentials(why))),
        }
    }
    let [credentials, certificates] = &found;
    Ok(
        match Source::of(spec, credentials.as_ref(), certificates.as_ref()) {
            Ok(source) => Ok(ResolvedChartSource {
                source: Source {
                    digest: identity_digest(spec, &source, &digests),
                    ..source
                },
                credentials: if found.iter().any(Option::is_some) {
                    Credentials::Ready
                } else {
                    Credentials::None
                },
            }),
            Err(failure) => {
                let message = failure.to_string();
                Err(match failure.fault() {
                    Some(Fault::InvalidCredentials) | None => SourceError::Credentials(message),
                    Some(fault) => SourceError::Config(fault, message),
                })
            }
        },
    )
}

/// Identifies the location and the credentials of a repository. Many users can read the status that contains it. So
/// it includes the UIDs of the Secrets, which only users with access to them know: otherwise a weak password could be
/// guessed from the digest.
fn identity_digest(spec: &RepositorySpec, source: &Source, secrets: &[Digest]) -> Digest {
    let place = Source::of(spec, None, None).map_or(source.digest, |bare| bare.digest);
    Digest::of_json(&json!([place, secrets]))
}

/// The content of a Secret, with a digest.
struct RepositorySecret {
    data: SecretData,
    digest: Digest,
}

async fn read_secret(
    caches: Option<&AddonCaches>,
    writer: &Writer,
    name: &str,
) -> Result<Result<RepositorySecret, String>, ApiError> {
    let namespace = names::HUB_NAMESPACE;
    let missing = format!(
        "Secret {name} does not exist in namespace {namespace}; create it there, or reference another one"
    );
    let key = ObjectKey::namespaced(namespace, name);
    if caches.is_some_and(|it| it.secrets.get(&key).is_none()) {
        return Ok(Err(missing));
    }
    let Some(secret) = writer.get::<Secret>(Some(namespace), name).await? else {
        return Ok(Err(missing));
    };
    if let Some(why) = unusable_secret_reason(&secret) {
        return Ok(Err(format!(
            "Secret {name} in namespace {namespace} can't be used for a repository: {why}"
        )));
    }
    let uid = secret.metadata.uid.unwrap_or_default();
    let data = secret.data.unwrap_or_default().into_iter();
    let data: SecretData = data.map(|(key, value)| (key, value.0)).collect();
    let digests: Vec<_> = data
        .iter()
        .map(|(key, value)| json!([uid, key, Digest::of_bytes(value)]))
        .collect();
    let digest = Digest::of_json(&json!([uid, digests]));
    Ok(Ok(RepositorySecret { data, digest }))
}

//! Loads the references of a spec. Every reconcile reads each object once.
//!
//! A missing object is a transient error, and the component waits for it. Loaded content never appears in messages or
//! in `Debug` output.

use std::any::Any;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::Client;
use serde::Deserialize;
use serde_json::Value;
use windlass_cluster::Writer;
use windlass_status::Digest;

use crate::error::Error;
use crate::reference::walk::Found;
use crate::reference::{
    CONFIG_MAP, CONFIG_MAP_KEY, ConfigMapKeyReference, ConfigMapReference, KeyReferenceJson,
    ObjectReferenceJson, Ref, Reference, Referrer, SECRET, SECRET_KEY, SecretKeyReference,
    SecretReference,
};

/// Shorter values are not redacted, because they could be ordinary words.
const SHORTEST_SECRET: usize = 4;
/// Shorter lines of a multi-line value are not redacted on their own.
const SHORTEST_LINE: usize = 12;
/// Replaces a redacted value. It also ends a truncated message.
const HIDDEN: &str = "…";
/// Maximum number of references in a spec.
pub const MAX_REFERENCES: usize = 1000;

type StringData = BTreeMap<String, String>;
type BinaryData = BTreeMap<String, ByteString>;
type AnyContent = Arc<dyn Any + Send + Sync>;

/// The references loaded in one reconcile.
#[derive(Default)]
pub struct Loaded {
    config_maps: HashMap<String, Option<Arc<ConfigMap>>>,
    secrets: HashMap<String, Option<Arc<Secret>>>,
    others: HashMap<(&'static str, String), AnyContent>,
    digests: BTreeMap<String, String>,
}

impl fmt::Debug for Loaded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loaded")
            .field("digests", &self.digests)
            .finish_non_exhaustive()
    }
}

/// The loaders of custom references, by kind.
#[derive(Clone, Default)]
pub struct Loaders {
    kinds: HashMap<&'static str, Arc<dyn ErasedLoader>>,
}

impl Loaders {
    /// Adds a kind.
    pub fn add<R: Reference>(&mut self) {
        let loader = Loader::<R>(std::marker::PhantomData);
        self.kinds.insert(R::KIND, Arc::new(loader));
    }
}

trait ErasedLoader: Send + Sync {
    fn load<'a>(
        &'a self,
        value: &'a Value,
        client: &'a Client,
        referrer: Referrer<'a>,
    ) -> BoxFuture<'a, Result<(AnyContent, Digest), Error>>;
}

struct Loader<R>(std::marker::PhantomData<fn() -> R>);

impl<R: Reference> ErasedLoader for Loader<R> {
    fn load<'a>(
        &'a self,
        value: &'a Value,
        client: &'a Client,
        referrer: Referrer<'a>,
    ) -> BoxFuture<'a, Result<(AnyContent, Digest), Error>> {
        async move {
            let reference: R = serde_json::from_value(value.clone())
                .map_err(|error| Error::Failed(format!("it can't be read: {error}")))?;
            let content = reference.load_for(client, referrer).await?;
            let digest = R::digest(&content);
            Ok((Arc::new(content) as AnyContent, digest))
        }
        .boxed()
    }
}

/// Loads the references that were found.
///
/// # Errors
/// Returns the first missing reference with its path, or the server's error.
pub async fn load_for(
    found: &[Found],
    loaders: &Loaders,
    reader: &Writer,
    referrer: Referrer<'_>,
    is_deleting: bool,
) -> Result<Loaded, Error> {
    if found.len() > MAX_REFERENCES {
        return Err(Error::Failed(format!(
            "the spec has {} references; the limit is {MAX_REFERENCES}",
            found.len()
        )));
    }
    let mut loaded = Loaded::default();
    for reference in found {
        let digest = loaded
            .load_reference(reference, loaders, reader, referrer)
            .await
            .map_err(|error| error.context(&reference.place()));
        let digest = match digest {
            Err(Error::Missing(_)) if is_deleting && reference.not_on_deletion => String::new(),
            other => other?,
        };
        loaded.digests.insert(reference.path_text(), digest);
    }
    Ok(loaded)
}

impl Loaded {
    /// Loads one reference and returns the digest of its content.
    async fn load_reference(
        &mut self,
        found: &Found,
        loaders: &Loaders,
        reader: &Writer,
        referrer: Referrer<'_>,
    ) -> Result<String, Error> {
        let namespace = referrer.namespace();
        match found.kind {
            CONFIG_MAP | CONFIG_MAP_KEY => {
                let name = name(&found.value);
                if let Entry::Vacant(place) = self.config_maps.entry(name) {
                    let read = reader
                        .get::<ConfigMap>(Some(namespace), place.key())
                        .await?;
                    place.insert(read.map(Arc::new));
                }
            }
            SECRET | SECRET_KEY => {
                let name = name(&found.value);
                if let Entry::Vacant(place) = self.secrets.entry(name) {
                    let read = reader.get::<Secret>(Some(namespace), place.key()).await?;
                    place.insert(read.map(Arc::new));
                }
            }
            other => {
                let Some(loader) = loaders.kinds.get(other) else {
                    return Err(Error::Failed(format!(
                        "the operator does not support references of the kind {other}; its author must register that \
                         kind"
                    )));
                };
                let client = reader.client();
                let (content, digest) = loader.load(&found.value, client, referrer).await?;
                let key = (found.kind, found.value.to_string());
                self.others.insert(key, content);
                return Ok(digest.to_string());
            }
        }
        self.digest_of(found, namespace)
    }

    fn digest_of(&self, found: &Found, namespace: &str) -> Result<String, Error> {
        let parse = |error: serde_json::Error| Error::Failed(error.to_string());
        let digest = match found.kind {
            CONFIG_MAP => {
                let ObjectReferenceJson { name } =
                    Deserialize::deserialize(&found.value).map_err(parse)?;
                let data = self.config_map_object(&name, namespace)?.data.as_ref();
                Digest::of_json(&serde_json::json!(data))
            }
            SECRET => {
                let ObjectReferenceJson { name } =
                    Deserialize::deserialize(&found.value).map_err(parse)?;
                let data = self.secret_object(&name, namespace)?.data.as_ref();
                Digest::of_json(&serde_json::json!(data))
            }
            CONFIG_MAP_KEY => {
                let KeyReferenceJson { name, key } =
                    Deserialize::deserialize(&found.value).map_err(parse)?;
                let object = self.config_map_object(&name, namespace)?;
                let value = object.data.as_ref().and_then(|data| data.get(&*key));
                let missing = || missing_key_error("ConfigMap", namespace, &name, &key);
                Digest::of_bytes(value.ok_or_else(missing)?.as_bytes())
            }
            _ => {
                let KeyReferenceJson { name, key } =
                    Deserialize::deserialize(&found.value).map_err(parse)?;
                let object = self.secret_object(&name, namespace)?;
                let value = object.data.as_ref().and_then(|data| data.get(&*key));
                let missing = || missing_key_error("Secret", namespace, &name, &key);
                Digest::of_bytes(&value.ok_or_else(missing)?.0)
            }
        };
        Ok(digest.to_string())
    }

    fn config_map_object(&self, name: &str, namespace: &str) -> Result<&ConfigMap, Error> {
        let found = self
            .config_maps
            .get(name)
            .ok_or_else(|| not_in_spec_error(name))?;
        found
            .as_deref()
            .ok_or_else(|| missing_object_error("ConfigMap", namespace, name))
    }

    fn secret_object(&self, name: &str, namespace: &str) -> Result<&Secret, Error> {
        let found = self
            .secrets
            .get(name)
            .ok_or_else(|| not_in_spec_error(name))?;
        found
            .as_deref()
            .ok_or_else(|| missing_object_error("Secret", namespace, name))
    }

    /// Digests of the references, by path. The digest is empty if the reference was not loaded.
    #[must_use]
    pub fn digests(&self) -> &BTreeMap<String, String> {
        &self.digests
    }

    /// Redacts the loaded Secret values from an error, because a server may quote the values that it rejects.
    #[must_use]
    pub(crate) fn redact_secrets(&self, error: Error) -> Error {
        let values = self.secrets.values().flatten();
        let values = values.flat_map(|secret| secret.data.iter().flat_map(BTreeMap::values));
        error.reworded(|message| redact_values(message, values))
    }

    /// The data of a ConfigMap.
    ///
    /// # Errors
    /// The reference was not loaded: it is not in this spec, or its object is missing during deletion.
    pub fn config_map(&self, reference: &ConfigMapReference) -> Result<&StringData, Error> {
        static NONE: StringData = BTreeMap::new();
        let object = self.config_map_object(&reference.name, "")?;
        Ok(object.data.as_ref().unwrap_or(&NONE))
    }

    /// A value of a ConfigMap.
    ///
    /// # Errors
    /// See [`Self::config_map`].
    pub fn config_map_key(&self, reference: &ConfigMapKeyReference) -> Result<&str, Error> {
        let ConfigMapKeyReference { name, key } = reference;
        let data = self.config_map_object(name, "")?.data.as_ref();
        let value = data.and_then(|data| data.get(key));
        value
            .map(String::as_str)
            .ok_or_else(|| missing_key_error("ConfigMap", "", name, key))
    }

    /// The data of a Secret.
    ///
    /// # Errors
    /// See [`Self::config_map`].
    pub fn secret(&self, reference: &SecretReference) -> Result<&BinaryData, Error> {
        static NONE: BinaryData = BTreeMap::new();
        let object = self.secret_object(&reference.name, "")?;
        Ok(object.data.as_ref().unwrap_or(&NONE))
    }

    /// A value of a Secret.
    ///
    /// # Errors
    /// See [`Self::config_map`].
    pub fn secret_key(&self, reference: &SecretKeyReference) -> Result<&[u8], Error> {
        let SecretKeyReference { name, key } = reference;
        let data = self.secret_object(name, "")?.data.as_ref();
        let value = data.and_then(|data| data.get(key));
        value
            .map(|value| value.0.as_slice())
            .ok_or_else(|| missing_key_error("Secret", "", name, key))
    }

    /// The content of a custom reference.
    ///
    /// # Errors
    /// See [`Self::config_map`].
    pub fn content<R: Reference>(&self, reference: &Ref<R>) -> Result<&R::Content, Error> {
        let text = serde_json::to_value(&reference.0).map(|value| value.to_string());
        let content = text.ok().and_then(|text| self.others.get(&(R::KIND, text)));
        let content = content.and_then(|content| content.downcast_ref());
        content.ok_or_else(|| Error::Missing(format!("the {} does not exist", R::KIND)))
    }
}

/// Redacts values from a message, however it quotes them.
fn redact_values<'a>(message: &str, values: impl Iterator<Item = &'a ByteString>) -> String {
    let mut texts: Vec<String> = values.flat_map(quoted_forms).collect();
    // One value may contain another.
    texts.sort_unstable_by_key(|text| std::cmp::Reverse(text.len()));
    texts.dedup();
    let mut message = message.to_owned();
    for text in &texts {
        if message.contains(text) {
            message = message.replace(text, HIDDEN);
        }
    }
    // Truncation may leave the start of a value before the ellipsis, and the end of a value after it.
    let pieces: Vec<&str> = message.split(HIDDEN).collect();
    let kept = pieces.iter().enumerate().map(|(at, piece)| {
        let start = if at > 0 {
            leading_suffix_len(piece, &texts)
        } else {
            0
        };
        let end = if at + 1 < pieces.len() {
            trailing_prefix_len(piece, &texts)
        } else {
            0
        };
        piece.get(start..piece.len() - end).unwrap_or_default()
    });
    kept.collect::<Vec<_>>().join(HIDDEN)
}

/// The length of the longest prefix of a value that `piece` ends with.
fn trailing_prefix_len(piece: &str, values: &[String]) -> usize {
    let is_start = |length: &usize| {
        let part = piece.get(piece.len() - length..);
        part.is_some_and(|part| values.iter().any(|value| value.starts_with(part)))
    };
    (SHORTEST_SECRET..=piece.len()).rfind(is_start).unwrap_or(0)
}

/// The length of the longest suffix of a value that `piece` starts with.
fn leading_suffix_len(piece: &str, values: &[String]) -> usize {
    let is_end = |length: &usize| {
        let part = piece.get(..*length);
        part.is_some_and(|part| values.iter().any(|value| value.ends_with(part)))
    };
    (SHORTEST_SECRET..=piece.len()).rfind(is_end).unwrap_or(0)
}

/// The forms of a value in a message: verbatim, escaped, in base64, or a single line.
fn quoted_forms(value: &ByteString) -> Vec<String> {
    let unquoted = |json: serde_json::Result<String>| {
        let json = json.unwrap_or_default();
        json.trim_matches('"').to_owned()
    };
    let mut texts = vec![unquoted(serde_json::to_string(value))];
    if let Ok(text) = std::str::from_utf8(&value.0) {
        let text = text.trim();
        texts.extend([text.to_owned(), unquoted(serde_json::to_string(text))]);
        let lines = text.lines().map(str::trim);
        texts.extend(
            lines
                .filter(|line| line.len() >= SHORTEST_LINE)
                .map(str::to_owned),
        );
    }
    texts.retain(|text| text.len() >= SHORTEST_SECRET);
    texts
}

fn name(value: &Value) -> String {
    let name = value.get("name").and_then(Value::as_str);
    name.unwrap_or_default().to_owned()
}

fn qualified_name(namespace: &str, name: &str) -> String {
    match namespace {
        "" => name.to_owned(),
        namespace => format!("{namespace}/{name}"),
    }
}

/// The error for a reference that was not found in the spec.
fn not_in_spec_error(name: &str) -> Error {
    Error::Failed(format!(
        "the reference to {name} was not found in the spec; the operator's author must put it where the library \
         finds it (see the docs of the module reference)"
    ))
}

fn missing_object_error(kind: &str, namespace: &str, name: &str) -> Error {
    let place = qualified_name(namespace, name);
    Error::Missing(format!("{kind} {place} does not exist; create it"))
}

fn missing_key_error(kind: &str, namespace: &str, name: &str, key: &str) -> Error {
    let place = qualified_name(namespace, name);
    Error::Missing(format!("{kind} {place} has no key {key}; add it"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// References as a reconcile would load them.
    pub(crate) fn loaded() -> Loaded {
        let text = |text: &str| ByteString(text.as_bytes().to_vec());
        let secret = Secret {
            data: Some([("password".to_owned(), text("s3cr3t"))].into()),
            ..Secret::default()
        };
        let config = ConfigMap {
            data: Some([("a".to_owned(), "1".to_owned())].into()),
            ..ConfigMap::default()
        };
        Loaded {
            config_maps: [
                ("cm".to_owned(), Some(Arc::new(config))),
                ("no".to_owned(), None),
            ]
            .into(),
            secrets: [("creds".to_owned(), Some(Arc::new(secret)))].into(),
            ..Loaded::default()
        }
    }

    fn found(kind: &'static str, value: Value) -> Found {
        Found {
            kind,
            path: vec!["credentials".into()],
            value,
            not_on_deletion: false,
        }
    }

    #[test]
    fn digest_hashes_the_referenced_data_or_reports_it_missing() {
        use serde_json::json;
        let sha = |text: &str| Digest::of_bytes(text.as_bytes()).to_string();
        let rows = [
            (
                SECRET_KEY,
                json!({"name": "creds", "key": "password"}),
                Ok("4e738ca5563c06cfd0018299933d58db1dd8bf97f6973dc99bf6cdc64b5550bd".to_owned()),
            ),
            (
                SECRET,
                json!({"name": "creds"}),
                Ok(sha(r#"{"password":"czNjcjN0"}"#)),
            ),
            (CONFIG_MAP, json!({"name": "cm"}), Ok(sha(r#"{"a":"1"}"#))),
            (
                CONFIG_MAP_KEY,
                json!({"name": "cm", "key": "a"}),
                Ok(sha("1")),
            ),
            (
                CONFIG_MAP_KEY,
                json!({"name": "cm", "key": "b"}),
                Err("ConfigMap n/cm has no key b; add it"),
            ),
            (
                CONFIG_MAP,
                json!({"name": "no"}),
                Err("ConfigMap n/no does not exist; create it"),
            ),
            (
                SECRET_KEY,
                json!({"name": "creds", "key": "user"}),
                Err("Secret n/creds has no key user; add it"),
            ),
        ];
        for (kind, value, expected) in rows {
            let digest = loaded().digest_of(&found(kind, value.clone()), "n");
            let expected = expected.map_err(|message| Error::Missing(message.to_owned()));
            assert_eq!(digest, expected, "{kind} {value}");
        }
    }

    #[test]
    fn loaded_secrets_are_readable_but_hidden_from_debug_output() {
        let loaded = loaded();
        let (name, key) = ("creds".to_owned(), "password".to_owned());
        let reference = SecretKeyReference { name, key };
        assert_eq!(loaded.secret_key(&reference), Ok(&b"s3cr3t"[..]));
        let name = "cm".to_owned();
        let data = loaded.config_map(&ConfigMapReference { name }).unwrap();
        assert_eq!(data.get("a").map(String::as_str), Some("1"));
        let shown = format!("{loaded:?}");
        assert!(
            !shown.contains("s3cr3t") && !shown.contains("115"),
            "{shown}"
        );
    }

    #[test]
    fn secret_values_are_redacted_from_errors() {
        let said = |message: &str| loaded().redact_secrets(Error::Failed(message.into()));
        let refusal = "labels: Invalid value: \"s3cr3t\": not so";
        assert_eq!(
            said(refusal).to_string(),
            "labels: Invalid value: \"…\": not so"
        );
        // A ConfigMap's values are not secret.
        assert_eq!(said("value 1").to_string(), "value 1");
        let passes = loaded().redact_secrets(Error::retriable("s3cr3t", None));
        assert_eq!(passes, Error::retriable("…", None));
    }

    #[test]
    fn escaped_encoded_and_truncated_secrets_are_redacted() {
        let value = |text: &str| ByteString(text.as_bytes().to_vec());
        let pem = "-----BEGIN KEY-----\nMIIEpAIBAAKCAQEA\n-----END KEY-----\n";
        let long = "x1y2".repeat(500);
        let cut = format!("invalid: {}…", &long[..100]);
        let hollow = format!("invalid: {}…{}: too long", &long[..101], &long[1902..]);
        let rows = [
            // Several values, one of which is a part of another.
            (
                &["shop", "shop-9fK2"][..],
                "db shop, password shop-9fK2",
                "db …, password …",
            ),
            // A multi-line value as Go quotes it, and then a single line of it.
            (
                &[pem],
                r#"bad "-----BEGIN KEY-----\nMIIEpAIBAAKCAQEA\n-----END KEY-----""#,
                r#"bad "…""#,
            ),
            (&[pem], "line 2: MIIEpAIBAAKCAQEA", "line 2: …"),
            (&["a\"b\\c"], r#"bad "a\"b\\c""#, r#"bad "…""#),
            (&["s3cr3t"], "data: czNjcjN0", "data: …"),
            // Values that the message has truncated.
            (&[&*long], &cut, "invalid: …"),
            (&[&*long], &hollow, "invalid: …: too long"),
            (&["s3cr3t"], "nothing of it…", "nothing of it…"),
            // A short value could be an ordinary word, so it stays.
            (&["yes"], "yes, it is invalid", "yes, it is invalid"),
        ];
        for (values, message, expected) in rows {
            let values: Vec<ByteString> = values.iter().map(|text| value(text)).collect();
            assert_eq!(redact_values(message, values.iter()), expected);
        }
    }
}

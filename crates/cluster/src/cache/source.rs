//! The source of a cache: lists, watches, and the current version of the server. Objects are decoded one by one, so
//! that an unreadable one does not affect the others.

use std::sync::Arc;
use std::time::Duration;

use futures::{AsyncBufReadExt, Stream, StreamExt};
use http::HeaderValue;
use http::header::ACCEPT_ENCODING;
use kube::Client;
use kube::api::{GetParams, ListParams, WatchParams};
use kube::core::{DynamicObject, ListMeta, PartialObjectMeta, Request, Status};
use kube::runtime::watcher;
use serde::Deserialize;
use serde_json::value::RawValue;
use windlass_api::ObjectKey;

use super::object::{ErasedObject, ObjectCodec};
use super::{Unreadable, field};
use crate::error::{ApiError, format_error_chain};
use crate::exchange::decode;

/// How long a watch lasts, unless the configuration sets another time.
const WATCH_SECONDS: u32 = 290;

/// The metadata that can be read from any object.
pub(super) type MetadataOnlyObject = PartialObjectMeta<DynamicObject>;

/// An object from the server, decoded or unreadable.
pub(super) enum ReceivedObject {
    /// The object, and the bytes of its JSON.
    Object(Arc<dyn ErasedObject>, usize),
    Unreadable(Unreadable),
}

/// One page of a list.
pub(super) struct ListPage {
    pub(super) objects: Vec<ReceivedObject>,
    /// Where the next page begins; none after the last one.
    pub(super) next: Option<String>,
    pub(super) version: Option<String>,
}

/// An event of a watch.
pub(super) enum SourceEvent {
    Put(ReceivedObject),
    Gone(Box<MetadataOnlyObject>),
    /// Nothing else has changed up to that version.
    Bookmark(String),
}

/// Why a request failed.
pub(super) struct SourceFailure {
    pub(super) error: ApiError,
    /// Whether the server no longer has the requested version or page.
    pub(super) expired: bool,
    /// Whether the server runs, but asks for fewer requests.
    pub(super) throttled: bool,
}

impl SourceFailure {
    fn of_status(status: &Status) -> Self {
        Self {
            error: ApiError::from_status(status),
            expired: status.code == 410,
            throttled: status.code == 429,
        }
    }
}

impl From<ApiError> for SourceFailure {
    fn from(error: ApiError) -> Self {
        Self {
            error,
            expired: false,
            throttled: false,
        }
    }
}

impl From<kube::Error> for SourceFailure {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) => Self::of_status(&status),
            other => ApiError::from_kube(other).into(),
        }
    }
}

/// One kind on one server, limited by the selectors.
pub(super) struct ListWatchSource {
    client: Client,
    request: Request,
    config: watcher::Config,
    of: Arc<DecodeContext>,
    only_metadata: bool,
}

/// The context for messages about unreadable objects.
struct DecodeContext {
    /// Plural of the kind.
    resource: String,
    /// Whether messages must not reveal anything about the content.
    is_secret: bool,
}

impl ListWatchSource {
    pub(super) fn new(
        client: Client,
        url: String,
        config: watcher::Config,
        only_metadata: bool,
    ) -> Self {
        let resource = url.rsplit('/').next().unwrap_or_default().to_owned();
        Self {
            of: Arc::new(DecodeContext {
                is_secret: url.starts_with("/api/") && resource == "secrets",
                resource,
            }),
            request: Request::new(url),
            client,
            config,
            only_metadata,
        }
    }

    /// The plural of the kind.
    pub(super) fn resource(&self) -> &str {
        &self.of.resource
    }

    /// How long a watch normally lasts.
    pub(super) fn watch_duration(&self) -> Duration {
        Duration::from_secs(self.watch_seconds().into())
    }

    fn watch_seconds(&self) -> u32 {
        let given = self.config.timeout.filter(|seconds| *seconds > 0);
        given.unwrap_or(WATCH_SECONDS)
    }

    /// One page of a consistent list, which contains everything that was written before the request.
    pub(super) async fn list_page(
        &self,
        from: Option<String>,
        kind: &dyn ObjectCodec,
    ) -> Result<ListPage, SourceFailure> {
        let params = ListParams {
            label_selector: self.config.label_selector.clone(),
            field_selector: self.config.field_selector.clone(),
            limit: self.config.page_size,
            continue_token: from,
            ..Default::default()
        };
        let text = self.list(&params, self.only_metadata).await?;
        let list: RawObjectList = decode(&text)?;
        let objects = list.items.unwrap_or_default().into_iter();
        let objects = objects.map(|object| decode_object(object.get(), kind, &self.of));
        let some = |text: Option<String>| text.filter(|text| !text.is_empty());
        Ok(ListPage {
            objects: objects.collect::<Result<_, _>>()?,
            next: some(list.metadata.continue_),
            version: some(list.metadata.resource_version),
        })
    }

    /// The object with that name.
    pub(super) async fn get_object(
        &self,
        name: &str,
        kind: &dyn ObjectCodec,
    ) -> Result<ReceivedObject, ApiError> {
        let request = self.request.get(name, &GetParams::default());
        let request =
            request.map_err(|error| ApiError::from_kube(kube::Error::BuildRequest(error)))?;
        let text = self.client.request_text(request).await;
        decode_object(&text.map_err(ApiError::from_kube)?, kind, &self.of)
    }

    /// The current version of the server, from a consistent list of one object's metadata.
    pub(super) async fn fetch_resource_version(&self) -> Result<Option<String>, SourceFailure> {
        let params = ListParams {
            // With a label selector, the server would have to search for a matching object. A selector for a name is
            // cheap, and some accounts can list only that name.
            field_selector: self.config.field_selector.clone(),
            limit: Some(1),
            ..Default::default()
        };
        let text = self.list(&params, true).await?;
        let list: RawObjectList = decode(&text)?;
        Ok(list.metadata.resource_version)
    }

    async fn list(&self, params: &ListParams, metadata: bool) -> Result<String, SourceFailure> {
        let request = if metadata {
            self.request.list_metadata(params)
        } else {
            self.request.list(params)
        };
        let request = request.map_err(kube::Error::BuildRequest)?;
        Ok(self.client.request_text(request).await?)
    }

    /// The changes after a version.
    pub(super) async fn watch(
        &self,
        from: &str,
        kind: &Arc<dyn ObjectCodec>,
    ) -> Result<impl Stream<Item = Result<SourceEvent, SourceFailure>> + use<>, SourceFailure> {
        let params = WatchParams {
            label_selector: self.config.label_selector.clone(),
            field_selector: self.config.field_selector.clone(),
            timeout: Some(self.watch_seconds()),
            bookmarks: self.config.bookmarks,
            ..Default::default()
        };
        let request = if self.only_metadata {
            self.request.watch_metadata(&params, from)
        } else {
            self.request.watch(&params, from)
        };
        let mut request = request.map_err(kube::Error::BuildRequest)?;
        // A server may compress each event separately, and only the first one would then be read.
        let plain = HeaderValue::from_static("identity");
        request.headers_mut().insert(ACCEPT_ENCODING, plain);
        let lines = self.client.request_stream(request).await?.lines();
        let (kind, of) = (Arc::clone(kind), Arc::clone(&self.of));
        Ok(lines.map(move |line| match line {
            Ok(line) => decode_event(&line, &*kind, &of),
            Err(error) => Err(ApiError::transient(format_error_chain(&error)).into()),
        }))
    }
}

#[derive(Deserialize)]
struct RawObjectList<'a> {
    #[serde(default)]
    metadata: ListMeta,
    #[serde(borrow)]
    items: Option<Vec<&'a RawValue>>,
}

#[derive(Deserialize)]
struct RawWatchEvent<'a> {
    #[serde(rename = "type")]
    type_: &'a str,
    #[serde(borrow)]
    object: &'a RawValue,
}

fn decode_event(
    line: &str,
    kind: &dyn ObjectCodec,
    of: &DecodeContext,
) -> Result<SourceEvent, SourceFailure> {
    if let Some(text) = slice_event_object(line)
        && let Ok(object) = kind.decode(text)
    {
        return Ok(SourceEvent::Put(ReceivedObject::Object(object, text.len())));
    }
    let line: RawWatchEvent = decode(line)?;
    let object = line.object.get();
    match line.type_ {
        "ADDED" | "MODIFIED" => Ok(SourceEvent::Put(decode_object(object, kind, of)?)),
        "DELETED" => Ok(SourceEvent::Gone(Box::new(decode::<MetadataOnlyObject>(
            object,
        )?))),
        "BOOKMARK" => {
            let version = decode::<MetadataOnlyObject>(object)?
                .metadata
                .resource_version;
            Ok(SourceEvent::Bookmark(version.unwrap_or_default()))
        }
        _ => Err(SourceFailure::of_status(&decode(object)?)),
    }
}

/// The object of an event that has the API server's usual form. This saves a second pass over the line. For any
/// other form, the result is none or is not valid JSON.
fn slice_event_object(line: &str) -> Option<&str> {
    let starts = [
        r#"{"type":"MODIFIED","object":"#,
        r#"{"type":"ADDED","object":"#,
    ];
    let rest = starts.iter().find_map(|start| line.strip_prefix(start))?;
    rest.strip_suffix('}')
}

/// Decodes an object. This fails only if not even the object's identity can be read.
fn decode_object(
    text: &str,
    kind: &dyn ObjectCodec,
    of: &DecodeContext,
) -> Result<ReceivedObject, ApiError> {
    let error = match kind.decode(text) {
        Ok(object) => return Ok(ReceivedObject::Object(object, text.len())),
        Err(error) => error,
    };
    let mut metadata = decode::<MetadataOnlyObject>(text)?.metadata;
    metadata.managed_fields = None;
    Ok(ReceivedObject::Unreadable(Unreadable {
        resource: of.resource.clone(),
        key: ObjectKey::of_metadata(&metadata),
        metadata: Box::new(metadata),
        error: describe_error(text, &error, of.is_secret),
    }))
}

/// Which field can't be read, and why.
pub(super) fn describe_error(text: &str, error: &serde_json::Error, is_secret: bool) -> String {
    let field = field::error_field_path(text, error);
    match is_secret {
        true => format!("{field}: it is not what this version expects"),
        false => format!("{field}: {}", redact_decoder_message(&error.to_string())),
    }
}

/// The decoder's message without quoted texts, which may contain anything, and without the position in the answer,
/// which nobody can look up.
fn redact_decoder_message(why: &str) -> String {
    let why = why.rsplit_once(" at line ").map_or(why, |(why, _)| why);
    match (why.find('"'), why.rfind('"')) {
        (Some(from), Some(to)) if from < to => format!("{}\"…\"{}", &why[..from], &why[to + 1..]),
        _ => why.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Secret;
    use serde_json::json;

    use super::*;
    use crate::CacheOptions;

    type Sample = kube::core::Object<Spec, kube::core::NotUsed>;

    #[derive(Clone, Debug, Deserialize)]
    #[allow(dead_code, reason = "only whether it can be read counts")]
    struct Spec {
        #[serde(default)]
        word: Option<Word>,
        #[serde(default)]
        numbers: Vec<u8>,
    }

    #[derive(Clone, Debug, Deserialize)]
    enum Word {
        Known,
    }

    fn read<K>(text: &str, of: &DecodeContext) -> Result<ReceivedObject, ApiError>
    where
        CacheOptions<K>: ObjectCodec,
    {
        super::decode_object(text, &CacheOptions::<K>::default(), of)
    }

    fn of(resource: &str) -> DecodeContext {
        DecodeContext {
            resource: resource.to_owned(),
            is_secret: resource == "secrets",
        }
    }

    #[test]
    fn decode_error_names_the_field_but_hides_its_content() {
        for (spec, error) in [
            (
                json!({"word": "New"}),
                "spec.word: unknown variant `New`, expected `Known`",
            ),
            (
                json!({"numbers": [1, "hunter2 \"quoted\""]}),
                "spec.numbers[1]: invalid type: string \"…\", expected u8",
            ),
        ] {
            let object = json!({"metadata": {"name": "a", "namespace": "n"}, "spec": spec});
            let Ok(ReceivedObject::Unreadable(found)) =
                read::<Sample>(&object.to_string(), &of("samples"))
            else {
                panic!("{spec} was read");
            };
            assert_eq!(
                (found.key.to_string(), found.error),
                ("n/a".into(), error.into())
            );
        }
        let secret = json!({"metadata": {"name": "a"}, "stringData": {"password": ["hunter2"]}});
        let Ok(ReceivedObject::Unreadable(found)) =
            read::<Secret>(&secret.to_string(), &of("secrets"))
        else {
            panic!("it was read");
        };
        assert_eq!(
            found.error,
            "stringData.password: it is not what this version expects"
        );
    }

    #[test]
    fn watch_event_is_decoded_regardless_of_its_json_layout() {
        let object = r#"{"metadata":{"name":"a"},"spec":{}}"#;
        for line in [
            format!(r#"{{"type":"ADDED","object":{object}}}"#),
            format!(r#"{{"type":"MODIFIED","object":{object}}}"#),
            format!(r#"{{"type":"MODIFIED","object":{object},"more":{{}}}}"#),
            format!(r#"{{"object": {object}, "type": "ADDED"}}"#),
        ] {
            let found = decode_event(&line, &CacheOptions::<Sample>::default(), &of("samples"));
            let Ok(SourceEvent::Put(ReceivedObject::Object(found, _))) = found else {
                panic!("{line} was not read");
            };
            assert_eq!(found.metadata().name.as_deref(), Some("a"));
        }
    }

    #[test]
    fn invalid_metadata_is_an_error_that_hides_the_content() {
        let error = read::<Sample>("{\"metadata\": \"hunter2\"}", &of("samples")).err();
        assert!(!error.unwrap().message().contains("hunter2"));
    }
}

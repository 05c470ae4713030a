//! The public [`Server`] type. It authenticates, authorizes and routes requests.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::Stream;
use http::request::Parts;
use http::{Request, Response, header};
use http_body::Frame;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tower::BoxError;
use windlass_cluster::clock;
use windlass_cluster::signal::Flag;

use crate::action::RequestAttributes;
use crate::call::{self, PatchType, Path, Query, ResponseFormat};
use crate::delete::DeleteRequestOptions;
use crate::faults::WriteFault;
use crate::kinds::{JsonObjectExt, ServedVersion, text};
use crate::refusal::StatusError;
use crate::registry::KindRegistry;
use crate::shared::ServerInner;
use crate::state::{
    RequestTarget, ServerState, ServiceAccountToken, Workloads, WriteRequestOptions, WriteResponse,
};
use crate::store::VersionedStore;
use crate::user::{ADMIN, RequestUser};
use crate::watch::watch;
use crate::{control, discovery, proto, read};

/// The body of a response.
pub enum Answer {
    /// A complete body. It becomes `None` once it has been read.
    Whole(Option<Bytes>),
    /// The stream of a watch's events, one JSON object per line.
    Lines(Pin<Box<dyn Stream<Item = Bytes> + Send>>),
}

impl http_body::Body for Answer {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        match self.get_mut() {
            Self::Whole(bytes) => Poll::Ready(bytes.take().map(|bytes| Ok(Frame::data(bytes)))),
            Self::Lines(lines) => lines
                .as_mut()
                .poll_next(cx)
                .map(|line| line.map(|line| Ok(Frame::data(line)))),
        }
    }
}

/// An in-memory API server with simulated controllers. Clones share the same state.
#[derive(Clone)]
pub struct Server {
    pub(crate) shared: Arc<ServerInner>,
}

/// A node to add with [`Server::add_node`].
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    /// The name of the Node object.
    pub name: &'a str,
    /// The labels that a Pod's `nodeSelector` is matched against.
    pub labels: &'a [(&'a str, &'a str)],
    /// Allocatable CPU, as a quantity such as `4`.
    pub cpu: &'a str,
    /// Allocatable memory, as a quantity such as `16Gi`.
    pub memory: &'a str,
}

/// A copy of a server's state, like an etcd backup.
#[derive(Clone)]
pub struct Backup {
    store: VersionedStore,
    kinds: KindRegistry,
    tokens: BTreeMap<String, ServiceAccountToken>,
    admin: String,
}

/// A response that is not a watch.
struct Reply {
    code: u16,
    type_: &'static str,
    text: String,
    warnings: Vec<String>,
}

impl Reply {
    fn ok(text: String) -> Self {
        Self {
            code: 200,
            type_: "application/json",
            text,
            warnings: Vec::new(),
        }
    }

    fn into_response(self) -> Response<Answer> {
        let body = Answer::Whole(Some(Bytes::from(self.text)));
        build_response(self.code, body, self.type_, &self.warnings)
    }
}

impl Default for Server {
    fn default() -> Self {
        Self::new()
    }
}

impl Server {
    /// Starts a server with the standard namespaces. Its controllers run on the current Tokio runtime until the server
    /// is dropped.
    #[must_use]
    pub fn new() -> Self {
        let admin = format!("{:016x}{:016x}", clock::random(), clock::random());
        let server = Self::from_state(ServerState::new(), admin);
        for namespace in ["default", "kube-node-lease", "kube-public", "kube-system"] {
            server.put(
                "/api/v1/namespaces",
                &json!({ "metadata": { "name": namespace } }),
            );
        }
        server.compact();
        server
    }

    fn from_state(state: ServerState, admin: String) -> Self {
        let shared = Arc::new(ServerInner {
            state: Mutex::new(state),
            wake: Arc::default(),
            frozen: Flag::default(),
            delay: Mutex::default(),
            admin,
        });
        drop(clock::spawn(
            "cluster controllers",
            control::run(Arc::downgrade(&shared)),
        ));
        Self { shared }
    }

    /// Starts a new server from a backup. It accepts the same tokens as the original server.
    #[must_use]
    pub fn of(backup: &Backup) -> Self {
        let server = Self::from_state(ServerState::new(), backup.admin.clone());
        server.restore(backup);
        server
    }

    /// Returns the stored objects of a resource such as `configmaps` or `deployments.apps`, without sending a request.
    #[must_use]
    pub fn objects(&self, resource: &str) -> Vec<Arc<Value>> {
        let state = self.shared.state();
        let objects = state.store.list(resource, "");
        objects.map(|(_, object)| Arc::clone(object)).collect()
    }

    /// Returns the administrator's kubeconfig, with `address` as the server URL.
    #[must_use]
    pub fn kubeconfig(&self, name: &str, address: &str) -> Value {
        json!({
            "apiVersion": "v1", "kind": "Config", "current-context": name,
            "clusters": [{ "name": name, "cluster": { "server": address } }],
            "users": [{ "name": name, "user": { "token": self.shared.admin } }],
            "contexts": [{ "name": name, "context": { "cluster": name, "user": name } }],
        })
    }

    /// Creates an object in the collection at this URL path, to set up a test or demo. Errors are ignored.
    pub fn put(&self, collection: &str, object: &Value) {
        let request = Request::post(collection)
            .header(header::USER_AGENT, "kube-apiserver")
            .body(Bytes::from(object.to_string()));
        if let Ok(request) = request {
            drop(self.answer(request));
        }
    }

    /// Copies the current objects, kinds and tokens.
    #[must_use]
    pub fn backup(&self) -> Backup {
        let state = self.shared.state();
        Backup {
            store: state.store.clone(),
            kinds: state.kinds.clone(),
            tokens: state.tokens.clone(),
            admin: self.shared.admin.clone(),
        }
    }

    /// Replaces all objects with those of a backup. Open watches end, as they do when etcd is restored.
    pub fn restore(&self, backup: &Backup) {
        let mut state = self.shared.state();
        state.store = backup.store.clone();
        state.kinds = backup.kinds.clone();
        // A real server checks tokens by signature, so those issued after the backup stay valid.
        state.tokens.extend(backup.tokens.clone());
        state.store.compact();
        state.epoch += 1;
        state.requeue_all();
        state.signals.notify_all();
        drop(state);
        self.shared.wake.notify_one();
    }

    /// Drops the change history. Clients that watch from an older resourceVersion must list again.
    pub fn compact(&self) {
        self.shared.state().store.compact();
    }

    /// Returns how often the server was stopped or restored. Each time, all connections break.
    #[must_use]
    pub fn epoch(&self) -> u64 {
        self.shared.state().epoch
    }

    /// Starts or stops the server. Stopping it breaks all connections.
    pub fn set_up(&self, is_up: bool) {
        let mut state = self.shared.state();
        state.is_up = is_up;
        state.epoch += u64::from(!is_up);
        state.signals.notify_all();
    }

    /// Freezes or unfreezes the server. A frozen server accepts requests, but responds only after it is unfrozen.
    pub fn set_frozen(&self, is_frozen: bool) {
        self.shared.frozen.set(is_frozen);
    }

    /// Starts or ends a fault of writes. The simulated controllers are not affected.
    pub fn set_write_fault(&self, fault: Option<WriteFault>) {
        self.shared.state().write_fault = fault;
    }

    /// Makes the server report another version of Kubernetes 1. Its behaviour stays the same.
    pub fn set_minor_version(&self, minor: u32) {
        self.shared.state().minor_version = Some(minor);
    }

    /// Delays each request that arrives over the network, to simulate a distant cluster.
    pub fn set_delay(&self, delay: std::time::Duration) {
        *self.shared.delay.lock() = delay;
    }

    /// Changes how workloads behave, including those that already exist.
    pub fn set_workloads(&self, workloads: Workloads) {
        let mut state = self.shared.state();
        state.workloads = workloads;
        state.requeue_workloads();
        drop(state);
        self.shared.wake.notify_one();
    }

    /// Adds a node in the Ready state.
    pub fn add_node(&self, node: &Node<'_>) {
        let room = json!({ "cpu": node.cpu, "memory": node.memory, "pods": "110" });
        let labels: serde_json::Map<String, Value> = node
            .labels
            .iter()
            .map(|(key, value)| ((*key).to_owned(), json!(value)))
            .collect();
        let ready = json!({ "type": "Ready", "status": "True", "reason": "KubeletReady" });
        let status =
            json!({ "status": { "capacity": room, "allocatable": room, "conditions": [ready] } });
        self.put(
            "/api/v1/nodes",
            &json!({ "metadata": { "name": node.name, "labels": labels } }),
        );
        let request = Request::patch(format!("/api/v1/nodes/{}/status", node.name))
            .header(header::CONTENT_TYPE, "application/merge-patch+json")
            .body(Bytes::from(status.to_string()));
        if let Ok(request) = request {
            drop(self.answer(request));
        }
    }

    /// Handles a request immediately, even if the server is frozen. A request without a token acts as the
    /// administrator.
    #[must_use]
    pub fn answer(&self, request: Request<Bytes>) -> Response<Answer> {
        let (parts, body) = request.into_parts();
        let reply = self.respond(&parts, &body);
        let code = match &reply {
            Ok(Ok(reply)) => reply.code,
            Ok(Err(_)) => 200,
            Err(refusal) => refusal.code,
        };
        self.shared.state().served.count(&parts, code);
        // A write may have queued tasks for the controllers.
        if parts.method != http::Method::GET {
            self.shared.wake.notify_one();
        }
        match reply {
            Ok(Ok(reply)) => reply.into_response(),
            Ok(Err(lines)) => build_response(200, Answer::Lines(lines), "application/json", &[]),
            Err(refusal) => Reply {
                code: refusal.code,
                ..Reply::ok(refusal.response_body())
            }
            .into_response(),
        }
    }

    fn authenticate(&self, state: &ServerState, parts: &Parts) -> Result<RequestUser, StatusError> {
        let name = match call::token(&parts.headers) {
            Some(token) if token != self.shared.admin => state
                .authenticate_token(token)
                .ok_or_else(StatusError::unauthorized)?,
            _ => ADMIN.to_owned(),
        };
        let groups = call::impersonated_groups(&parts.headers);
        match call::impersonated_user(&parts.headers) {
            Some(other) if name == ADMIN => Ok(RequestUser::impersonated(other, groups)),
            Some(_) => Err(StatusError::unauthorized()),
            None if groups.is_empty() => Ok(RequestUser::named(&name)),
            None => Err(StatusError::bad_request(
                "impersonating a group also needs a user",
            )),
        }
    }

    #[allow(
        clippy::type_complexity,
        reason = "an answer is whole, or comes in lines"
    )]
    fn respond(
        &self,
        parts: &Parts,
        body: &Bytes,
    ) -> Result<Result<Reply, Pin<Box<dyn Stream<Item = Bytes> + Send>>>, StatusError> {
        let mut state = self.shared.state();
        if !state.is_up {
            return Err(StatusError::unavailable());
        }
        let user = self.authenticate(&state, parts)?;
        let form = call::response_format(&parts.headers);
        let query = Query::parse(parts.uri.query().unwrap_or_default());
        let path = parts.uri.path();
        if path == "/metrics" {
            return Ok(Ok(Reply {
                type_: "text/plain",
                ..Reply::ok(state.served.prometheus_text())
            }));
        }
        if ["/healthz", "/livez", "/readyz"].contains(&path) {
            return Ok(Ok(Reply::ok("ok".to_owned())));
        }
        let Some(path) = Path::parse(path) else {
            if let Some(text) = discovery::aggregated_answer(&state.kinds, path, form) {
                return Ok(Ok(Reply {
                    type_: "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
                    ..Reply::ok(text)
                }));
            }
            let answer = discovery::serve_path(&state, path)?;
            return Ok(Ok(Reply::ok(answer.to_string())));
        };
        let kind = state.kinds.find(&path.group, &path.resource).cloned();
        let found = kind.as_ref();
        let found = found.and_then(|kind| Some((kind, kind.version(&path.version)?)));
        let Some((kind, version)) = found else {
            let has_group =
                discovery::serves_group_version(&state.kinds, &path.group, &path.version);
            return Err(if has_group {
                StatusError::resource_not_found()
            } else {
                StatusError::page_not_found()
            });
        };
        let at = RequestTarget {
            kind,
            version,
            namespace: &path.namespace,
            name: &path.name,
            subresource: &path.subresource,
        };
        let verb = call::verb_letter(&parts.method, &path, &query);
        check_verb(version, &path, verb)?;
        state.authorize(
            &user,
            &RequestAttributes::of(verb, &path).with_selected_name(&query),
        )?;
        if let Some(fault) = state.write_fault {
            fault.check(verb, &path.resource)?;
        }
        let applies = verb == 'p' && call::patch_type(&parts.headers) == Some(PatchType::Apply);
        if applies && state.read(&at).is_err() {
            state.authorize(&user, &RequestAttributes::of('c', &path))?;
        }
        if verb == 'w' {
            let lines = watch(&self.shared, &mut state, &at, kind, &query, form)?;
            return Ok(Err(Box::pin(lines)));
        }
        let manager = call::field_manager(parts, &query);
        let how = WriteRequestOptions {
            manager: &manager,
            user: &user,
            is_named: !query.text("fieldManager").is_empty(),
            dry_run: !query.text("dryRun").is_empty(),
            validation: query.validation(),
            force: query.is_true("force"),
        };
        execute(&mut state, &at, verb, &query, form, &how, parts, body).map(Ok)
    }
}

fn check_verb(version: &ServedVersion, path: &Path, verb: char) -> Result<(), StatusError> {
    let verbs = match &*path.subresource {
        "" => &version.verbs,
        name => {
            &version
                .subresource(name)
                .ok_or_else(StatusError::resource_not_found)?
                .verbs
        }
    };
    if verbs.contains(verb) {
        Ok(())
    } else {
        Err(StatusError::method_not_allowed())
    }
}

#[allow(clippy::too_many_arguments, reason = "all of a request")]
fn execute(
    state: &mut ServerState,
    at: &RequestTarget<'_>,
    verb: char,
    query: &Query,
    form: ResponseFormat,
    how: &WriteRequestOptions<'_>,
    parts: &Parts,
    body: &Bytes,
) -> Result<Reply, StatusError> {
    let reply = |code: u16, written: &WriteResponse| Reply {
        code,
        warnings: written.warnings.clone(),
        ..Reply::ok(read::serialize_object(at, &written.object, form, true))
    };
    match verb {
        'g' => Ok(Reply::ok(read::serialize_object(
            at,
            &read::get(state, at)?,
            form,
            true,
        ))),
        'l' => Ok(Reply::ok(read::list(state, at, query, form)?)),
        'c' => match handle_virtual_resource(state, at, how.user, &decode_body(body)?)? {
            Some(answer) => Ok(Reply {
                code: 201,
                ..Reply::ok(answer.to_string())
            }),
            None => Ok(reply(201, &state.create(at, decode_body(body)?, how)?)),
        },
        'u' if at.subresource == "scale" => {
            let (written, _) = state.patch(at, PatchType::Merge, &decode_body(body)?, how)?;
            Ok(scale_reply(at, &written))
        }
        'u' => Ok(reply(200, &state.replace(at, decode_body(body)?, how)?)),
        'p' => {
            let types = "application/json-patch+json, application/merge-patch+json, \
                application/strategic-merge-patch+json, application/apply-patch+yaml";
            let type_ = call::patch_type(&parts.headers)
                .ok_or_else(|| StatusError::unsupported_media(types))?;
            let (written, is_new) = state.patch(at, type_, &decode_body(body)?, how)?;
            if at.subresource == "scale" {
                return Ok(scale_reply(at, &written));
            }
            Ok(reply(if is_new { 201 } else { 200 }, &written))
        }
        'd' => {
            let deletion = DeleteRequestOptions::of(query, &decode_body(body)?, how.user);
            Ok(Reply::ok(read::to_json_string(
                &*state.delete(at, &deletion)?,
            )))
        }
        'x' => {
            let selector = read::parse_selector(at, query)?;
            let gone = state.delete_all(
                at,
                &selector,
                &DeleteRequestOptions::of(query, &decode_body(body)?, how.user),
            )?;
            let metadata = json!({ "resourceVersion": state.store.revision().to_string() });
            Ok(Reply::ok(read::serialize_list(
                at,
                &gone,
                &metadata,
                ResponseFormat::Whole,
            )))
        }
        _ => Err(StatusError::method_not_allowed()),
    }
}

fn scale_reply(at: &RequestTarget<'_>, written: &WriteResponse) -> Reply {
    Reply::ok(crate::scale::from_object(at, &written.object).to_string())
}

/// Decodes a protobuf, JSON or YAML request body. An empty body gives null.
fn decode_body(body: &Bytes) -> Result<Value, StatusError> {
    if body.is_empty() {
        return Ok(Value::Null);
    }
    if let Some(object) = proto::decode(body) {
        return Ok(object);
    }
    serde_json::from_slice(body)
        .or_else(|error| windlass_files::yaml::read(&windlass_files::text(body)).map_err(|_| error))
        .map_err(|error| {
            StatusError::bad_request(format!("the object provided is unrecognized: {error}"))
        })
}

/// Handles create requests that store nothing: TokenRequests and subject reviews. Returns `None` for all others.
fn handle_virtual_resource(
    state: &mut ServerState,
    at: &RequestTarget<'_>,
    user: &RequestUser,
    body: &Value,
) -> Result<Option<Value>, StatusError> {
    if at.subresource == "token" {
        return state.handle_token_request(at, body).map(Some);
    }
    let asked = RequestAttributes::from_access_review(&body["spec"]["resourceAttributes"]);
    let mut answer = body.clone();
    answer["apiVersion"] = json!(at.api_version());
    answer["kind"] = json!(at.kind.kind);
    answer["status"] = match &*at.kind.kind {
        "SelfSubjectAccessReview" => json!({ "allowed": state.is_allowed(user, &asked) }),
        "SubjectAccessReview" | "LocalSubjectAccessReview" => {
            let mut subject = RequestUser::named(text(body, "/spec/user"));
            subject
                .groups
                .extend(body["spec"]["groups"].strings().map(str::to_owned));
            json!({ "allowed": state.is_allowed(&subject, &asked) })
        }
        "SelfSubjectRulesReview" => {
            let rules = Vec::from_iter(state.rules_of(user, text(body, "/spec/namespace")));
            json!({ "resourceRules": rules, "nonResourceRules": [], "incomplete": false })
        }
        "SelfSubjectReview" => {
            json!({ "userInfo": { "username": user.name, "groups": user.groups } })
        }
        _ => return Ok(None),
    };
    Ok(Some(answer))
}

fn build_response(
    code: u16,
    body: Answer,
    type_: &'static str,
    warnings: &[String],
) -> Response<Answer> {
    let mut response = Response::new(body);
    *response.status_mut() =
        http::StatusCode::from_u16(code).unwrap_or(http::StatusCode::INTERNAL_SERVER_ERROR);
    let headers = response.headers_mut();
    headers.insert(
        header::CONTENT_TYPE,
        header::HeaderValue::from_static(type_),
    );
    for warning in warnings {
        if let Ok(value) = header::HeaderValue::from_str(&format!("299 - {warning:?}")) {
            headers.append(header::WARNING, value);
        }
    }
    response
}

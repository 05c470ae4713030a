//! Answers HTTP requests.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Request, State};
use axum::middleware::{self, Next};
use axum::response::sse::{Event, KeepAlive};
use axum::response::{Html, IntoResponse, Redirect, Response, Sse};
use axum::routing::{get, post};
use http::header::{CACHE_CONTROL, CONTENT_TYPE, SET_COOKIE};
use http::{HeaderMap, HeaderValue, StatusCode, Uri};
use windlass_api::ObjectKey;
use windlass_cluster::{ApiError, clock};
use windlass_hub::ApiFilter;

use crate::guard::{self, Refusal};
use crate::html::layout::{ASSETS, Frame, User};
use crate::html::{PageContent, forms, preview, problem};
use crate::live::{Renderer, signed_out};
use crate::model::notice::Problem;
use crate::route::{Action, Fields, Page, Route};
use crate::viewer::{Access, Credentials, TOKEN_COOKIE, Viewer};
use crate::{actions, fetch};

/// The maximum size of a URL's path and query, in bytes.
const LONGEST_URL: usize = 4096;
/// The maximum size of the encoded preview form, in bytes.
const LARGEST_MANIFEST: usize = 256 * 1024;
/// The maximum size of any other form, in bytes.
const LARGEST_FORM: usize = 32 * 1024;
/// Browsers drop a cookie with more than 4096 bytes of name and value.
const LONGEST_TOKEN: usize = 4000;
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// The interval between heartbeats on a stream. The page's script reconnects if they stop.
const HEARTBEAT: Duration = Duration::from_secs(10);
/// The cookie with the sign-in form's CSRF secret. That form has no user token to derive a secret from.
const VISITOR_COOKIE: &str = "windlass-visitor";
const HEADERS: [(&str, &str); 6] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cache-control", "no-store"),
    // Without this header, nginx buffers the events of a stream.
    ("x-accel-buffering", "no"),
];

#[derive(Clone)]
pub struct App {
    access: Arc<Access>,
    hosts: Arc<[String]>,
    renderer: Arc<Renderer>,
}

impl App {
    /// Creates the app. `hosts` are the allowed host names in addition to the loopback names.
    pub fn new(access: Access, hosts: Vec<String>, filter: ApiFilter) -> Self {
        Self {
            access: Arc::new(access),
            hosts: hosts.into(),
            renderer: Renderer::new(filter),
        }
    }
}

pub fn router(app: App) -> Router {
    let mut router = Router::new();
    for asset in ASSETS.iter() {
        let headers = [
            (CONTENT_TYPE, asset.media_type),
            (CACHE_CONTROL, "max-age=31536000, immutable"),
        ];
        router = router.route(
            &asset.path,
            get(move || async move { (headers, asset.text) }),
        );
    }
    router
        .route("/stream", get(stream))
        .route(
            "/sign-in",
            post(sign_in).get(|| async { Redirect::to("/") }),
        )
        .route("/sign-out", post(sign_out))
        .fallback(get(show).post(submit))
        .layer(middleware::from_fn_with_state(app.clone(), guarded))
        // The health check bypasses the guard, because load balancers send the Pod's address as the host.
        .route("/healthz", get("ok\n"))
        .with_state(app)
}

async fn guarded(State(app): State<App>, request: Request, next: Next) -> Response {
    let mut response = match guard::check(request.method(), request.headers(), &app.hosts) {
        Err(Refusal::UnknownHost) => {
            let why = "The dashboard does not answer to this host name. Use 127.0.0.1, or add the name to the hub's \
                       --dashboard-hosts.";
            (StatusCode::MISDIRECTED_REQUEST, why).into_response()
        }
        Err(Refusal::CrossSite) => (
            StatusCode::FORBIDDEN,
            "The dashboard refuses requests from other sites.",
        )
            .into_response(),
        Ok(()) if url(request.uri()).len() > LONGEST_URL => (
            StatusCode::URI_TOO_LONG,
            format!("A URL can have at most {LONGEST_URL} bytes."),
        )
            .into_response(),
        Ok(()) => next.run(request).await,
    };
    for (name, value) in HEADERS {
        response
            .headers_mut()
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
    response
}

fn url(uri: &Uri) -> &str {
    uri.path_and_query().map_or("/", |url| url.as_str())
}

/// A request for a page, from a user whom the API server has not rejected.
struct Visit {
    route: Route,
    viewer: Arc<Viewer>,
    name: Option<String>,
}

impl Visit {
    async fn begin(app: &App, uri: &Uri, headers: &HeaderMap) -> Result<Self, Response> {
        let Some(route) = Route::parse(url(uri)) else {
            return Err(anonymous(&problem::alone(&Problem::no_page())));
        };
        let Some(viewer) = app.access.viewer(headers) else {
            return Err(sign_in_page(headers, &route, None));
        };
        let name = match &*app.access {
            Access::Own(_, name) => name.clone(),
            Access::Token(_) => match viewer.name().await {
                Ok(name) => Some(name),
                Err(ApiError::Unauthorized(_)) => {
                    let why = rejected(viewer.credentials);
                    return Err(sign_in_page(headers, &route, Some(why)));
                }
                // Ignore other errors: each read is checked anyway, and the page explains what fails.
                Err(_) => None,
            },
        };
        Ok(Self {
            route,
            viewer,
            name,
        })
    }

    /// Builds the response for a page. If `version` is set, the page receives live updates.
    fn answer(&self, content: &PageContent, version: Option<u64>) -> Response {
        let can_sign_out = self.viewer.credentials == Credentials::Cookie;
        let frame = Frame {
            route: Some(&self.route),
            user: Some(User {
                name: self.name.as_deref(),
                sign_out: can_sign_out.then_some(&self.viewer.form_token),
            }),
            version,
        };
        respond(&frame, content)
    }

    fn answer_or_explain(&self, content: Result<PageContent, Problem>) -> Response {
        let content = content.unwrap_or_else(|problem| problem::page(&self.route, &problem));
        self.answer(&content, None)
    }
}

const fn rejected(credentials: Credentials) -> &'static str {
    match credentials {
        Credentials::Header => "The API server does not accept the token that your proxy sent.",
        _ => "The API server does not accept your token. It may have expired.",
    }
}

fn anonymous(content: &PageContent) -> Response {
    respond(&Frame::default(), content)
}

fn respond(frame: &Frame<'_>, content: &PageContent) -> Response {
    let page = frame.around(content, clock::precise_now());
    (content.status, Html(page.0)).into_response()
}

async fn show(State(app): State<App>, uri: Uri, headers: HeaderMap) -> Result<Response, Response> {
    let visit = Visit::begin(&app, &uri, &headers).await?;
    let (route, viewer) = (&visit.route, &visit.viewer);
    Ok(match &route.page {
        Page::Confirm(name, action) => {
            let key = route.key(name);
            let prepared = actions::prepare(&viewer.writer(), &key, action.clone()).await;
            let ask = |prepared: actions::Prepared| {
                forms::confirm(route, &key, &prepared.question, &viewer.form_token)
            };
            visit.answer_or_explain(prepared.map(ask).map_err(Problem::failed))
        }
        Page::Preview(name) => {
            let manifest = match name {
                Some(name) => fetch::manifest(&viewer.client, &route.key(name)).await,
                None => Ok(String::new()),
            };
            let form = |manifest: String| preview::page(route, &manifest, &viewer.form_token, None);
            visit.answer_or_explain(manifest.map(form))
        }
        _ => {
            let (content, version) = app.renderer.page(route, Arc::clone(viewer)).await;
            visit.answer(&content, Some(version))
        }
    })
}

async fn stream(
    State(app): State<App>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, StatusCode> {
    let query = Fields::parse(uri.query().unwrap_or_default().as_bytes());
    let route = Route::parse(query.get("page")).ok_or(StatusCode::NOT_FOUND)?;
    let Some(viewer) = app.access.viewer(&headers) else {
        // The user has signed out in another tab. A script can't read a stream's status code.
        let event = Ok::<_, Infallible>(signed_out());
        return Ok(Sse::new(futures::stream::iter([event])).into_response());
    };
    let events = app
        .renderer
        .follow(route, viewer, query.get("version").parse().ok());
    let heartbeat = KeepAlive::new()
        .interval(HEARTBEAT)
        .event(Event::default().event("heartbeat").data("{}"));
    Ok(Sse::new(events.ok_or(StatusCode::SERVICE_UNAVAILABLE)?)
        .keep_alive(heartbeat)
        .into_response())
}

/// Reads a form, and checks that it has the expected token.
async fn form(body: Body, limit: usize, token: &str) -> Result<Fields, Problem> {
    let bytes = tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, limit)).await;
    let bytes =
        bytes.map_err(|_| Problem::Failed("The form did not arrive in time.".to_owned()))?;
    let fields = Fields::parse(&bytes.map_err(|_| Problem::TooLarge(limit))?);
    match guard::is_same_token(token, fields.get("form-token")) {
        true => Ok(fields),
        false => Err(Problem::ForeignForm),
    }
}

async fn submit(
    State(app): State<App>,
    uri: Uri,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Response> {
    let visit = Visit::begin(&app, &uri, &headers).await?;
    Ok(match &visit.route.page {
        Page::Confirm(name, action) => {
            match act(&visit, &visit.route.key(name), action.clone(), body).await {
                Ok(run) => Redirect::to(&Route::run(&run).to_string()).into_response(),
                Err(problem) => visit.answer_or_explain(Err(problem)),
            }
        }
        Page::Preview(_) => visit.answer_or_explain(preview(&app, &visit, body).await),
        _ => StatusCode::METHOD_NOT_ALLOWED.into_response(),
    })
}

async fn act(
    visit: &Visit,
    key: &ObjectKey,
    action: Action,
    body: Body,
) -> Result<ObjectKey, Problem> {
    let fields = form(body, LARGEST_FORM, &visit.viewer.form_token).await?;
    let hub = visit.viewer.writer();
    // Bypass `Renderer::job`, because stopping a run must not wait for previews.
    let prepared = actions::prepare(&hub, key, action)
        .await
        .map_err(Problem::failed)?;
    let run = prepared
        .execute(&hub, fields.get("question"))
        .await
        .map_err(Problem::failed)?;
    tracing::info!(user = visit.name, url = %visit.route, "a user has changed an update run in the dashboard");
    Ok(run)
}

async fn preview(app: &App, visit: &Visit, body: Body) -> Result<PageContent, Problem> {
    let viewer = &visit.viewer;
    let fields = form(body, LARGEST_MANIFEST, &viewer.form_token).await?;
    let manifest = fields.get("manifest").trim_start_matches('\u{feff}');
    let namespace = Some(&visit.route.namespace).filter(|namespace| !namespace.is_empty());
    let namespace = namespace
        .or(viewer.namespace.as_ref())
        .map_or("default", String::as_str)
        .to_owned();
    let plan = fetch::plan(
        viewer.client.clone(),
        manifest.to_owned(),
        namespace,
        app.renderer.filter.clone(),
    );
    let result = app.renderer.job(plan).await;
    Ok(preview::page(
        &visit.route,
        manifest,
        &viewer.form_token,
        Some(&result),
    ))
}

/// Sets a cookie on the response. An empty value deletes the cookie.
fn with_cookie(mut response: Response, request: &HeaderMap, name: &str, value: &str) -> Response {
    // Except on loopback, a browser must not send a token without TLS.
    let secure = if guard::is_loopback(request) {
        ""
    } else {
        "; Secure"
    };
    let end = if value.is_empty() { "; Max-Age=0" } else { "" };
    let cookie = format!("{name}={value}; Path=/; HttpOnly; SameSite=Lax{secure}{end}");
    response
        .headers_mut()
        .extend(HeaderValue::from_str(&cookie).map(|cookie| (SET_COOKIE, cookie)));
    response
}

fn sign_in_page(headers: &HeaderMap, next: &Route, error: Option<&str>) -> Response {
    let known = guard::cookie(headers, VISITOR_COOKIE).map(str::to_owned);
    let Some(visitor) = known.or_else(|| clock::secret().map(|secret| guard::form_token(&secret)))
    else {
        return anonymous(&problem::alone(&Problem::bug()));
    };
    let page = forms::sign_in(next, error, &guard::form_token(visitor.as_bytes()));
    with_cookie(anonymous(&page), headers, VISITOR_COOKIE, &visitor)
}

async fn sign_in(
    State(app): State<App>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Response> {
    let home = Route::to(Page::Fleet);
    let Some(visitor) = guard::cookie(&headers, VISITOR_COOKIE) else {
        let why = "Your browser did not keep the dashboard's cookie. Use https://, or localhost with kubectl port-forward.";
        return Err(sign_in_page(&headers, &home, Some(why)));
    };
    let fields = form(body, LARGEST_FORM, &guard::form_token(visitor.as_bytes())).await;
    let fields = fields.map_err(|problem| anonymous(&problem::alone(&problem)))?;
    let next = Route::parse(fields.get("next")).unwrap_or(home);
    let again = |why: &str| sign_in_page(&headers, &next, Some(why));
    let token = fields.get("token").trim();
    if token.len() > LONGEST_TOKEN {
        return Err(again(&format!(
            "A pasted token can have at most {LONGEST_TOKEN} bytes. Pass it through a proxy."
        )));
    }
    let viewer = app.access.bearer(token, Credentials::Cookie);
    match viewer
        .ok_or_else(|| again("This is not a token."))?
        .name()
        .await
    {
        Err(ApiError::Unauthorized(_)) => Err(again(rejected(Credentials::Cookie))),
        Err(error) if error.is_transient() => {
            Err(again(&format!("The API server did not answer: {error}")))
        }
        _ => Ok(with_cookie(
            Redirect::to(&next.to_string()).into_response(),
            &headers,
            TOKEN_COOKIE,
            token,
        )),
    }
}

async fn sign_out(State(app): State<App>, headers: HeaderMap, body: Body) -> Response {
    let home = Redirect::to("/").into_response();
    let Some(viewer) = app.access.viewer(&headers) else {
        return home;
    };
    match form(body, LARGEST_FORM, &viewer.form_token).await {
        Ok(_) => with_cookie(home, &headers, TOKEN_COOKIE, ""),
        Err(problem) => anonymous(&problem::alone(&problem)),
    }
}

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
use windlass_cluster::{ApiError, clock};
use windlass_plan::selection::rules::ApiFilter;

use crate::entry::{self, EntryVerdict};
use crate::guard::{self, Refusal};
use crate::html::layout::{ASSETS, PageLayout, User};
use crate::html::{PageContent, forms, preview, problem};
use crate::live::{Renderer, signed_out_event};
use crate::model::notice::Problem;
use crate::route::{DashboardPage, PageRoute, UrlEncodedFields};
use crate::viewer::{TOKEN_COOKIE, Viewer, ViewerAuth, ViewerCredentialSource};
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
pub(crate) struct DashboardState {
    access: Arc<ViewerAuth>,
    hosts: Arc<[String]>,
    renderer: Arc<Renderer>,
}

impl DashboardState {
    /// Creates the app. `hosts` are the allowed host names in addition to the loopback names.
    pub(crate) fn new(access: ViewerAuth, hosts: Vec<String>, filter: ApiFilter) -> Self {
        Self {
            access: Arc::new(access),
            hosts: hosts.into(),
            renderer: Renderer::new(filter),
        }
    }
}

pub(crate) fn router(app: DashboardState) -> Router {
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
        .route("/stream", get(stream_updates))
        .route(
            "/sign-in",
            post(sign_in).get(|| async { Redirect::to("/") }),
        )
        .route("/sign-out", post(sign_out))
        .fallback(get(show_page).post(submit_form))
        .layer(middleware::from_fn_with_state(app.clone(), guard_request))
        // The health check bypasses the guard, because load balancers send the Pod's address as the host.
        .route("/healthz", get("ok\n"))
        .with_state(app)
}

async fn guard_request(
    State(app): State<DashboardState>,
    request: Request,
    next: Next,
) -> Response {
    let mut response = match guard::check_host_and_origin(
        request.method(),
        request.headers(),
        &app.hosts,
    ) {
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
        Ok(()) if path_and_query(request.uri()).len() > LONGEST_URL => (
            StatusCode::URI_TOO_LONG,
            format!("A URL can have at most {LONGEST_URL} bytes."),
        )
            .into_response(),
        Ok(()) => match check_entry(&app.access, request.uri(), request.headers()) {
            Some(response) => response,
            None => next.run(request).await,
        },
    };
    for (name, value) in HEADERS {
        response
            .headers_mut()
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
    response
}

/// Answers a request to a user's own dashboard, unless it comes with the cookie alone.
fn check_entry(access: &ViewerAuth, uri: &Uri, headers: &HeaderMap) -> Option<Response> {
    let ViewerAuth::Own { entry: tokens, .. } = access else {
        return None;
    };
    match tokens.admit(headers, uri.query().unwrap_or_default(), clock::monotonic()) {
        EntryVerdict::Serve => None,
        EntryVerdict::Redirect => {
            // A route has no token, and can't lead to another site.
            let page = PageRoute::parse(path_and_query(uri));
            let page = page.unwrap_or_else(|| PageRoute::to(DashboardPage::Fleet));
            let redirect = Redirect::to(&page.to_string()).into_response();
            Some(with_cookie(
                redirect,
                headers,
                &entry::cookie_name(headers),
                &tokens.token,
            ))
        }
        EntryVerdict::Refuse => {
            let why = "This dashboard needs its token. Open the whole address that was printed in the terminal where \
                       it runs. The token changes with each start.\n";
            Some((StatusCode::UNAUTHORIZED, why).into_response())
        }
    }
}

fn path_and_query(uri: &Uri) -> &str {
    uri.path_and_query().map_or("/", |url| url.as_str())
}

/// A request for a page, from a user whom the API server has not rejected.
struct PageRequest {
    route: PageRoute,
    viewer: Arc<Viewer>,
    name: Option<String>,
}

impl PageRequest {
    async fn begin(app: &DashboardState, uri: &Uri, headers: &HeaderMap) -> Result<Self, Response> {
        let Some(route) = PageRoute::parse(path_and_query(uri)) else {
            return Err(respond_without_user(&problem::page_without_advice(
                &Problem::page_not_found(),
            )));
        };
        let Some(viewer) = app.access.viewer(headers) else {
            return Err(sign_in_page(headers, &route, None));
        };
        let name = match &*app.access {
            ViewerAuth::Own { name, .. } => name.clone(),
            ViewerAuth::Token(_) => match viewer.name().await {
                Ok(name) => Some(name),
                Err(ApiError::Unauthorized(_)) => {
                    let why = token_rejected_message(viewer.credentials);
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
    fn respond(&self, content: &PageContent, version: Option<u64>) -> Response {
        let can_sign_out = self.viewer.credentials == ViewerCredentialSource::Cookie;
        let frame = PageLayout {
            route: Some(&self.route),
            user: Some(User {
                name: self.name.as_deref(),
                sign_out: can_sign_out.then_some(&self.viewer.form_token),
            }),
            version,
        };
        respond(&frame, content)
    }

    fn respond_or_show_error(&self, content: Result<PageContent, Problem>) -> Response {
        let content = content.unwrap_or_else(|problem| problem::page(&self.route, &problem));
        self.respond(&content, None)
    }
}

const fn token_rejected_message(credentials: ViewerCredentialSource) -> &'static str {
    match credentials {
        ViewerCredentialSource::Header => {
            "The API server does not accept the token that your proxy sent."
        }
        _ => "The API server does not accept your token. It may have expired.",
    }
}

fn respond_without_user(content: &PageContent) -> Response {
    respond(&PageLayout::default(), content)
}

fn respond(frame: &PageLayout<'_>, content: &PageContent) -> Response {
    let page = frame.wrap(content, clock::precise_now());
    (content.status, Html(page.0)).into_response()
}

async fn show_page(
    State(app): State<DashboardState>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, Response> {
    let visit = PageRequest::begin(&app, &uri, &headers).await?;
    let (route, viewer) = (&visit.route, &visit.viewer);
    Ok(match &route.page {
        DashboardPage::Confirm(..) | DashboardPage::Decide(..) => {
            let prepared = actions::prepare(&viewer.writer(), route).await;
            let ask = |prepared: actions::PreparedAction| {
                forms::confirmation_form(route, &prepared.question, &viewer.form_token)
            };
            visit.respond_or_show_error(prepared.map(ask).map_err(Problem::failed))
        }
        DashboardPage::Preview(name) => {
            let manifest = match name {
                Some(name) => fetch::placement_manifest(&viewer.client, &route.key(name)).await,
                None => Ok(String::new()),
            };
            let form = |manifest: String| preview::page(route, &manifest, &viewer.form_token, None);
            visit.respond_or_show_error(manifest.map(form))
        }
        _ => {
            let (content, version) = app.renderer.render_page(route, Arc::clone(viewer)).await;
            visit.respond(&content, Some(version))
        }
    })
}

async fn stream_updates(
    State(app): State<DashboardState>,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, StatusCode> {
    let query = UrlEncodedFields::parse(uri.query().unwrap_or_default().as_bytes());
    let route = PageRoute::parse(query.get("page")).ok_or(StatusCode::NOT_FOUND)?;
    let Some(viewer) = app.access.viewer(&headers) else {
        // The user has signed out in another tab. A script can't read a stream's status code.
        let event = Ok::<_, Infallible>(signed_out_event());
        return Ok(Sse::new(futures::stream::iter([event])).into_response());
    };
    let events = app
        .renderer
        .stream_updates(route, viewer, query.get("version").parse().ok());
    let heartbeat = KeepAlive::new()
        .interval(HEARTBEAT)
        .event(Event::default().event("heartbeat").data("{}"));
    Ok(Sse::new(events.ok_or(StatusCode::SERVICE_UNAVAILABLE)?)
        .keep_alive(heartbeat)
        .into_response())
}

/// Reads a form, and checks that it has the expected token.
async fn read_verified_form(
    body: Body,
    limit: usize,
    token: &str,
) -> Result<UrlEncodedFields, Problem> {
    let bytes = tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, limit)).await;
    let bytes =
        bytes.map_err(|_| Problem::Failed("The form did not arrive in time.".to_owned()))?;
    let fields = UrlEncodedFields::parse(&bytes.map_err(|_| Problem::TooLarge(limit))?);
    match guard::is_same_token(token, fields.get("form-token")) {
        true => Ok(fields),
        false => Err(Problem::ForeignForm),
    }
}

async fn submit_form(
    State(app): State<DashboardState>,
    uri: Uri,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Response> {
    let visit = PageRequest::begin(&app, &uri, &headers).await?;
    Ok(match &visit.route.page {
        DashboardPage::Confirm(..) | DashboardPage::Decide(..) => {
            match execute_action(&visit, body).await {
                Ok(next) => Redirect::to(&next.to_string()).into_response(),
                Err(problem) => visit.respond_or_show_error(Err(problem)),
            }
        }
        DashboardPage::Preview(_) => visit.respond_or_show_error(preview(&app, &visit, body).await),
        _ => StatusCode::METHOD_NOT_ALLOWED.into_response(),
    })
}

async fn execute_action(visit: &PageRequest, body: Body) -> Result<PageRoute, Problem> {
    let fields = read_verified_form(body, LARGEST_FORM, &visit.viewer.form_token).await?;
    let hub = visit.viewer.writer();
    // Bypass `Renderer::run_detached`, because stopping a run must not wait for previews.
    let prepared = actions::prepare(&hub, &visit.route)
        .await
        .map_err(Problem::failed)?;
    let next = prepared
        .execute(&hub, fields.get("question"), fields.get("reason").trim())
        .await
        .map_err(Problem::failed)?;
    tracing::info!(user = visit.name, url = %visit.route, "a user has changed a rollout in the dashboard");
    Ok(next)
}

async fn preview(
    app: &DashboardState,
    visit: &PageRequest,
    body: Body,
) -> Result<PageContent, Problem> {
    let viewer = &visit.viewer;
    let fields = read_verified_form(body, LARGEST_MANIFEST, &viewer.form_token).await?;
    let manifest = fields.get("manifest");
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
    let result = app.renderer.run_detached(plan).await;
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

fn sign_in_page(headers: &HeaderMap, next: &PageRoute, error: Option<&str>) -> Response {
    let known = guard::cookie(headers, VISITOR_COOKIE).map(str::to_owned);
    let Some(visitor) = known.or_else(|| clock::secret().map(|secret| guard::form_token(&secret)))
    else {
        return respond_without_user(&problem::page_without_advice(&Problem::internal_error()));
    };
    let page = forms::sign_in_form(next, error, &guard::form_token(visitor.as_bytes()));
    with_cookie(
        respond_without_user(&page),
        headers,
        VISITOR_COOKIE,
        &visitor,
    )
}

async fn sign_in(
    State(app): State<DashboardState>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Response> {
    let home = PageRoute::to(DashboardPage::Fleet);
    let Some(visitor) = guard::cookie(&headers, VISITOR_COOKIE) else {
        let why = "Your browser did not keep the dashboard's cookie. Use https://, or localhost with kubectl port-forward.";
        return Err(sign_in_page(&headers, &home, Some(why)));
    };
    let fields =
        read_verified_form(body, LARGEST_FORM, &guard::form_token(visitor.as_bytes())).await;
    let fields =
        fields.map_err(|problem| respond_without_user(&problem::page_without_advice(&problem)))?;
    let next = PageRoute::parse(fields.get("next")).unwrap_or(home);
    let again = |why: &str| sign_in_page(&headers, &next, Some(why));
    let token = fields.get("token").trim();
    if token.len() > LONGEST_TOKEN {
        return Err(again(&format!(
            "A pasted token can have at most {LONGEST_TOKEN} bytes. Pass it through a proxy."
        )));
    }
    let viewer = app
        .access
        .viewer_for_token(token, ViewerCredentialSource::Cookie);
    match viewer
        .ok_or_else(|| again("This is not a token."))?
        .name()
        .await
    {
        Err(ApiError::Unauthorized(_)) => Err(again(token_rejected_message(
            ViewerCredentialSource::Cookie,
        ))),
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

async fn sign_out(State(app): State<DashboardState>, headers: HeaderMap, body: Body) -> Response {
    let home = Redirect::to("/").into_response();
    let Some(viewer) = app.access.viewer(&headers) else {
        return home;
    };
    match read_verified_form(body, LARGEST_FORM, &viewer.form_token).await {
        Ok(_) => with_cookie(home, &headers, TOKEN_COOKIE, ""),
        Err(problem) => respond_without_user(&problem::page_without_advice(&problem)),
    }
}

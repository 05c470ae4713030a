//! The manual as `hack/site` builds it, in a browser.

use std::path::{Path, PathBuf};

use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::http::{StatusCode, Uri};
use serde_json::json;
use tokio::runtime::Runtime;
use windlass_tests::browser::Browser;
use windlass_tests::programs::run;
use windlass_tests::{Group, eventually, root, scenarios};

const PHONE: u32 = 360;
/// GitHub Pages serve a project's site under its name.
const PREFIX: &str = "/windlass/";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { Site::serve;
        every_link_and_image_of_the_site_exists,
        no_page_is_wider_than_a_phone,
        search_finds_the_page_that_explains_a_reason,
    };
    vec![list.build()]
}

struct Site {
    browser: Browser,
    url: String,
    /// The paths of the pages, from the sidebar.
    pages: Vec<String>,
    _server: Runtime,
}

impl Site {
    fn serve() -> Self {
        let folder = PathBuf::from(run(root().join("hack/site"), &[], "").unwrap().trim());
        let server = Runtime::new().unwrap();
        let listener = server
            .block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))
            .unwrap();
        let url = format!("http://{}{PREFIX}", listener.local_addr().unwrap());
        let files = Router::new().fallback(move |uri: Uri| {
            let path = uri.path().strip_prefix(PREFIX).unwrap_or_default();
            let file = std::fs::read(folder.join(path)).map_err(|_| StatusCode::NOT_FOUND);
            std::future::ready(file.map(|file| ([(CONTENT_TYPE, content_type(path))], file)))
        });
        server.spawn(axum::serve(listener, files).into_future());

        let browser = Browser::start();
        browser.open(&format!("{url}toc.html"));
        let pages = browser.eval("[...document.links].map(link => link.href)");
        let pages: Vec<String> = serde_json::from_value(pages).unwrap();
        assert!(pages.len() > 100, "the sidebar has only {pages:?}");
        Self {
            browser,
            url,
            pages,
            _server: server,
        }
    }
}

fn content_type(path: &str) -> &'static str {
    match Path::new(path).extension().and_then(|end| end.to_str()) {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css",
        Some("js") => "text/javascript",
        Some("svg") => "image/svg+xml",
        _ => "application/octet-stream",
    }
}

fn every_link_and_image_of_the_site_exists(site: &Site) {
    site.browser.open(&format!("{}index.html", site.url));
    let broken = site.browser.eval(&format!(
        "(async pages => {{
           const loaded = {{}}, broken = [];
           const load = url => loaded[url] ??= fetch(url).then(async answer =>
             answer.ok && new DOMParser().parseFromString(await answer.text(), 'text/html'));
           for (const page of [location.href, ...pages]) {{
             for (const element of (await load(page)).querySelectorAll('main :is(a, img, source)')) {{
               const link = ['href', 'src', 'srcset'].map(name => element.getAttribute(name)).find(Boolean);
               const url = new URL(link, page);
               if (url.origin != location.origin) continue;
               const target = await load(url.origin + url.pathname);
               const anchor = decodeURIComponent(url.hash.slice(1));
               if (!target || (anchor && !target.getElementById(anchor))) broken.push(`${{page}}: ${{link}}`);
             }}
           }}
           return broken;
         }})({})",
        json!(site.pages)
    ));
    assert_eq!(broken, json!([]));
}

/// Tables and code blocks scroll by themselves, so the text around them stays in view.
fn no_page_is_wider_than_a_phone(site: &Site) {
    site.browser.emulate("light", PHONE);
    let is_too_wide = |page: &&String| {
        site.browser.open(page);
        let main = "document.querySelector('main')";
        site.browser.eval(&format!(
            "{main}.scrollWidth <= {main}.clientWidth && {main}.clientWidth <= innerWidth"
        )) != true
    };
    let too_wide = Vec::from_iter(site.pages.iter().filter(is_too_wide));
    assert!(too_wide.is_empty(), "{too_wide:#?}");
    assert_eq!(site.browser.errors(), [json!(null); 0]);
}

fn search_finds_the_page_that_explains_a_reason(site: &Site) {
    site.browser.open(&format!(
        "{}index.html?search=RolloutNotStartedYet",
        site.url
    ));
    eventually("the search has results", || {
        site.browser
            .text("#mdbook-searchresults a")
            .contains("Why is my placement stuck?")
    });
}

//! Headless Chromium, driven through ChromeDriver. `WINDLASS_CHROMEDRIVER` names the driver if it is not in `PATH`.

use std::path::Path;
use std::process::{Command, Stdio};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use reqwest::Method;
use reqwest::blocking::Client;
use serde_json::{Value, json};

use crate::programs::{Background, free_port, located_by};
use crate::waiting::unanswered;
use crate::{dashboard, eventually};

/// The Tab key, as WebDriver encodes it.
pub const TAB: char = '\u{e004}';
/// The Enter key, as WebDriver encodes it.
pub const ENTER: char = '\u{e007}';
/// The width of a laptop's window.
pub const WIDE: u32 = 1280;

/// A browser with one tab. It ends when this is dropped.
pub struct Browser {
    client: Client,
    session: String,
    axe: String,
    _driver: Background,
}

fn flags() -> Vec<&'static str> {
    let mut flags = vec![
        "--headless",
        "--disable-gpu",
        "--disable-quic",
        "--disable-dev-shm-usage",
        "--no-first-run",
        "--no-proxy-server",
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
        "--hide-scrollbars",
        // Block all other hosts, which also proves that the pages work offline.
        "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ];
    // Chromium does not start as root with its sandbox.
    if crate::programs::run("id", &["-u"], "").is_ok_and(|id| id.trim() == "0") {
        flags.push("--no-sandbox");
    }
    flags
}

impl Browser {
    /// Starts ChromeDriver and opens a session.
    ///
    /// # Panics
    /// If ChromeDriver or Chromium is missing.
    #[must_use]
    pub fn start() -> Self {
        let (port, client) = (free_port(), dashboard::client());
        let program =
            std::env::var_os("WINDLASS_CHROMEDRIVER").unwrap_or_else(|| "chromedriver".into());
        let driver = Command::new(program)
            .arg(format!("--port={port}"))
            .stdout(Stdio::null())
            .spawn();
        let driver = Background(driver.expect("chromedriver is installed"));
        let root = format!("http://127.0.0.1:{port}");
        eventually("chromedriver listens", || {
            client.get(format!("{root}/status")).send().is_ok()
        });
        let mut browser = Self {
            client,
            session: format!("{root}/session"),
            axe: std::fs::read_to_string(
                located_by("hack/lib/npm-package", &["axe-core"]).join("axe.min.js"),
            )
            .expect("axe-core was downloaded"),
            _driver: driver,
        };
        let options = json!({
            "goog:chromeOptions": { "args": flags() },
            "goog:loggingPrefs": { "browser": "ALL" },
            "timeouts": { "script": 120_000 },
        });
        let started = browser.post("", &json!({ "capabilities": { "alwaysMatch": options } }));
        browser.session += &format!(
            "/{}",
            started["sessionId"].as_str().expect("a session has an ID")
        );
        browser.emulate("light", WIDE);
        browser
    }

    fn send(&self, method: Method, path: &str, body: &Value) -> Result<Value, String> {
        let request = self
            .client
            .request(method, format!("{}{path}", self.session))
            .body(body.to_string());
        let text = request
            .send()
            .and_then(reqwest::blocking::Response::text)
            .map_err(|error| error.to_string())?;
        let mut answer: Value =
            serde_json::from_str(&text).map_err(|error| format!("{error}: {text}"))?;
        match answer["value"].get("error") {
            Some(_) => Err(format!("{path}: {}", answer["value"]["message"])),
            None => Ok(answer["value"].take()),
        }
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        self.send(Method::POST, path, body)
            .unwrap_or_else(|error| panic!("{error}"))
    }

    /// Sends a command of the DevTools protocol.
    fn devtools(&self, command: &str, params: &Value) -> Value {
        self.post(
            "/goog/cdp/execute",
            &json!({ "cmd": command, "params": params }),
        )
    }

    /// Sets the colour scheme, `light` or `dark`, and the width of the window.
    pub fn emulate(&self, scheme: &str, width: u32) {
        let features = json!([{ "name": "prefers-color-scheme", "value": scheme }]);
        self.devtools(
            "Emulation.setEmulatedMedia",
            &json!({ "features": features }),
        );
        let metrics =
            json!({ "width": width, "height": 720, "deviceScaleFactor": 1, "mobile": false });
        self.devtools("Emulation.setDeviceMetricsOverride", &metrics);
    }

    /// Loads a page.
    pub fn open(&self, url: &str) {
        self.post("/url", &json!({ "url": url }));
    }

    /// The value of a JavaScript expression, or of its promise.
    pub fn eval(&self, expression: &str) -> Value {
        let body = json!({ "script": format!("return {expression}"), "args": [] });
        // The request fails while the browser navigates to another page.
        self.send(Method::POST, "/execute/sync", &body)
            .unwrap_or_else(|error| {
                unanswered(&error);
                Value::Null
            })
    }

    /// The visible text of all elements that a CSS selector matches, with single spaces.
    #[must_use]
    pub fn text(&self, selector: &str) -> String {
        let texts = format!(
            "[...document.querySelectorAll({})].map(e => e.innerText).join(' ')",
            json!(selector)
        );
        let text = self.eval(&texts);
        text.as_str()
            .unwrap_or_default()
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// Waits until the [`Self::text`] of the selector contains `expected`.
    pub fn shows(&self, selector: &str, expected: &str) {
        eventually(&format!("{selector} shows {expected:?}"), || {
            if !self.text(selector).contains(expected) {
                unanswered(&format!("the page shows: {}", self.text("body")));
            }
            true
        });
    }

    /// Acts on an element once it exists. A live update may replace the element between lookup and action.
    fn act(&self, using: &str, value: &str, action: &str, body: &Value) {
        eventually(&format!("{action} on {value}"), || {
            let found = self.send(
                Method::POST,
                "/element",
                &json!({ "using": using, "value": value }),
            );
            let done = found.and_then(|found| {
                let id = found
                    .as_object()
                    .and_then(|found| found.values().next()?.as_str());
                self.send(
                    Method::POST,
                    &format!("/element/{}/{action}", id.unwrap_or_default()),
                    body,
                )
            });
            if let Err(error) = done {
                unanswered(&format!("{error}; the page shows: {}", self.text("body")));
            }
            true
        });
    }

    /// Clicks the first link or button in the page's content that has this text.
    pub fn click(&self, text: &str) {
        let path = format!("//main//*[self::a or self::button][normalize-space()='{text}']");
        self.act("xpath", &path, "click", &json!({}));
    }

    /// Clicks the element that a CSS selector matches.
    pub fn click_on(&self, selector: &str) {
        self.act("css selector", selector, "click", &json!({}));
    }

    /// Replaces the text of a field.
    pub fn fill(&self, selector: &str, text: &str) {
        self.act("css selector", selector, "clear", &json!({}));
        self.act("css selector", selector, "value", &json!({ "text": text }));
    }

    /// Sends key presses to the focused element.
    pub fn press(&self, keys: &[char]) {
        let strokes = keys
            .iter()
            .flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": key })));
        let keyboard =
            json!({ "type": "key", "id": "keyboard", "actions": strokes.collect::<Vec<_>>() });
        self.post("/actions", &json!({ "actions": [keyboard] }));
    }

    /// The accessibility violations that axe-core finds, with its default rules and those of WCAG 2.2.
    #[must_use]
    pub fn violations(&self) -> Value {
        if self.eval("!window.axe") == true {
            self.post("/execute/sync", &json!({ "script": self.axe, "args": [] }));
        }
        self.eval(
            "axe.run({ rules: { 'target-size': { enabled: true } }, resultTypes: ['violations'] }).then(result =>
               result.violations.map(found => [found.id, found.nodes[0].html, found.nodes[0].failureSummary]))",
        )
    }

    /// Errors of scripts and violations of the Content-Security-Policy since the last call.
    #[must_use]
    pub fn errors(&self) -> Vec<Value> {
        let log = self.post("/se/log", &json!({ "type": "browser" }));
        let entries = log.as_array().into_iter().flatten();
        entries
            .filter(|entry| entry["level"] == "SEVERE" && entry["source"] != "network")
            .cloned()
            .collect()
    }

    /// Saves a picture of the page's content.
    ///
    /// # Panics
    /// If the file can't be written.
    pub fn screenshot(&self, file: &Path) {
        let size = self.eval("[innerWidth, Math.min(document.body.scrollHeight, 1200)]");
        let clip = json!({ "x": 0, "y": 0, "width": size[0], "height": size[1], "scale": 1 });
        let shot = self.devtools(
            "Page.captureScreenshot",
            &json!({ "clip": clip, "captureBeyondViewport": true }),
        );
        let png = BASE64_STANDARD
            .decode(shot["data"].as_str().unwrap_or_default())
            .expect("it is base64");
        std::fs::write(file, png).expect("the picture can be written");
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // End the session explicitly, because Chromium would outlive its driver.
        drop(self.send(Method::DELETE, "", &json!({})));
    }
}

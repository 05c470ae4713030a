//! The dashboard in headless Chromium, on real control planes.
//!
//! The screenshots go to `target/tmp/screenshots`. `docs/images` has copies of some.

mod guards;
mod outages;
mod pages;
mod runs;
mod scale;
mod tokens;

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::json;
use windlass_tests::browser::{Browser, WIDE};
use windlass_tests::charts::Helm;
use windlass_tests::dashboard::{Dashboard, Http};
use windlass_tests::programs::free_port;
use windlass_tests::{Fleet, Group, HubProcess, eventually, root, scenarios};

/// Text that runs a script or adds an element if a page does not escape it.
const MARKUP: &str = "</textarea></pre><img id=injected src=x onerror=window.injected=1>";
const PHONE: u32 = 360;

struct Bed {
    browser: Browser,
    /// `windlass dashboard`, as an administrator.
    local: Dashboard,
    /// The dashboard of `windlass hub --dashboard`.
    served: Http,
    hub: Option<HubProcess>,
    fleet: Fleet,
}

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { Bed::up;
            pages::the_fleet_is_filtered_and_sorted,
            pages::a_rollout_moves,
            pages::a_failure_has_the_clusters_own_words after [a_rollout_moves],
            pages::an_override_rolls_out_without_a_new_version after [a_failure_has_the_clusters_own_words],
            pages::versions_are_compared_without_secrets after [a_failure_has_the_clusters_own_words],
            pages::an_object_is_compared_with_its_cluster after [versions_are_compared_without_secrets],
            pages::decisions_and_events_are_listed after [a_failure_has_the_clusters_own_words],
            pages::a_manifest_is_previewed after [an_object_is_compared_with_its_cluster, decisions_and_events_are_listed],
            pages::addons_have_their_state,
            pages::the_keyboard_is_enough after [a_rollout_moves],
            runs::a_run_is_started_stopped_approved_and_rolled_back,
            guards::foreign_and_oversized_requests_are_refused after [a_run_is_started_stopped_approved_and_rolled_back],
            tokens::each_user_has_their_own_permissions after [a_rollout_moves, foreign_and_oversized_requests_are_refused],
            tokens::a_tenant_sees_one_namespace after [decisions_and_events_are_listed, each_user_has_their_own_permissions],
            tokens::a_hundred_users_share_one_watch after [a_rollout_moves],
            outages::a_member_goes_down after [a_rollout_moves],
            outages::lost_connections_are_shown_and_recover after [versions_are_compared_without_secrets],
            outages::a_stopped_hub_is_shown,
            scale::a_large_fleet_scrolls after [a_stopped_hub_is_shown],
        }.after_each(|bed| assert_eq!(json!(bed.browser.errors()), json!([]))).build(),
    ]
}

impl Bed {
    fn up() -> Self {
        let fleet = Fleet::real("dashboard", 3);
        fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
        fleet.kubectl("hub", "wait --for=condition=Established crd --all");
        let rights = root().join("docs/examples/dashboard-rights.yaml");
        fleet.apply("hub", &std::fs::read_to_string(rights).unwrap());
        let port = free_port();
        let hub = fleet.spawn_hub(&[
            "--dashboard",
            &format!("--dashboard-bind-address=127.0.0.1:{port}"),
            "--dashboard-hosts=fleet.example.com",
            &format!("--helm-binary={}", Helm::binary().display()),
        ]);
        eventually("the hub leads", || hub.is_ready() && hub.leads());
        for (name, stage) in [
            ("member-1", "canary"),
            ("member-2", "prod"),
            ("member-3", "prod"),
        ] {
            fleet.join(name);
            fleet.kubectl("hub", &format!("label cluster {name} stage={stage}"));
        }
        Self {
            browser: Browser::start(),
            local: opens_a_browser(&fleet),
            served: Http::at(port),
            hub: Some(hub),
            fleet,
        }
    }

    /// Opens a live page of the local dashboard.
    fn open(&self, path: &str) -> &Browser {
        self.browser.open(&self.local.http.url(path));
        self.browser.shows("#connection", "Live");
        &self.browser
    }

    fn kubectl(&self, args: &str) -> String {
        self.fleet.kubectl("hub", args)
    }

    /// Checks the current page in both colour schemes and on a phone, and takes screenshots.
    fn inspect(&self, name: &str) {
        let (browser, folder) = (
            &self.browser,
            Path::new(env!("CARGO_TARGET_TMPDIR")).join("screenshots"),
        );
        std::fs::create_dir_all(&folder).unwrap();
        for (scheme, width, suffix) in [
            ("light", PHONE, "phone"),
            ("dark", WIDE, "dark"),
            ("light", WIDE, "light"),
        ] {
            browser.emulate(scheme, width);
            browser.screenshot(&folder.join(format!("dashboard-{name}-{suffix}.png")));
            assert_eq!(browser.violations(), json!([]), "{name}, {suffix}");
            let overflow = browser.eval("document.documentElement.scrollWidth - innerWidth");
            assert_eq!(overflow, 0, "{name}, {suffix}: the page scrolls sideways");
        }
        assert_eq!(browser.eval("!!window.injected"), false, "{name}");
    }

    fn source(&self) -> String {
        self.browser
            .eval("document.documentElement.outerHTML")
            .to_string()
    }
}

fn opens_a_browser(fleet: &Fleet) -> Dashboard {
    let kubeconfig = fleet.kubeconfig("hub");
    let (program, opened) = (
        kubeconfig.with_file_name("browser"),
        kubeconfig.with_file_name("opened"),
    );
    std::fs::write(
        &program,
        format!("#!/bin/sh\nprintf %s \"$1\" >{}\n", opened.display()),
    )
    .unwrap();
    std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
    let dashboard = Dashboard::start(&kubeconfig, &["--port=0"], &program);
    eventually("the browser is opened", || {
        std::fs::read_to_string(&opened).is_ok_and(|url| url == dashboard.http.url("/"))
    });
    dashboard
}

/// The hidden fields of a page's last form, encoded.
fn hidden_fields(page: &str) -> String {
    let form = page.rsplit("<form").next().unwrap();
    let fields = form.split("type=\"hidden\" name=\"").skip(1);
    let pairs = fields.map(|field| {
        field
            .split("\">")
            .next()
            .unwrap()
            .replace("\" value=\"", "=")
    });
    pairs.collect::<Vec<_>>().join("&")
}

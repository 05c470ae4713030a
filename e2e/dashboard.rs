//! The dashboard in headless Chromium, on real control planes.
//!
//! The screenshots go to `target/tmp/screenshots`. `docs/images` has copies of some.

mod glance;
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
            pages::cluster_list_can_be_filtered_and_sorted,
            pages::placement_list_shows_rollout_progress_live,
            pages::failure_page_shows_the_error_from_the_cluster after [placement_list_shows_rollout_progress_live],
            pages::an_override_rolls_out_without_a_new_version after [failure_page_shows_the_error_from_the_cluster],
            pages::version_diff_redacts_secret_values after [failure_page_shows_the_error_from_the_cluster],
            pages::object_page_shows_a_live_diff_against_the_cluster after [version_diff_redacts_secret_values],
            pages::pages_list_scheduling_decisions_and_events after [failure_page_shows_the_error_from_the_cluster],
            pages::preview_page_shows_the_plan_for_an_edited_manifest after [
                object_page_shows_a_live_diff_against_the_cluster,
                pages_list_scheduling_decisions_and_events,
            ],
            pages::addons_page_shows_the_state_of_addons_and_repositories,
            pages::pages_can_be_navigated_by_keyboard after [placement_list_shows_rollout_progress_live],
            runs::a_run_is_started_stopped_approved_and_rolled_back,
            glance::a_failing_app_is_rolled_back_resumed_and_paused,
            guards::cross_site_and_oversized_requests_are_rejected after [
                a_run_is_started_stopped_approved_and_rolled_back,
            ],
            tokens::each_user_has_their_own_permissions after [
                placement_list_shows_rollout_progress_live,
                cross_site_and_oversized_requests_are_rejected,
            ],
            tokens::tenant_sees_only_their_own_namespace after [
                pages_list_scheduling_decisions_and_events,
                each_user_has_their_own_permissions,
            ],
            tokens::a_hundred_users_share_one_watch after [placement_list_shows_rollout_progress_live],
            outages::member_outage_is_shown_until_it_recovers after [placement_list_shows_rollout_progress_live],
            outages::lost_connections_are_shown_and_recover after [version_diff_redacts_secret_values],
            outages::dashboard_warns_when_no_hub_is_running,
            scale::large_fleet_loads_more_rows_on_scroll after [dashboard_warns_when_no_hub_is_running],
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
        let browser = Browser::start();
        Self {
            local: opens_a_browser(&fleet, &browser),
            browser,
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

    /// Checks that each element is visible without scrolling, on a laptop and on a phone.
    fn fits_on_screen(&self, selectors: &[&str]) {
        for width in [PHONE, WIDE] {
            self.browser.emulate("light", width);
            for selector in selectors {
                let place = self.browser.eval(&format!(
                    "(box => box.width > 0 && box.right <= innerWidth && box.bottom + scrollY <= innerHeight || box)\
                     (document.querySelector({}).getBoundingClientRect())",
                    json!(selector)
                ));
                assert_eq!(place, true, "{selector} at {width} pixels");
            }
        }
    }

    fn source(&self) -> String {
        self.browser
            .eval("document.documentElement.outerHTML")
            .to_string()
    }
}

fn opens_a_browser(fleet: &Fleet, browser: &Browser) -> Dashboard {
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
    let url = || std::fs::read_to_string(&opened).unwrap_or_default();
    eventually("the browser is opened", || !url().is_empty());
    browser.open(&url());
    browser.shows("#connection", "Live");
    assert_eq!(browser.eval("location.href"), dashboard.http.url("/"));
    // Other users can read the browser's command line.
    let used = url().replace(&dashboard.http.url(""), "");
    assert_eq!(Http::at(dashboard.http.port).get(&used, &[]).0, 401);
    dashboard
}

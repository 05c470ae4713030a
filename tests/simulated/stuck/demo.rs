//! `windlass demo`, as a new user sees it.

use std::io::{BufRead, BufReader};

use windlass_tests::dashboard::{Http, hidden_fields};
use windlass_tests::programs::Background;
use windlass_tests::{Fleet, eventually};

use super::assert_contains;

const SUMMARY: &str = "Blocked on member-2: Deployment web/app can't pull image \"example/web:3\" (ImagePullBackOff). \
                       1 of 5 clusters updated, 3 waiting.";

pub(super) fn demo_shows_a_blocked_rollout_and_a_rollback_and_serves_the_dashboard(
    fleet: &mut Fleet,
) {
    let folder = fleet.kubeconfig("hub").with_file_name("demo");
    let mut demo = Background::windlass(&["demo", "--dir", folder.to_str().unwrap()]);
    let lines = BufReader::new(demo.0.stdout.as_mut().unwrap()).lines();
    let lines = lines.map(Result::unwrap);
    let lines: Vec<String> = lines.take_while(|line| !line.contains("Ctrl-C")).collect();
    let text = lines.join("\n");

    let steps = lines.iter().filter(|line| line.contains("] "));
    let done: Vec<_> = steps
        .filter_map(|line| line.split("] ").nth(1)?.split(' ').next())
        .collect();
    assert_eq!(done, ["5/5", "5/5", "5/5", "1/5", "1/5", "1/1"], "{text}");
    assert!(lines.iter().any(|line| line == SUMMARY), "{text}");

    let address = lines.last().unwrap().strip_prefix("The dashboard is at ");
    let http = Http::entering(address.unwrap());
    assert_contains(&http.get("/placements", &[]).1, "ImagePullBackOff");
    let (_, clusters) = http.get("/clusters/member-1", &[]);
    for label in ["europe", "canary"] {
        assert_contains(&clusters, label);
    }

    for words in [
        "A stand-in for Prometheus",
        "on cluster member-1 is above max 0.01",
        "4 other clusters never got this version.",
    ] {
        assert_contains(&text, words);
    }
    assert_contains(&text, " run show shop");
    let (_, link) = text.split_once("/runs/").unwrap();
    let (run, _) = link.split_once("?token=").unwrap();
    assert_contains(&http.get(&format!("/runs/{run}"), &[]).1, "above max 0.01");
    pages_name_the_versions(&http, run);
    assert_contains(
        &http.get("/placements/shop/rollback", &[]).1,
        "add --to to this command: windlass rollback shop",
    );
    only_a_good_version_passes_the_canary(fleet);
    the_failing_app_is_rolled_back_on_its_page(fleet, &http);
}

fn pages_name_the_versions(http: &Http, run: &str) {
    for (page, texts) in [
        (
            "/",
            &["2 apps fail", "web on 1 cluster", "3f2a9c1", "c58d114"][..],
        ),
        ("/grid?by=region", &["europe", "7be03d5"]),
        (
            "/placements/web",
            &[
                "Change the base image",
                "example/web:3",
                "may still run",
                "Not started",
            ],
        ),
        (
            "/placements/web/versions",
            &["a41c9e2", "by Demo", "example/web:2"],
        ),
        ("/placements/web/log", &["3f2a9c1"]),
        ("/clusters/member-1", &["c58d114", "example/shop:1"]),
        ("/runs", &["e907b6a"]),
        (
            &format!("/runs/{run}"),
            &[
                "Rewrite the checkout",
                "Results of checks",
                "diff?from=0&amp;to=1",
            ],
        ),
    ] {
        for text in texts {
            eventually(&format!("{page} shows {text}"), || {
                http.get(page, &[]).1.contains(text)
            });
        }
    }
}

fn the_failing_app_is_rolled_back_on_its_page(fleet: &Fleet, http: &Http) {
    let (action, own) = (
        "/placements/web/rollback",
        [("sec-fetch-site", "same-origin")],
    );
    assert_contains(&http.get("/placements/web", &[]).1, action);
    let form = hidden_fields(&http.get(action, &[]).1);
    assert_eq!(
        http.post("/placements/web/pause", &own, &form).0,
        422,
        "another question"
    );
    let form = format!("{form}&reason=a+wrong+tag");
    assert_eq!(http.post(action, &own, &form).0, 303);
    eventually("the log has the reason", || {
        http.get("/placements/web/log", &[])
            .1
            .contains("a wrong tag")
    });
    let image = "{.spec.template.spec.containers[0].image}";
    eventually("the broken cluster is back", || {
        fleet.get("demo/member-2", "deployment app -n web", image) == "example/web:2"
    });
    eventually("the pause is the only news", || {
        let page = http.get("/", &[]).1;
        page.contains("1 rollout is paused") && !page.contains("app fails")
    });
}

fn only_a_good_version_passes_the_canary(fleet: &Fleet) {
    let on_clusters = |path: &str| {
        let get = |number| {
            fleet.get(
                &format!("demo/member-{number}"),
                "deployment app -n shop",
                path,
            )
        };
        [1, 2, 3, 4, 5].map(get)
    };
    let image = "{.spec.template.spec.containers[0].image}";
    assert_eq!(on_clusters(image), ["example/shop:1"; 5]);
    assert_eq!(
        on_clusters("{.metadata.generation}"),
        ["3", "1", "1", "1", "1"]
    );

    let change = r#"[{"op":"replace","path":"/spec/template/spec/containers/0/image","value":"example/shop:3"}]"#;
    fleet.kubectl(
        "demo/hub",
        &format!("patch deployment app -n shop --type=json -p {change}"),
    );
    eventually("a good version reaches all clusters", || {
        on_clusters(image) == ["example/shop:3"; 5]
    });
}

//! `windlass dashboard` acts with its owner's kubeconfig, so it serves only those who have its token.

use std::path::Path;

use windlass_tests::dashboard::{Dashboard, Http, hidden_fields};
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, fleets, scenarios};

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        without_the_token_nothing_is_shown_or_changed,
        the_token_moves_from_the_address_to_a_cookie,
        two_dashboards_share_a_browser_but_not_their_tokens,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let mut fleet = fleets::with_crds("local-dashboard", 0);
    fleet.start_hub();
    fleet.kubectl("hub", "create namespace shop");
    fleet.apply("hub", &Placement::new("shop").yaml());
    fleet
}

fn start(fleet: &Fleet) -> Dashboard {
    let flags = ["--port=0", "--no-browser"];
    Dashboard::start(&fleet.kubeconfig("hub"), &flags, Path::new(""))
}

fn without_the_token_nothing_is_shown_or_changed(fleet: &mut Fleet) {
    let dashboard = start(fleet);
    let (owner, stranger) = (&dashboard.http, Http::at(dashboard.http.port));
    let pause = "/placements/shop/pause";
    for path in ["/", "/?token=0", pause, "/stream?page=/", "/none"] {
        let (code, text) = stranger.get(path, &[]);
        assert_eq!(code, 401, "{path}");
        assert!(text.contains("Open the whole address"), "{path}: {text}");
    }
    let is_paused = || {
        fleet
            .get("hub", "crp shop", "{.metadata.annotations}")
            .contains("pause")
    };
    let form = hidden_fields(&owner.get(pause, &[]).1);
    for path in [pause, "/preview", "/sign-in", "/sign-out"] {
        assert_eq!(stranger.post(path, &[], &form).0, 401, "{path}");
    }
    assert!(!is_paused());
    assert_eq!(owner.post(pause, &[], &form).0, 303);
    assert!(is_paused());
}

fn the_token_moves_from_the_address_to_a_cookie(fleet: &mut Fleet) {
    let dashboard = start(fleet);
    let (_, token) = dashboard.url.split_once("?token=").unwrap();
    let browser = Http::at(dashboard.http.port);
    for (path, expected) in [
        ("/?", "/"),
        ("/placements?namespace=shop&", "/placements?namespace=shop"),
        ("//127.0.0.1:1/?", "/"),
    ] {
        let answer = browser.response(&format!("{path}token={token}"), &[]);
        assert_eq!(answer.status(), 303, "{path}");
        assert_eq!(answer.headers()["location"], expected);
        let cookie = answer.headers()["set-cookie"].to_str().unwrap();
        assert!(cookie.ends_with("; HttpOnly; SameSite=Lax"), "{cookie}");
    }
    let (code, page) = dashboard.http.get("/placements/shop/pause", &[]);
    assert!(code != 401 && !page.contains(token));
}

fn two_dashboards_share_a_browser_but_not_their_tokens(fleet: &mut Fleet) {
    let [one, other] = [start(fleet), start(fleet)];
    let cookies = [&one, &other].map(|it| it.http.cookie.clone().unwrap());
    let [(name, _), (other_name, other_token)] =
        cookies.each_ref().map(|it| it.split_once('=').unwrap());
    assert_ne!(name, other_name);
    for (dashboard, cookie, expected) in [
        (&one, cookies.join("; "), 200),
        (&other, cookies.join("; "), 200),
        (&one, cookies[1].clone(), 401),
        (&one, format!("{name}={other_token}"), 401),
    ] {
        let browser = Http::at(dashboard.http.port);
        assert_eq!(browser.get("/", &[("cookie", &cookie)]).0, expected);
    }
}

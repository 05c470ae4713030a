//! What single chat services need, against stand-ins, and `windlass notify test`.

use serde_json::Value;
use windlass_tests::charts::{Reply, Web};
use windlass_tests::place::has_all;
use windlass_tests::{Fleet, eventually};

use super::{class, place, secret, wait_for_count};

const API: &str = "/api/chat.postMessage";

fn body(web: &Web, path: &str) -> Value {
    serde_json::from_str(&web.requests(path)[0].body).unwrap()
}

pub(super) fn slacks_api_gets_a_token_and_a_channel_and_its_refusal_is_reported(fleet: &Fleet) {
    let (accepts, refuses) = (Web::start(), Web::start());
    accepts.reply(API, Reply::text(r#"{"ok": true}"#));
    refuses.reply(
        API,
        Reply::text(r#"{"ok": false, "error": "not_in_channel"}"#),
    );
    let keys = |web: &Web| {
        format!(
            "address: '{}{API}', token: xoxb-1, username: fleet",
            web.url()
        )
    };
    secret(fleet, "accepts", &keys(&accepts));
    secret(
        fleet,
        "refuses",
        &format!("{}, channel: ops", keys(&refuses)),
    );
    secret(fleet, "no-channel", &keys(&refuses));
    let entry = |name, more| {
        format!("{{secretRef: {{name: {name}}}, format: Slack, events: [RunStarted], {more}}}")
    };
    let entries = [
        entry("accepts", "channel: '#web'"),
        entry("refuses", ""),
        entry("no-channel", ""),
    ];
    class(
        fleet,
        "slack-api",
        "at-once",
        &format!("notifications: [{}]", entries.join(", ")),
    );
    place(fleet, "slack-api", "External");

    wait_for_count(fleet, "slack-api", "accepts", "sent", 1);
    let headers = &accepts.requests(API)[0].headers;
    assert!(headers["authorization"] == "Bearer xoxb-1" && !headers.contains_key("x-signature"));
    let message = body(&accepts, API);
    assert_eq!(
        [&message["channel"], &message["username"]],
        ["#web", "fleet"]
    );
    for (receiver, why) in [
        ("refuses", "not_in_channel; invite the app"),
        ("no-channel", "needs a channel"),
    ] {
        wait_for_count(fleet, "slack-api", receiver, "failed", 1);
        eventually(why, || {
            fleet
                .get("hub", "events.events.k8s.io -n default", "{.items[*].note}")
                .contains(why)
        });
    }
    assert_eq!(body(&refuses, API)["channel"], "ops");
}

pub(super) fn the_test_command_sends_to_each_receiver_and_prints_the_results(fleet: &Fleet) {
    let web = Web::start();
    web.reply(
        "/events",
        Reply::Guarded("Bearer b".to_owned(), Box::new(Reply::status(204))),
    );
    web.reply("/teams", Reply::status(202));
    web.reply("/discord", Reply::Stuck(b"{".to_vec()));
    for (name, more) in [
        ("events", "bearerToken: b, headers: 'X-Team: a'"),
        ("teams", ""),
        ("discord", ""),
        ("wrong", ""),
    ] {
        secret(fleet, name, &format!("url: '{}/{name}', {more}", web.url()));
    }
    let test = |name: &str| {
        let hub = fleet.kubeconfig("hub").display().to_string();
        fleet.windlass(&["notify", "test", name, "--hub-kubeconfig", &hub])
    };
    let good = "{secretRef: {name: events}, events: [RunFailed]}, {secretRef: {name: teams}, format: Teams}, \
                {secretRef: {name: discord}, format: Discord}";
    class(
        fleet,
        "tested",
        "at-once",
        &format!("notifications: [{good}]"),
    );
    assert_eq!(test("tested").unwrap().matches(" sent ").count(), 3);
    assert_eq!(body(&web, "/events")["type"], "dev.windlass.Test");
    assert_eq!(web.requests("/events")[0].headers["x-team"], "a");
    assert_eq!(
        body(&web, "/teams")["attachments"][0]["content"]["type"],
        "AdaptiveCard"
    );
    assert_eq!(web.requests("/discord")[0].query, "wait=true");
    has_all(
        body(&web, "/discord")["content"].as_str().unwrap(),
        &["PlacementClass tested"],
    );

    let bad = "{secretRef: {name: wrong}}, {secretRef: {name: absent}}";
    class(
        fleet,
        "tested",
        "at-once",
        &format!("notifications: [{good}, {bad}]"),
    );
    let said = test("tested").unwrap_err();
    has_all(
        &said,
        &["HTTP 404", "Secret absent does not exist", "did not reach"],
    );
    assert!(!said.contains(&web.url()), "{said}");
    class(fleet, "tested", "at-once", "");
    has_all(&test("tested").unwrap_err(), &["has no receivers"]);
    has_all(
        &test("unknown").unwrap_err(),
        &["there is no PlacementClass unknown"],
    );
}

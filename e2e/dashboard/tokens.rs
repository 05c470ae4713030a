//! Tests the dashboard for users who sign in with their own tokens.

use std::path::Path;

use serde_json::json;
use windlass_tests::dashboard::{Dashboard, served};
use windlass_tests::eventually;

use super::{Bed, pages, runs};

/// Creates a ServiceAccount, and returns a token.
fn account(bed: &Bed, namespace: &str, name: &str) -> String {
    bed.kubectl(&format!("create serviceaccount {name} -n {namespace}"));
    bed.kubectl(&format!("create token {name} -n {namespace}"))
        .trim()
        .to_owned()
}

fn grant(bed: &Bed, name: &str, role: &str) {
    let role = format!("windlass-dashboard-{role}");
    bed.kubectl(&format!("create clusterrolebinding {name}-{role} --clusterrole {role} --serviceaccount default:{name}"));
}

fn sign_in(bed: &Bed, token: &str) {
    bed.browser.fill("[name=token]", token);
    bed.browser.click("Sign in");
}

/// Reloads until the API server knows a new permission.
fn reload_until(bed: &Bed, path: &str, text: &str) {
    eventually(&format!("{path} shows {text}"), || {
        bed.browser.open(&bed.served.url(path));
        bed.browser.text("main").contains(text)
    });
}

pub(super) fn each_user_has_their_own_permissions(bed: &mut Bed) {
    let (browser, token) = (&bed.browser, account(bed, "default", "ann"));
    bed.served.follow("/", &[]).until("signed-out");
    bed.served
        .follow("/", &[("authorization", "Bearer wrong")])
        .until("signed-out");
    browser.open(&bed.served.url("/runs/guarded"));
    sign_in(bed, "wrong");
    browser.shows("main", "does not accept your token");
    bed.inspect("sign-in");
    sign_in(bed, &token);
    browser.shows("#user", "system:serviceaccount:default:ann");
    browser.shows(
        "#problem",
        "permission to list and watch clusterstagedupdateruns",
    );
    bed.inspect("forbidden");
    assert_eq!(browser.eval("document.cookie"), "");

    grant(bed, "ann", "view");
    reload_until(bed, "/runs/guarded", "Approve prod");
    eventually("the role covers the page", || {
        browser.text("#notices").is_empty()
    });
    runs::confirm(bed, "Approve prod", "Approve stage prod");
    browser.shows(
        "#problem",
        "User \"system:serviceaccount:default:ann\" cannot get",
    );
    // Ann's page has started the shared watch, but a user without permission must not see its data.
    let stranger = format!("Bearer {}", account(bed, "default", "stranger"));
    let (code, page) = bed.served.get("/runs", &[("authorization", &stranger)]);
    assert!(code == 403 && !page.contains("guarded"), "{page}");
    assert!(
        !bed.served
            .follow("/runs", &[("authorization", &stranger)])
            .until("steps")
            .contains("guarded")
    );

    grant(bed, "ann", "operate");
    grant(bed, "ann", "inspect");
    // Ann can't read the hub's credentials for the cluster, so she sees only what its status reports.
    reload_until(
        bed,
        "/placements/shop/clusters/member-1/object?kind=ConfigMap&in=shop&name=settings",
        "greeting: hi",
    );
    browser.shows("#actual", "could not read");
    browser.open(&bed.served.url("/runs/guarded"));
    runs::confirm(bed, "Approve prod", "Approve stage prod");
    browser.shows("h1", "Succeeded");
    runs::confirm(bed, "Roll back", "to version 0");
    browser.shows("h1", "web-rollback-0-");
    // The canary has rolled back, and the other clusters still have the newer version.
    browser.open(&bed.served.url("/placements/web"));
    browser.shows("#c-member-1", "Ready version 0");
    browser.shows("#c-member-2", "Behind 3f2a9c1 version 1");
    let passed = bed.served.get("/", &[("x-forwarded-access-token", &token)]);
    assert!(
        passed.1.contains("member-1") && !passed.1.contains("Sign out"),
        "{passed:?}"
    );
    browser.click_on("header form button");
    browser.shows("h1", "Sign in");
    assert!(!bed.fleet.log().contains(&token));
}

pub(super) fn tenant_sees_only_their_own_namespace(bed: &mut Bed) {
    for namespace in ["shop", "cache"] {
        let placement = json!({ "apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourcePlacement",
            "metadata": { "name": format!("of-{namespace}"), "namespace": namespace },
            "spec": { "resourceSelectors": [{ "group": "", "version": "v1", "kind": "ServiceAccount", "name": "none" }] } });
        bed.fleet.apply("hub", &placement.to_string());
    }
    let token = account(bed, "cache", "tenant");
    bed.kubectl("create rolebinding tenant -n cache --clusterrole windlass-dashboard-view --serviceaccount cache:tenant");
    let browser = &bed.browser;
    sign_in(bed, &token);
    browser.shows("h1", "Missing permission");
    browser.fill("[name=namespace]", "cache");
    browser.click("Show");
    browser.click("cache/of-cache");
    browser.shows("#c-member-1", "member-1");
    browser.shows("#notices", "Cluster health and timeouts are not shown");
    bed.inspect("tenant");
    browser.click("Events");
    browser.shows("tbody", "Normal");
    browser.open(&bed.served.url("/grid?namespace=cache&by=stage"));
    browser.shows("#table-Grid", "cache/of-cache");
    browser.shows("#news", "Some states are not known");
    assert!(!bed.source().contains("of-shop"));
    browser.open(&bed.served.url("/placements/of-cache/pause?namespace=cache"));
    browser.click_on("#confirm");
    browser.shows("#problem", "cannot patch");
    browser.open(&bed.served.url("/placements?namespace=shop"));
    browser.shows("h1", "Missing permission");

    // The command uses the namespace of the kubeconfig.
    let kubeconfig = bed.fleet.account_of("hub", "cache", "tenant");
    let mut config: serde_json::Value = std::fs::read_to_string(&kubeconfig)
        .unwrap()
        .parse()
        .unwrap();
    config["contexts"][0]["context"]["namespace"] = json!("cache");
    std::fs::write(&kubeconfig, config.to_string()).unwrap();
    let own = Dashboard::start(&kubeconfig, &["--port=0", "--no-browser"], Path::new(""));
    let (_, page) = own.http.get("/placements", &[]);
    assert!(
        page.contains("of-cache") && !page.contains("of-shop"),
        "{page}"
    );

    // Flags choose the context and the first page.
    let context = format!(
        "--context={}",
        config["current-context"].take().as_str().unwrap()
    );
    config["current-context"] = json!("another");
    std::fs::write(&kubeconfig, config.to_string()).unwrap();
    let flags = ["--port=0", "--no-browser", "--namespace=cache", &context];
    let chosen = Dashboard::start(&kubeconfig, &flags, Path::new(""));
    assert!(
        chosen.url.contains("/placements?namespace=cache&token="),
        "{}",
        chosen.url
    );
    let (_, page) = chosen.http.get("/placements?namespace=cache", &[]);
    assert!(page.contains("of-cache"), "{page}");
}

pub(super) fn a_hundred_users_share_one_watch(bed: &mut Bed) {
    let names: Vec<String> = (0..100).map(|number| format!("viewer-{number}")).collect();
    let accounts = names.iter().map(|name| {
        format!("---\n{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: {name}, namespace: default}}}}\n")
    });
    bed.fleet.apply("hub", &accounts.collect::<String>());
    bed.kubectl("create clusterrolebinding viewers --clusterrole windlass-dashboard-view --group system:serviceaccounts:default");
    let tokens = names.iter().map(|name| {
        format!(
            "Bearer {}",
            bed.kubectl(&format!("create token {name}")).trim()
        )
    });
    let tokens: Vec<String> = tokens.collect();
    let open = |token: &String| {
        let mut page = bed
            .served
            .follow("/placements", &[("authorization", token)]);
        page.until("p-shop");
        page
    };
    let watches = || {
        ["\"clusterresourceplacements\"", "\"memberclusters\""].map(|resource| {
            served(
                &bed.fleet,
                "apiserver_longrunning_requests",
                &["WATCH", resource],
            )
        })
    };
    let first = open(&tokens[0]);
    let with_one = watches();
    assert!(
        with_one.iter().all(|watches| *watches >= 2),
        "the hub and the page: {with_one:?}"
    );
    let mut others: Vec<_> = tokens[1..].iter().map(open).collect();
    eventually("there are no more watches than for one page", || {
        watches().iter().zip(with_one).all(|(now, one)| *now <= one)
    });

    // Pages keep updating after the first viewer leaves, and after the last viewer's token is revoked.
    let _revoked = others.pop();
    drop(first);
    bed.kubectl("delete serviceaccount viewer-0 viewer-99");
    bed.fleet.control("stop", "hub");
    bed.fleet.control("start", "hub");
    bed.fleet.apply("hub", &pages::placement("later", ""));
    for page in &mut others {
        page.until("p-later");
    }
    bed.kubectl("delete crp later --wait=false");
}

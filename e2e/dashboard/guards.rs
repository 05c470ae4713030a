//! Requests that the dashboard refuses.

use windlass_tests::dashboard::hidden_fields;

use super::{Bed, runs};

pub(super) fn cross_site_and_oversized_requests_are_rejected(bed: &mut Bed) {
    let http = &bed.local.http;
    runs::create(bed, "guarded", "Initialize");
    bed.open("/runs/guarded").shows("h1", "Initialized");
    let action = "/runs/guarded/resume";
    let form = hidden_fields(&http.get(action, &[]).1);
    let (token, question) = form.split_once('&').unwrap();
    let own = ("sec-fetch-site", "same-origin");
    for (header, form, expected) in [
        (own, question.to_owned(), 403),
        (own, format!("form-token=0&{question}"), 403),
        (("sec-fetch-site", "cross-site"), form.clone(), 403),
        (("origin", "http://127.0.0.1:1"), form.clone(), 403),
        (("host", "other.example.com"), form.clone(), 421),
        (own, format!("{token}&question=another"), 422),
        (own, format!("{form}&more={}", "x".repeat(33 * 1024)), 413),
    ] {
        assert_eq!(
            http.post(action, &[header], &form).0,
            expected,
            "{header:?} {form:.200}"
        );
    }
    assert_eq!(
        bed.fleet.get("hub", "csur guarded", "{.spec.state}"),
        "Initialize"
    );
    assert_eq!(http.post(action, &[own], &form).0, 303);
    assert_eq!(bed.fleet.get("hub", "csur guarded", "{.spec.state}"), "Run");

    let large = format!("{token}&manifest={}", "x".repeat(256 * 1024));
    assert_eq!(http.post("/preview", &[own], &large).0, 413);
    let aliases = format!(
        "{token}&manifest=[%26a+{}{}]",
        "x".repeat(50_000),
        ",*a".repeat(100)
    );
    let (_, page) = http.post("/preview", &[own], &aliases);
    assert!(page.contains("too large after its aliases"), "{page:.2000}");
    assert_eq!(
        http.get(&format!("/?search={}", "x".repeat(5000)), &[]).0,
        414
    );
    assert_eq!(http.get("/placements/none", &[]).0, 404);
    for path in ["/", "/stream?page=/"] {
        assert_eq!(
            http.get(path, &[("host", "fleet.example.com")]).0,
            421,
            "{path}"
        );
        assert_eq!(
            http.get(path, &[("sec-fetch-site", "cross-site")]).0,
            403,
            "{path}"
        );
    }
    let page = http.response("/", &[]);
    let policy = page.headers()["content-security-policy"].to_str().unwrap();
    assert!(
        policy.starts_with("default-src 'none'") && !policy.contains("unsafe"),
        "{policy}"
    );

    let named = bed.served.response("/", &[("host", "fleet.example.com")]);
    assert_eq!(named.status(), 401);
    assert!(
        named.headers()["set-cookie"]
            .to_str()
            .unwrap()
            .ends_with("HttpOnly; SameSite=Lax; Secure")
    );
    assert_eq!(bed.served.get("/", &[("host", "other.example.com")]).0, 421);
    // A load balancer has no token, and sends the Pod's address as the host.
    let balancer = [("host", "10.1.2.3:8082")];
    assert_eq!(bed.served.get("/healthz", &balancer), (200, "ok\n".into()));
    assert_eq!(bed.served.get("/healthz/other", &balancer).0, 421);
    assert_eq!(
        bed.served
            .post("/sign-in", &[("cookie", "windlass-visitor=1")], "token=a")
            .0,
        403
    );
}

use super::*;

#[test]
#[rustfmt::skip]
fn link_is_only_for_known_hosts_and_has_no_credentials() {
    let github = Some("https://github.com/acme/shop/commit/abc");
    for (remote, expected) in [
        ("https://github.com/acme/shop.git", github),
        ("https://x-access-token:secret@github.com/acme/shop/", github),
        ("https://github.com/acme/shop?token=secret", github),
        ("git@github.com:acme/shop.git", github),
        ("ssh://git@GitHub.com:22/acme/shop", github),
        ("https://ci:secret@gitlab.com/a/b/c.git", Some("https://gitlab.com/a/b/c/-/commit/abc")),
        ("git@bitbucket.org:acme/shop.git", Some("https://bitbucket.org/acme/shop/commits/abc")),
        ("https://github.com/secret@example.com/acme/shop", None),
        ("https://github.com.example.com/acme/shop", None),
        ("git@github.com-work:acme/shop.git", None),
        ("/srv/git/shop.git", None),
    ] {
        assert_eq!(git::commit_link(remote, "abc").as_deref(), expected, "{remote}");
    }
}

#[test]
fn flags_cut_a_text_and_refuse_a_bad_revision_or_link() {
    let long = "é".repeat(129);
    for (found, expected) in [
        (Ok(first_line("\nFix the cart\n\nBecause", 10)), "Fix the…"),
        (parse_line(&long, 256), "it has 258 bytes; the limit is 256"),
        (parse_line("a\nb", 9), "it must be one line"),
        (parse_link("https://a.example/b"), "https://a.example/b"),
        (parse_link("javascript:alert(1)"), "it must begin with"),
        (parse_link("https://a.example/b c"), "it must begin with"),
        (parse_link("https://"), "it must begin with"),
        (parse_link("https://a:b@c.example"), "remove the user"),
    ] {
        let found = found.unwrap_or_else(|it| it);
        assert!(found.starts_with(expected), "{found}");
    }
}

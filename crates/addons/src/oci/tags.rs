//! Classifies a registry's tags, and parses the pagination links of a tag list.

use std::collections::BTreeSet;

use semver::Version;
use serde::Deserialize;
use url::Url;

use crate::version::Loose;

/// A tag that is a version of a chart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Tag {
    /// The tag, as the registry spells it.
    pub tag: String,
    /// The version, with `+` in place of the tag's `_`.
    pub version: Loose,
}

/// The classification of a tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A version of the chart.
    Version(Tag),
    /// A signature, attestation, SBOM or referrer list. These tags are expected, so they don't count as skipped.
    Companion,
    /// Any other tag, such as `latest`. It counts as skipped.
    Other,
}

/// Classifies a tag. Helm writes a version's `+` as `_`, because tags can't contain `+`.
///
/// Only a full version counts, with or without a leading `v`. Tags such as `1` and `20240115` are typical of images,
/// and count as versions only if they are in `in_use`.
#[must_use]
pub(crate) fn kind(tag: &str, in_use: &[String]) -> Kind {
    let companion = [".sig", ".att", ".sbom"];
    if companion.iter().any(|suffix| tag.ends_with(suffix)) || tag.starts_with("sha256-") {
        return Kind::Companion;
    }
    if tag.len() > 128 {
        return Kind::Other;
    }
    let text = tag.replace('_', "+");
    let whole = Version::parse(text.strip_prefix('v').unwrap_or(&text)).is_ok();
    match Loose::parse(&text).filter(|_| whole || in_use.contains(&text)) {
        Some(version) => Kind::Version(Tag {
            tag: tag.to_owned(),
            version,
        }),
        None => Kind::Other,
    }
}

/// Whether the version in Chart.yaml matches a tag, ignoring a leading `v`.
#[must_use]
pub(crate) fn is_of(version: &str, tag: &str) -> bool {
    let plain = |text: &str| text.strip_prefix('v').unwrap_or(text).to_owned();
    plain(&tag_of(version)) == plain(tag)
}

/// Returns the tag that Helm uses for a version.
#[must_use]
pub(crate) fn tag_of(version: &str) -> String {
    version.replace('+', "_")
}

/// Splits the versions into those to keep and the rest, both newest first. Like
/// [`Collector`](crate::catalogue::Collector), it keeps those in use and the `newest` highest of the others.
#[must_use]
pub(crate) fn kept(mut all: Vec<Tag>, newest: usize, in_use: &[String]) -> (Vec<Tag>, Vec<Tag>) {
    all.sort_by(|a, b| b.version.cmp(&a.version));
    all.dedup_by(|a, b| a.tag == b.tag);
    let in_use: BTreeSet<_> = in_use.iter().map(String::as_str).collect();
    let mut others = 0;
    all.into_iter().partition(|tag| {
        let used = in_use.contains(tag.version.text.as_str());
        others += usize::from(!used);
        used || others <= newest
    })
}

/// One page of a tag list.
#[derive(Debug, Deserialize)]
pub(crate) struct Page {
    /// The tags. Some registries return null for an empty repository.
    #[serde(default)]
    pub tags: Option<Vec<String>>,
}

/// Returns the URL of the next page from the `Link` headers (RFC 8288), or `None` on the last page.
///
/// # Errors
///
/// If the URL is invalid, contains credentials or has another origin. The origin must stay the same, because the
/// request carries the repository's credentials.
pub(crate) fn next_page<'a>(
    page: &Url,
    headers: impl Iterator<Item = &'a str>,
) -> Result<Option<Url>, String> {
    let Some(target) = headers.filter_map(next_page_link).next() else {
        return Ok(None);
    };
    let next = page.join(target).map_err(|_| "is not valid".to_owned())?;
    if next.origin() != page.origin() {
        let host = next.host_str().unwrap_or("nowhere");
        return Err(format!(
            "leads to another server ({}://{host})",
            next.scheme()
        ));
    }
    if !next.username().is_empty() || next.password().is_some() {
        return Err("contains a user name".to_owned());
    }
    Ok(Some(next))
}

fn next_page_link(header: &str) -> Option<&str> {
    let mut rest = header;
    loop {
        let (_, after) = rest.split_once('<')?;
        let (target, after) = after.split_once('>')?;
        // The parameters of a link end where the next link begins.
        let end = after.find('<').unwrap_or(after.len());
        let (params, after) = after.split_at(end);
        let next = params.split([';', ',']).any(|param| {
            param.split_once('=').is_some_and(|(name, value)| {
                let mut relations = value.trim().trim_matches('"').split(' ');
                name.trim().eq_ignore_ascii_case("rel")
                    && relations.any(|rel| rel.eq_ignore_ascii_case("next"))
            })
        });
        if next {
            return Some(target);
        }
        rest = after;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_full_semver_or_used_tags_count_as_versions() {
        let versions = [
            ("1.2.3", "1.2.3"),
            ("v1.0.1", "v1.0.1"),
            ("1.0.0_build.5", "1.0.0+build.5"),
            ("1.2.3-rc.1_k3s1", "1.2.3-rc.1+k3s1"),
            ("2024.1.15", "2024.1.15"),
        ];
        for (tag, version) in versions {
            let Kind::Version(found) = kind(tag, &[]) else {
                panic!("{tag} is a version");
            };
            assert_eq!(
                (found.tag.as_str(), found.version.text.as_str()),
                (tag, version)
            );
            assert_eq!(tag_of(version), tag);
        }
        let companions = [
            "sha256-9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08.sig",
            "1.2.3.att",
            "1.2.3.sbom",
            "sha256-9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08",
        ];
        for tag in companions {
            assert_eq!(kind(tag, &[]), Kind::Companion, "{tag}");
        }
        let long = format!("1.2.3-{}", "a".repeat(128));
        let names = [
            "latest",
            "main",
            "1",
            "20240115",
            "2024.01.15",
            "1.2",
            "1.2.x",
            "1.2.3_a_b",
            "V1.2.3",
            "",
            &long,
        ];
        for tag in names {
            assert_eq!(kind(tag, &[]), Kind::Other, "{tag}");
        }
        assert!(matches!(kind("1", &["1".to_owned()]), Kind::Version(_)));
    }

    #[test]
    fn newest_tags_and_tags_in_use_are_kept() {
        let tags = [
            "1.2.0",
            "0.9.0",
            "1.10.0",
            "1.10.0",
            "2.0.0-rc.1",
            "v0.1.0",
            "0.8.0_a",
        ];
        let all = tags.iter().filter_map(|tag| match kind(tag, &[]) {
            Kind::Version(tag) => Some(tag),
            _ => None,
        });
        let in_use = ["v0.1.0", "0.8.0+a", "1.10.0", "7.0.0"].map(str::to_owned);
        let (kept, rest) = kept(all.collect(), 2, &in_use);
        let tags = |list: &[Tag]| list.iter().map(|tag| tag.tag.clone()).collect::<Vec<_>>();
        assert_eq!(
            tags(&kept),
            ["2.0.0-rc.1", "1.10.0", "1.2.0", "0.8.0_a", "v0.1.0"]
        );
        assert_eq!(tags(&rest), ["0.9.0"]);
    }

    #[test]
    fn next_page_follows_only_same_origin_links() {
        let page = "https://reg.example:5000/v2/a/b/tags/list?n=1000";
        let next = "https://reg.example:5000/v2/a/b/tags/list?n=1000&last=1.0";
        type Next = Result<Option<&'static str>, &'static str>;
        let cases: &[(&[&str], Next)] = &[
            (&[], Ok(None)),
            (&[""], Ok(None)),
            (
                &["</v2/a/b/tags/list?n=1000&last=1.0>; rel=\"next\""],
                Ok(Some(next)),
            ),
            (&["<?n=1000&last=1.0>; rel=next"], Ok(Some(next))),
            (
                &["<https://reg.example:5000/v2/a/b/tags/list?n=1000&last=1.0>;REL=\"Next\""],
                Ok(Some(next)),
            ),
            (
                &["</v2/>; rel=\"prev\", </v2/a/b/tags/list?n=1000&last=1.0>; rel=\"last next\""],
                Ok(Some(next)),
            ),
            (
                &[
                    "</v2/>; rel=prev",
                    "</v2/a/b/tags/list?n=1000&last=1.0>; title=x; rel=next",
                ],
                Ok(Some(next)),
            ),
            (&["</v2/>; rel=\"prev\""], Ok(None)),
            (&["</v2/x"], Ok(None)),
            (
                &["<https://evil.example/v2/>; rel=\"next\""],
                Err("leads to another server (https://evil.example)"),
            ),
            (
                &["<//evil.example/v2/>; rel=\"next\""],
                Err("leads to another server (https://evil.example)"),
            ),
            (
                &["<http://reg.example:5000/v2/>; rel=\"next\""],
                Err("leads to another server (http://reg.example)"),
            ),
            (
                &["<https://reg.example/v2/>; rel=\"next\""],
                Err("leads to another server (https://reg.example)"),
            ),
            (
                &["<https://u@reg.example:5000/>; rel=next"],
                Err("contains a user name"),
            ),
            (&["<https://[>; rel=next"], Err("is not valid")),
        ];
        let page = Url::parse(page).unwrap();
        for (headers, expected) in cases {
            let found = next_page(&page, headers.iter().copied());
            let found = found.map(|url| url.map(String::from));
            let expected = expected
                .map(|url| url.map(str::to_owned))
                .map_err(str::to_owned);
            assert_eq!(found, expected, "{headers:?}");
        }
    }

    #[test]
    fn tag_page_accepts_null_or_missing_tags() {
        let cases = [
            (r#"{"name":"a","tags":["1.0"]}"#, Some(1)),
            (r#"{"name":"a","tags":null}"#, None),
            (r#"{"name":"a"}"#, None),
        ];
        for (text, expected) in cases {
            let page: Page = serde_json::from_str(text).unwrap();
            assert_eq!(page.tags.map(|tags| tags.len()), expected, "{text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn arbitrary_link_header_never_leads_to_another_origin(header in "[<>;,\" =a-z/:?.@-]{0,60}") {
            let page = Url::parse("https://reg.example/v2/a/tags/list").unwrap();
            if let Ok(Some(next)) = next_page(&page, std::iter::once(header.as_str())) {
                proptest::prop_assert_eq!(next.origin(), page.origin());
            }
        }

        #[test]
        fn tag_round_trips_through_its_version(tag in "v?[0-9]{1,3}(\\.[0-9]{1,3}){0,2}(-[a-z]{1,5})?(_[a-z]{1,5})?") {
            if let Kind::Version(found) = kind(&tag, &[]) {
                proptest::prop_assert_eq!(tag_of(&found.version.text), tag);
            }
        }
    }
}

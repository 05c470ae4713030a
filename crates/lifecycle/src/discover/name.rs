//! The name of a discovered cluster in the fleet.

use windlass_api::registry::keys::MEMBER_NAME;
use windlass_api::{names, text};

const LONGEST: usize = 63;

fn is_valid(name: &str) -> bool {
    name.len() <= LONGEST && names::is_object_name(name)
}

/// The name in the annotation `windlass.dev/member-name`, or else one that is derived from the source's own name for
/// the cluster.
pub(crate) fn choose_name(chosen: Option<&str>, own: &str) -> Result<String, String> {
    let shown = |name| text::cut_chars(name, 2 * LONGEST);
    match chosen.map(str::trim) {
        Some(name) if is_valid(name) => Ok(name.to_owned()),
        Some(name) => Err(format!(
            "the name {:?} in the annotation {MEMBER_NAME} must have 1 to {LONGEST} characters (a-z, 0-9, - and .), and \
             begin and end with a letter or digit",
            shown(name)
        )),
        None => {
            let part = significant_part(own.trim());
            derive_name(part).ok_or_else(|| {
                format!(
                    "can't derive a name of 1 to {LONGEST} characters (a-z, 0-9, - and .) from {:?}",
                    shown(part)
                )
            })
        }
    }
}

/// Drops the parts that say nothing about the cluster: a scheme, a user, and all of an ARN but its last part.
fn significant_part(own: &str) -> &str {
    // OpenShift names a context PROJECT/HOST:PORT/USER.
    if let [_, server, _] = own.split('/').collect::<Vec<_>>()[..]
        && let Some((host, _)) = server.rsplit_once(':')
    {
        return host;
    }
    let own = own.split_once("://").map_or(own, |(_, rest)| rest);
    let own = own.rsplit_once('@').map_or(own, |(_, rest)| rest);
    match own.starts_with("arn:") {
        true => own.rsplit(['/', ':']).next().unwrap_or(own),
        false => own,
    }
}

/// Never shortens a name or drops a letter, because names that differ must not become equal without notice.
fn derive_name(part: &str) -> Option<String> {
    if is_valid(part) {
        return Some(part.to_owned());
    }
    let words = part.split(|c: char| !c.is_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    Some(words.join("-").to_ascii_lowercase()).filter(|name| is_valid(name))
}

/// Whether a name matches a pattern, in which `*` stands for any text.
pub(crate) fn matches_glob(pattern: &str, name: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once('*') else {
        return pattern == name;
    };
    let (middle, end) = pattern.rsplit_once('*').unwrap_or(("", pattern));
    let rest = name.strip_prefix(start);
    let rest = rest.and_then(|rest| rest.strip_suffix(end));
    let skip = |rest: &str, part: &str| rest.find(part).map(|at| at + part.len());
    rest.is_some_and(|rest| {
        let mut parts = middle.split('*');
        let end = parts.try_fold(0, |at, part| Some(at + skip(&rest[at..], part)?));
        end.is_some()
    })
}

#[cfg(test)]
mod tests {

    use windlass_api::registry::keys;

    use super::*;

    #[test]
    fn name_is_derived_without_losing_a_letter() {
        for (own, expected) in [
            ("prod", Some("prod")),
            ("a--b.example.com", Some("a--b.example.com")),
            ("prod\r\n", Some("prod")),
            ("Prod EU (new)", Some("prod-eu-new")),
            ("arn:aws:eks:eu-west-1:1:cluster/Shop_1", Some("shop-1")),
            ("gke_shop_europe-west1_a", Some("gke-shop-europe-west1-a")),
            ("https://a.example.com", Some("a.example.com")),
            ("https://10.0.0.1:6443/", Some("10-0-0-1-6443")),
            ("https://u:secret@[fd00::1]", Some("fd00-1")),
            ("https://r/k8s/clusters/c-1", Some("r-k8s-clusters-c-1")),
            ("me@example.com@east", Some("east")),
            ("shop/api-east:6443/jane@example.com", Some("api-east")),
            ("/api-east:6443/kube:admin", Some("api-east")),
            ("-a..b-", Some("a-b")),
            ("Zürich", None),
            ("東京", None),
            ("admin@", None),
            ("", None),
            (&"a".repeat(64), None),
        ] {
            assert_eq!(choose_name(None, own).ok().as_deref(), expected, "{own}");
        }
    }

    #[test]
    fn chosen_name_is_used_as_it_is_or_refused() {
        assert_eq!(choose_name(Some("east"), "東京").as_deref(), Ok("east"));
        for chosen in ["East", "", "a_b"] {
            assert!(
                choose_name(Some(chosen), "a")
                    .unwrap_err()
                    .contains(keys::MEMBER_NAME)
            );
        }
    }

    #[test]
    fn star_matches_any_text() {
        for (pattern, name, expected) in [
            ("a", "a", true),
            ("a", "ab", false),
            ("*", "", true),
            ("prod-*", "prod-é", true),
            ("*/a", "arn:cluster/a", true),
            ("a*b*c*d", "a-c-b-c-d", true),
            ("a*b*c*d", "a-c-b-d", false),
            ("ab*ba", "aba", false),
        ] {
            assert_eq!(matches_glob(pattern, name), expected, "{pattern} {name}");
        }
    }
}

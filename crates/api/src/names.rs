//! Names of derived objects.

use crate::text;

/// The namespace of the hub's credentials and lease.
pub const HUB_NAMESPACE: &str = "fleet-system";
/// Prefix of the name of a placement that the hub creates for an Addon.
pub const ADDON_PLACEMENT_PREFIX: &str = "addon-";
/// Name of the hub's ServiceAccount, ClusterRole and ClusterRoleBinding on a member.
pub const SERVICE_ACCOUNT: &str = "windlass-hub";
/// Name of the ValidatingAdmissionPolicy that keeps users from deleting AppliedWorks, and with them all their objects.
pub const GUARD: &str = "windlass-appliedworks";
/// Name of the agent's Deployment, ServiceAccount, ClusterRole, ClusterRoleBinding and Lease on a member. Those with a
/// namespace are in [`HUB_NAMESPACE`].
pub const AGENT: &str = "windlass-agent";
/// The namespace on the hub that has the values of the Secrets in snapshots, in Addons and in cluster-scoped apps.
pub const SECRETS_NAMESPACE: &str = "windlass-secrets";
/// The namespace on the hub that has the agents' ServiceAccounts. Each is named after its cluster.
pub const AGENTS_NAMESPACE: &str = "fleet-agents";
/// Name of the ConfigMap on a member, in [`HUB_NAMESPACE`], that has the cluster's custom properties.
pub const PROPERTIES: &str = "windlass-properties";

/// Longest name that fits a DNS label and a label value.
const LABEL_LIMIT: usize = 63;

/// Longest name of an object.
const OBJECT_LIMIT: usize = 253;

/// Name of a policy snapshot.
#[must_use]
pub fn policy_snapshot(placement: &str, index: u64) -> String {
    format!("{placement}-{index}")
}

/// Name of the master resource snapshot of a group.
#[must_use]
pub fn master_snapshot(placement: &str, index: u64) -> String {
    format!("{placement}-{index}-snapshot")
}

/// The index in the name of a placement's master resource snapshot; none if it is the name of anything else.
#[must_use]
pub fn master_snapshot_index(placement: &str, name: &str) -> Option<u64> {
    snapshot_index(placement, name.strip_suffix("-snapshot")?)
}

/// The index in the name of a snapshot of a policy or of an override; none if it is the name of anything else.
/// It must be in the form that hubs write, and fit in an `i32`, because KubeFleet can't read a larger one on every
/// platform.
#[must_use]
pub fn snapshot_index(of: &str, name: &str) -> Option<u64> {
    let digits = name.strip_prefix(of)?.strip_prefix('-')?;
    let index = digits.parse::<u32>().ok()?;
    (index.to_string() == digits && i32::try_from(index).is_ok()).then_some(index.into())
}

/// Name of a further part of a resource snapshot group; `sub` starts at 0.
#[must_use]
pub fn sub_snapshot(placement: &str, index: u64, sub: u64) -> String {
    format!("{placement}-{index}-{sub}")
}

/// Name of a snapshot of an override.
#[must_use]
pub fn override_snapshot(of: &str, index: u64) -> String {
    format!("{of}-{index}")
}

/// Name of a binding: the placement cut to 26 characters, the cluster cut to 27, and `suffix`, 8 characters that make
/// it unique. The suffix is derived from the full names, so that a second create of the same binding conflicts with the
/// first.
#[must_use]
pub fn binding(placement: &str, cluster: &str, suffix: &str) -> String {
    let name = format!(
        "{}-{}-{suffix}",
        truncate_name(placement, 26),
        truncate_name(cluster, 27)
    );
    debug_assert!(name.len() <= LABEL_LIMIT);
    name
}

/// Name of the eviction with which a drain removes a placement from a cluster: `drain-eviction-`, both names, and
/// `unique`. That is 8 hexadecimal digits derived from what is evicted, so that a second drain reuses the eviction.
/// The hub recognizes a drain by this name.
#[must_use]
pub fn drain_eviction(placement: &str, cluster: &str, unique: &str) -> String {
    let rest = "drain-eviction---".len() + cluster.len() + unique.len();
    let placement = truncate_name(placement, OBJECT_LIMIT.saturating_sub(rest));
    format!("drain-eviction-{placement}-{cluster}-{unique}")
}

/// Namespace on the hub that belongs to a member cluster.
#[must_use]
pub fn member_namespace(cluster: &str) -> String {
    format!("fleet-member-{cluster}")
}

/// Name of a placement's Work, and of its AppliedWork on the member. `namespace` is empty for a cluster-scoped
/// placement. ClusterResourcePlacement `ns.x` and ResourcePlacement `ns/x` get the same name. The Work's labels then
/// identify its owner, and the other placement uses [`hashed`].
#[must_use]
pub fn work(namespace: &str, placement: &str) -> String {
    format!("{}-work", work_base(namespace, placement))
}

/// The prefix of a placement's Work names: `placement`, or `namespace.placement`.
#[must_use]
pub fn work_base(namespace: &str, placement: &str) -> String {
    if namespace.is_empty() {
        placement.to_owned()
    } else {
        format!("{namespace}.{placement}")
    }
}

/// Name of a Work or AppliedWork whose usual name is taken by another placement. `unique` is 8 hexadecimal digits
/// derived from the placement's namespace and name. This can't collide with a usual name, because those end in `-work`,
/// in a number, or in the digits of an envelope or a pack.
#[must_use]
pub fn hashed(usual: &str, unique: &str) -> String {
    format!("{usual}-h{unique}")
}

/// The usual name from which [`hashed`] built this name.
#[must_use]
pub fn unhashed(name: &str) -> Option<&str> {
    let (usual, end) = name.rsplit_once('-')?;
    let digits = end.strip_prefix('h')?;
    (digits.len() == 8 && digits.chars().all(|c| c.is_ascii_hexdigit())).then_some(usual)
}

/// Name of the Work, or AppliedWork, of a part of a resource snapshot: 0 is the master's.
#[must_use]
pub fn part_work(base: &str, part: usize) -> String {
    match part {
        0 => format!("{base}-work"),
        further => format!("{base}-{}", further - 1),
    }
}

/// Name of the Work of an envelope in a part. `hash`: 16 hexadecimal digits over kind, namespace and name
/// of the envelope.
#[must_use]
pub fn envelope_work(part_work: &str, hash: &str) -> String {
    format!("{part_work}-envelope-{hash}")
}

/// The name of a placement's first Work, given that of any of its Works for a part or an envelope.
#[must_use]
pub fn main_work(name: &str) -> String {
    let (usual, unique) = name.split_at(unhashed(name).unwrap_or(name).len());
    let part = match usual.rsplit_once("-envelope-") {
        Some((part, hash)) if hash.len() == 16 && hash.chars().all(|c| c.is_ascii_hexdigit()) => {
            part
        }
        _ => usual,
    };
    match part.rsplit_once('-') {
        Some((base, number)) if number.parse::<u32>().is_ok() => format!("{base}-work{unique}"),
        _ => format!("{part}{unique}"),
    }
}

/// Name of the Role of a member's agent, in the member's namespace.
#[must_use]
pub fn member_role(cluster: &str) -> String {
    format!("fleet-role-{cluster}")
}

/// Name of the RoleBinding of a member's agent.
#[must_use]
pub fn member_role_binding(cluster: &str) -> String {
    format!("fleet-rolebinding-{cluster}")
}

/// Name of the RoleBinding that exempts a member's agent from the guard rails in its namespace.
#[must_use]
pub fn member_bypass(cluster: &str) -> String {
    format!("fleet-guard-rails-{cluster}")
}

/// The cluster that a namespace on the hub belongs to.
#[must_use]
pub fn cluster_of_namespace(namespace: &str) -> Option<&str> {
    namespace.strip_prefix("fleet-member-")
}

/// Name of the Secret that holds the credentials of a member cluster.
#[must_use]
pub fn credentials_secret(cluster: &str) -> String {
    format!("windlass-cluster-{cluster}")
}

/// Whether an object of most kinds may have this name: parts of lower-case letters, digits and hyphens, with dots between.
#[must_use]
pub fn is_object_name(name: &str) -> bool {
    let is_inside = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let is_part = |part: &str| {
        !part.is_empty()
            && part.bytes().all(is_inside)
            && !part.starts_with('-')
            && !part.ends_with('-')
    };
    name.len() <= OBJECT_LIMIT && name.split('.').all(is_part)
}

/// Whether a namespace is reserved: no placement can select it or be created in it.
#[must_use]
pub fn is_reserved_namespace(name: &str) -> bool {
    name == "default" || name.starts_with("kube-") || is_hub_namespace(name)
}

/// Whether a namespace is the hub's own: nothing at all is placed into it.
#[must_use]
pub fn is_hub_namespace(name: &str) -> bool {
    ["fleet-", "windlass-"]
        .iter()
        .any(|prefix| name.starts_with(prefix))
}

fn truncate_name(text: &str, length: usize) -> &str {
    text::start(text, length).trim_end_matches(['-', '.'])
}

/// Whether a text can be an object's name. The hub doesn't look up other texts that users put into evictions.
#[must_use]
pub fn is_name(text: &str) -> bool {
    let is_part = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '.';
    !text.is_empty() && text.len() < 254 && text.chars().all(is_part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn works_of_parts_and_envelopes_lead_to_the_first_work() {
        for (name, expected) in [
            ("web-work", "web-work"),
            ("web-0", "web-work"),
            ("web-0-work", "web-0-work"),
            ("web-work-envelope-0123456789abcdef", "web-work"),
            ("web-1-envelope-0123456789abcdef", "web-work"),
            (
                "a.b-work-envelope-0123456789abcdef-h01234567",
                "a.b-work-h01234567",
            ),
            (
                "web-work-envelope-0123456789a-work",
                "web-work-envelope-0123456789a-work",
            ),
        ] {
            assert_eq!(main_work(name), expected);
        }
    }

    #[test]
    fn binding_name_is_truncated_to_63_characters() {
        let name = binding(&"p".repeat(63), &"c".repeat(63), "12345678");
        assert_eq!(name.len(), 26 + 1 + 27 + 1 + 8);
        assert_eq!(binding("web", "east", "12345678"), "web-east-12345678");
    }

    #[test]
    fn drain_eviction_name_is_truncated_but_keeps_its_suffix() {
        let name = drain_eviction("web", "east", "12345678");
        assert_eq!(name, "drain-eviction-web-east-12345678");
        let long = drain_eviction(&"p".repeat(253), &"c".repeat(63), "12345678");
        assert_eq!(long.len(), 253);
        assert!(long.ends_with("-12345678"));
    }

    #[test]
    fn usual_work_names_never_collide_with_hashed_ones() {
        for base in [
            "x",
            "x-0123abcd",
            "x-work",
            "x-h01234567",
            "x-work-h01234567",
        ] {
            for usual in [
                work("ns", base),
                work("", base),
                part_work(&work_base("ns", base), 1_234_568),
                envelope_work(&work("ns", base), "0123456701234567"),
            ] {
                assert_eq!(unhashed(&usual), None, "{usual}");
                assert_eq!(unhashed(&hashed(&usual, "01234567")), Some(usual.as_str()));
            }
        }
    }

    #[test]
    fn snapshot_index_is_parsed_only_from_canonical_names() {
        for (name, master, other) in [
            ("web-4-snapshot", Some(4), None),
            ("web-0-snapshot", Some(0), None),
            ("web-4", None, Some(4)),
            ("web-04-snapshot", None, None),
            ("web-+4-snapshot", None, None),
            ("web--snapshot", None, None),
            ("web-4-0", None, None),
            ("web-a-4-snapshot", None, None),
            ("website-4-snapshot", None, None),
            ("web-2147483647-snapshot", Some(2_147_483_647), None),
            ("web-2147483648-snapshot", None, None),
            ("web-18446744073709551615", None, None),
            ("", None, None),
        ] {
            assert_eq!(master_snapshot_index("web", name), master, "{name}");
            assert_eq!(snapshot_index("web", name), other, "{name}");
        }
        assert_eq!(master_snapshot_index("web-4", "web-4-0-snapshot"), Some(0));
    }

    #[test]
    fn default_and_system_namespaces_are_reserved() {
        for name in [
            "default",
            "kube-system",
            "fleet-system",
            "fleet-member-a",
            "windlass-x",
        ] {
            assert!(is_reserved_namespace(name), "{name}");
        }
        for name in ["web", "defaults", "kubernetes", "fleets"] {
            assert!(!is_reserved_namespace(name), "{name}");
        }
    }

    #[test]
    fn invalid_object_names_are_rejected() {
        for (text, expected) in [
            ("web", true),
            ("web.v1-2", true),
            ("", false),
            ("web/status", false),
            ("web?x", false),
            ("../x", false),
            ("Web", false),
        ] {
            assert_eq!(is_name(text), expected, "{text}");
        }
    }
}

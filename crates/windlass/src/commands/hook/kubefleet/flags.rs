//! Checks that both hubs select the same objects. Otherwise, Windlass would add or delete objects on members.
//!
//! The same text can mean different things. KubeFleet splits lists only at semicolons and keeps spaces, so its entry
//! `a,b` matches no namespace.

use std::collections::BTreeSet;

use windlass_api::names::is_reserved_namespace;

use crate::flags::values;

const WORKLOAD_FLAG: &str = "enable-workload";
const NAMESPACES_FLAG: &str = "skipped-propagating-namespaces";
const ALLOWED_FLAG: &str = "allowed-propagating-apis";
const SELECTION_FLAGS: [&str; 4] = [
    ALLOWED_FLAG,
    "skipped-propagating-apis",
    NAMESPACES_FLAG,
    WORKLOAD_FLAG,
];

/// Fails if a flag means something else to KubeFleet than to Windlass. The error gives the value to use.
pub(crate) fn check_same_selection(theirs: &[String], ours: &[String]) -> Result<(), String> {
    for flag in SELECTION_FLAGS {
        let (written, given) = (flag_value(theirs, flag), flag_value(ours, flag));
        let needed = effective_kubefleet_value(flag, &written);
        if parse_entries(flag, &needed) == parse_entries(flag, &given) {
            continue;
        }
        let advice = match needed == written {
            true => "set the same value".to_owned(),
            false => format!(
                "KubeFleet splits the value only at semicolons and keeps spaces, so some of it has no effect; set \
                 {needed:?}"
            ),
        };
        return Err(format!(
            "KubeFleet's hub has --{flag}={written:?}, but Windlass would have {given:?} and place other objects; \
             {advice} (in the chart: flags.{flag}). Nothing was changed"
        ));
    }
    Ok(())
}

/// Returns the flag's value without the entries that match nothing in KubeFleet.
fn effective_kubefleet_value(flag: &str, written: &str) -> String {
    let is_name = |text: &&str| !text.contains(|c: char| c == ',' || c.is_whitespace());
    let entries = written.split(';').filter_map(|entry| {
        match entry.rsplit_once('/').filter(|_| flag != NAMESPACES_FLAG) {
            Some((api, kinds)) => {
                let kinds: Vec<&str> = kinds.split(',').filter(is_name).collect();
                (is_name(&api) && !kinds.is_empty()).then(|| format!("{api}/{}", kinds.join(",")))
            }
            None => is_name(&entry).then(|| entry.to_owned()),
        }
    });
    match entries.collect::<Vec<_>>().join(";") {
        // An empty list would allow everything.
        none if none.is_empty() && flag == ALLOWED_FLAG => written.to_owned(),
        some => some,
    }
}

/// The set of entries that Windlass reads from a value.
fn parse_entries(flag: &str, value: &str) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for entry in value.split(';').map(str::trim) {
        if flag == NAMESPACES_FLAG {
            let names = entry.split(',').map(str::trim);
            all.extend(
                names
                    .filter(|name| !is_reserved_namespace(name))
                    .map(str::to_owned),
            );
        } else if let Some((api, kinds)) = entry.rsplit_once('/') {
            let kinds = kinds.split(',').map(|kind| kind.trim().to_lowercase());
            all.extend(kinds.map(|kind| format!("{api}/{kind}")));
        } else {
            all.insert(entry.to_owned());
        }
    }
    all.remove("");
    all
}

/// Reads a flag's value as Go does: it may have one or two dashes, and the last occurrence wins.
fn flag_value(args: &[String], flag: &str) -> String {
    let found = args.iter().enumerate().rev().find_map(|(at, arg)| {
        let arg = arg.strip_prefix('-')?.trim_start_matches('-');
        match arg
            .replace("enable-custom-workload", WORKLOAD_FLAG)
            .strip_prefix(flag)?
        {
            "" if flag == WORKLOAD_FLAG => Some("true".to_owned()),
            "" => args.get(at + 1).cloned(),
            rest => rest.strip_prefix('=').map(str::to_owned),
        }
    });
    let found = found.unwrap_or_default();
    if flag == WORKLOAD_FLAG {
        (values::parse_bool(&found) == Ok(true)).to_string()
    } else {
        found
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn takeover_requires_the_same_selection_flags_as_kubefleet() {
        for (theirs, ours, is_accepted) in [
            ("--enable-workload=false --v=5 -add_dir_header", "", true),
            ("--enable-workload=true", "", false),
            ("-enable-workload --v=5", "--enable-workload=true", true),
            ("", "--allowed-propagating-apis=apps", false),
            (
                "--skipped-propagating-apis a;b",
                "--skipped-propagating-apis=b;a",
                true,
            ),
            (
                "--skipped-propagating-namespaces=a",
                "--skipped-propagating-namespaces=b",
                false,
            ),
        ] {
            let words = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
            assert_eq!(
                super::check_same_selection(&words(theirs), &words(ours)).is_ok(),
                is_accepted,
                "{theirs}"
            );
        }
    }

    #[test]
    fn list_flags_are_compared_by_their_effective_entries() {
        const APIS: &str = "skipped-propagating-apis";
        use super::{ALLOWED_FLAG as ALLOWED, NAMESPACES_FLAG as NAMESPACES};
        for (flag, theirs, ours, advice) in [
            (NAMESPACES, "a,b", "a,b", Some("set \"\"")),
            (NAMESPACES, "a,b", "", None),
            (NAMESPACES, "a,b;c", "a,b;c", Some("set \"c\"")),
            (NAMESPACES, "a,b;c", "c", None),
            (NAMESPACES, "a; b", "a; b", Some("set \"a\"")),
            (NAMESPACES, "a;b", "b, a", None),
            (NAMESPACES, "a;;a;", "a", None),
            (NAMESPACES, "default;kube-system;a", "a", None),
            (NAMESPACES, "a;b", "a", Some("set the same value")),
            (APIS, "v1/Secret,Pod", "v1/pod; v1/Secret", None),
            (
                APIS,
                "v1/Secret, Pod",
                "v1/Secret, Pod",
                Some("set \"v1/Secret\""),
            ),
            (APIS, "apps; batch", "apps; batch", Some("set \"apps\"")),
            (APIS, "apps,batch", "apps,batch", Some("set \"\"")),
            (APIS, "apps/v1", "apps", Some("set the same value")),
            (ALLOWED, "apps;batch/v1/Job", "batch/v1/Job;apps;", None),
            (ALLOWED, "apps,batch", "", Some("set the same value")),
        ] {
            let args = |value: &str| [format!("--{flag}={value}")];
            let error = super::check_same_selection(&args(theirs), &args(ours)).err();
            assert_eq!(
                error.is_some(),
                advice.is_some(),
                "{theirs} {ours}: {error:?}"
            );
            assert!(
                error
                    .unwrap_or_default()
                    .contains(advice.unwrap_or_default()),
                "{theirs}"
            );
        }
    }
}

//! Parses kubectl's arguments. Quoting is not supported, so an argument can't contain spaces.

use std::time::Duration;

use super::OrStderr;

/// The flags that take a value, each with its canonical name.
const WITH_VALUE: [(&str, &str); 27] = [
    ("--as", "--as"),
    ("-n", "-n"),
    ("--namespace", "-n"),
    ("-l", "-l"),
    ("--selector", "-l"),
    ("-o", "-o"),
    ("--output", "-o"),
    ("-f", "-f"),
    ("--filename", "-f"),
    ("-k", "-k"),
    ("-p", "-p"),
    ("--patch", "-p"),
    ("--type", "--type"),
    ("--patch-file", "--patch-file"),
    ("--subresource", "--subresource"),
    ("--for", "--for"),
    ("--timeout", "--timeout"),
    ("--replicas", "--replicas"),
    ("--from-literal", "--from-literal"),
    ("--field-manager", "--field-manager"),
    ("--field-selector", "--field-selector"),
    ("--raw", "--raw"),
    ("--cascade", "--cascade"),
    ("--grace-period", "--grace-period"),
    ("--dry-run", "--dry-run"),
    ("--duration", "--duration"),
    ("--wait", "--wait"),
];

/// A parsed command line.
pub(super) struct Args {
    pub(super) words: Vec<String>,
    flags: Vec<(String, String)>,
}

impl Args {
    pub(super) fn parse(text: &str) -> OrStderr<Self> {
        let mut parsed = Self {
            words: Vec::new(),
            flags: Vec::new(),
        };
        let mut words = text.split_whitespace();
        while let Some(word) = words.next() {
            if word == "-" || !word.starts_with('-') {
                parsed.words.push(word.to_owned());
                continue;
            }
            let (flag, given) = match word.split_once('=') {
                Some((flag, value)) => (flag, Some(value)),
                None => (word, None),
            };
            let flag = if flag == "--all-namespaces" {
                "-A"
            } else {
                flag
            };
            let known = WITH_VALUE.iter().find(|(name, _)| *name == flag);
            // The value of these two flags is optional.
            let takes_one = known.is_some_and(|(_, name)| !["--wait", "--dry-run"].contains(name));
            let value = match given {
                Some(value) => value,
                None if takes_one => words
                    .next()
                    .ok_or_else(|| format!("{flag} needs a value"))?,
                None => "true",
            };
            parsed.flags.push((
                known.map_or(flag, |(_, name)| name).to_owned(),
                value.to_owned(),
            ));
        }
        Ok(parsed)
    }

    pub(super) fn value(&self, flag: &str) -> Option<&str> {
        self.flags
            .iter()
            .find(|(name, _)| name == flag)
            .map(|(_, value)| value.as_str())
    }

    pub(super) fn values(&self, flag: &str) -> impl Iterator<Item = &str> {
        self.flags
            .iter()
            .filter(move |(name, _)| name == flag)
            .map(|(_, value)| value.as_str())
    }

    pub(super) fn has(&self, flag: &str) -> bool {
        self.value(flag).is_some_and(|value| value != "false")
    }

    pub(super) fn namespace(&self) -> &str {
        self.value("-n").unwrap_or("default")
    }

    pub(super) fn duration(&self, flag: &str) -> Option<Duration> {
        self.value(flag)?
            .strip_suffix('s')?
            .parse()
            .ok()
            .map(Duration::from_secs)
    }

    /// The kinds and names that the command targets: `cm a b`, `cm/a`, or `cm,svc` for all objects of these kinds.
    /// Label arguments (`key=value`, `key-`) are skipped.
    pub(super) fn targets(&self) -> OrStderr<Vec<(String, Option<String>)>> {
        let words = self
            .words
            .iter()
            .skip(1)
            .filter(|word| !word.contains('=') && !word.ends_with('-'));
        let words: Vec<&String> = words.collect();
        if words.iter().any(|word| word.contains('/')) {
            let pairs = words.iter().filter_map(|word| word.split_once('/'));
            return Ok(pairs
                .map(|(kind, name)| (kind.to_owned(), Some(name.to_owned())))
                .collect());
        }
        let (kinds, names) = words.split_first().ok_or("which kind?")?;
        if names.is_empty() {
            return Ok(kinds
                .split(',')
                .map(|kind| (kind.to_owned(), None))
                .collect());
        }
        let of_kind = |kind: &str| -> Vec<_> {
            let pairs = names
                .iter()
                .map(|name| (kind.to_owned(), Some((*name).clone())));
            pairs.collect()
        };
        Ok(kinds.split(',').flat_map(of_kind).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_parse_into_targets_and_flags() {
        let some = |kind: &str, name: &str| (kind.to_owned(), Some(name.to_owned()));
        for (text, expected) in [
            ("get cm a b -n x", vec![some("cm", "a"), some("cm", "b")]),
            ("delete crp/web --timeout=60s", vec![some("crp", "web")]),
            ("label cluster m-1 a=b c-", vec![some("cluster", "m-1")]),
            (
                "get cm,svc -A",
                vec![("cm".to_owned(), None), ("svc".to_owned(), None)],
            ),
        ] {
            assert_eq!(
                Args::parse(text).unwrap().targets().unwrap(),
                expected,
                "{text}"
            );
        }
        let args = Args::parse("delete crb --all --wait=false -n x --timeout 5s").unwrap();
        assert!(args.has("--all") && !args.has("--wait"));
        assert_eq!(
            (args.namespace(), args.duration("--timeout")),
            ("x", Some(Duration::from_secs(5)))
        );
    }
}

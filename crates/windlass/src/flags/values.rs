//! Parsers for the values of flags.

use std::net::SocketAddr;
use std::time::Duration;

use jiff::SignedDuration;
use windlass_status::duration;

/// Warns if the user seems to rely on an environment variable for a flag that deletes or forces something. Such flags
/// have no variable, because an exported one would affect later commands.
pub(crate) fn warn_if_env_var_set(flag: &str, is_given: bool) {
    let variable = format!("WINDLASS_{}", flag.to_uppercase().replace('-', "_"));
    if !is_given && std::env::var(&variable).is_ok_and(|value| parse_bool(&value) == Ok(true)) {
        eprintln!("windlass: {variable} is ignored; use --{flag}");
    }
}

/// Parses a positive duration in Go's format (`1h30m`, `90s`, `1.5m`, `500ms`), or a number of seconds.
///
/// # Errors
/// The text is not a positive duration.
pub(crate) fn parse_positive_duration(text: &str) -> Result<Duration, String> {
    let whole = text
        .parse::<u32>()
        .map(|number| SignedDuration::from_secs(number.into()));
    let time = whole.ok().or_else(|| duration::parse_flag(text));
    time.filter(|time| time.is_positive() && *time < SignedDuration::MAX)
        .and_then(|time| Duration::try_from(time).ok())
        .ok_or_else(|| "use a duration such as 60, 60s, 5m or 1h30m".to_owned())
}

/// Parses the number of a version: `3` or `v3`.
///
/// # Errors
/// The text is something else, such as a commit.
pub(crate) fn parse_version(text: &str) -> Result<u64, String> {
    let number = text.strip_prefix('v').unwrap_or(text).parse();
    number.map_err(|_| {
        "use the number of a version, such as 3 or v3; to list the numbers with their revisions: windlass history APP"
            .to_owned()
    })
}

/// Parses a boolean as Go does.
///
/// # Errors
/// The text is invalid. The message shows valid examples.
pub(crate) fn parse_bool(text: &str) -> Result<bool, String> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(false),
        _ => Err("use true or false".to_owned()),
    }
}

/// Parses a listen address as Go does: `:8080` means every interface, and `0` turns the listener off.
///
/// # Errors
/// The text is invalid. The message shows valid examples.
pub(crate) fn parse_listen_address(text: &str) -> Result<Option<SocketAddr>, String> {
    let whole = match text {
        "0" | "" => return Ok(None),
        _ if text.starts_with(':') => format!("0.0.0.0{text}"),
        _ => text.to_owned(),
    };
    let address = whole.parse().map(Some);
    address.map_err(|_| "use an address such as 127.0.0.1:8080 or :8080, or 0 for none".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_a_number_with_or_without_a_v() {
        assert_eq!(["0", "v12"].map(parse_version), [Ok(0), Ok(12)]);
        for text in ["", "v", "vv1", "v1.2", "-1", "3f2a9c1"] {
            let error = parse_version(text).unwrap_err();
            assert!(error.contains("windlass history APP"), "{text}: {error}");
        }
    }

    #[test]
    fn booleans_are_parsed_as_in_go() {
        for (text, expected) in [
            ("true", Ok(true)),
            ("1", Ok(true)),
            ("F", Ok(false)),
            ("false", Ok(false)),
        ] {
            assert_eq!(parse_bool(text), expected, "{text}");
        }
        assert!(parse_bool("yes").is_err() && parse_bool("").is_err());
    }

    #[test]
    fn listen_addresses_are_parsed_as_in_go() {
        for (text, expected) in [
            (":8080", Some("0.0.0.0:8080")),
            ("127.0.0.1:1", Some("127.0.0.1:1")),
            ("[::1]:80", Some("[::1]:80")),
            ("0", None),
        ] {
            let expected = expected.map(|address| address.parse().unwrap());
            assert_eq!(parse_listen_address(text), Ok(expected), "{text}");
        }
        for text in ["8080", "localhost:80", ":x", ":70000"] {
            assert!(parse_listen_address(text).is_err(), "{text}");
        }
    }

    #[test]
    fn durations_accept_go_format_and_plain_seconds() {
        for (text, expected) in [
            ("60", 60_000),
            ("60s", 60_000),
            ("5m", 300_000),
            ("1h", 3_600_000),
            ("15m0s", 900_000),
            ("1h30m", 5_400_000),
            ("1.5s", 1500),
            ("500ms", 500),
        ] {
            assert_eq!(
                parse_positive_duration(text),
                Ok(Duration::from_millis(expected)),
                "{text}"
            );
        }
        for text in [
            "", "0", "0s", "0m0s", "s", "-1", "-1s", "1d", "60 s", "1m30", "1..5s", "1sm", "m1",
        ] {
            assert!(parse_positive_duration(text).is_err(), "{text:?}");
        }
    }
}

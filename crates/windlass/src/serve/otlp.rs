//! Sends the hub's traces to an OpenTelemetry collector.

#[cfg(feature = "otlp")]
mod exporter;

use url::Url;
use windlass_frontend::Failure;

/// Exports traces until the result is dropped.
#[cfg(feature = "otlp")]
pub(crate) fn export(endpoint: &Url) -> Result<exporter::Exporter, Failure> {
    exporter::Exporter::start(endpoint)
}

#[cfg(not(feature = "otlp"))]
pub(crate) fn export(_: &Url) -> Result<(), Failure> {
    Err("--otlp-endpoint: this build can't send traces; build it with the feature otlp".into())
}

/// Whether OpenTelemetry's standard variables turn traces off.
pub(crate) fn is_turned_off(variable: impl Fn(&str) -> Option<String>) -> bool {
    let is =
        |name, word| variable(name).is_some_and(|value| value.trim().eq_ignore_ascii_case(word));
    is("OTEL_SDK_DISABLED", "true") || is("OTEL_TRACES_EXPORTER", "none")
}

/// Reads the URL of a collector, and adds the path for traces if it is missing.
pub(crate) fn parse_endpoint(text: &str) -> Result<Url, String> {
    const PATH: &str = "/v1/traces";
    let url = Url::parse(text)
        .ok()
        .filter(|url| ["http", "https"].contains(&url.scheme()));
    let mut url =
        url.ok_or("use the URL of an OTLP/HTTP receiver, such as http://collector:4318")?;
    let path = url
        .path()
        .trim_end_matches('/')
        .trim_end_matches(PATH)
        .to_owned()
        + PATH;
    url.set_path(&path);
    Ok(url)
}

#[cfg(test)]
mod tests {
    #[test]
    fn standard_otel_variables_disable_tracing() {
        for (name, value, expected) in [
            ("OTEL_SDK_DISABLED", "true", true),
            ("OTEL_SDK_DISABLED", "TRUE", true),
            ("OTEL_SDK_DISABLED", "false", false),
            ("OTEL_TRACES_EXPORTER", "none", true),
            ("OTEL_TRACES_EXPORTER", "otlp", false),
            ("OTEL_METRICS_EXPORTER", "none", false),
        ] {
            let variable = |asked: &str| (asked == name).then(|| value.to_owned());
            assert_eq!(super::is_turned_off(variable), expected, "{name}={value}");
        }
    }

    #[test]
    fn traces_path_is_appended_only_if_missing() {
        for (given, expected) in [
            ("http://c:4318", Some("http://c:4318/v1/traces")),
            ("https://c/otlp/", Some("https://c/otlp/v1/traces")),
            ("http://c/v1/traces", Some("http://c/v1/traces")),
            ("c:4317", None),
        ] {
            assert_eq!(
                super::parse_endpoint(given)
                    .ok()
                    .map(String::from)
                    .as_deref(),
                expected
            );
        }
    }
}

//! Sends the hub's traces to an OpenTelemetry collector.

#[cfg(feature = "otlp")]
mod exporter;

use url::Url;

use crate::cli::Failure;

/// Exports traces until the result is dropped.
#[cfg(feature = "otlp")]
pub fn export(endpoint: &Url) -> Result<exporter::Exporter, Failure> {
    exporter::Exporter::start(endpoint)
}

#[cfg(not(feature = "otlp"))]
pub fn export(_: &Url) -> Result<(), Failure> {
    Err("--otlp-endpoint: this build can't send traces; build it with the feature otlp".into())
}

/// Reads the URL of a collector, and adds the path for traces if it is missing.
pub fn endpoint(text: &str) -> Result<Url, String> {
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
    fn the_path_is_added_once() {
        for (given, expected) in [
            ("http://c:4318", Some("http://c:4318/v1/traces")),
            ("https://c/otlp/", Some("https://c/otlp/v1/traces")),
            ("http://c/v1/traces", Some("http://c/v1/traces")),
            ("c:4317", None),
        ] {
            assert_eq!(
                super::endpoint(given).ok().map(String::from).as_deref(),
                expected
            );
        }
    }
}

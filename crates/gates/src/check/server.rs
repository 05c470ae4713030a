//! The URL and headers of a check. Tenants choose the labels of their placements, and the users of a cluster may
//! choose its labels. So a value can't leave its place:
//!
//! | place in the URL | the value |
//! |---|---|
//! | the whole host | is a host name or an IPv4 address that `allowedHosts` has |
//! | a part of the host | has only letters, digits, `-` and `_`, so no dot |
//! | the port | has only digits |
//! | the path | is escaped, and is neither empty nor only dots |
//! | a parameter | is escaped |

use url::{Url, form_urlencoded};
use windlass_api::class::Prometheus;
use windlass_api::hosts::{self, AllowedHosts};

use crate::variables::{CheckVariableValues, Template};

/// Headers that choose the server or frame the request.
const RESERVED_HEADERS: [&str; 7] = [
    "host",
    "connection",
    "content-length",
    "content-type",
    "transfer-encoding",
    "upgrade",
    "te",
];
/// Parameters that would make the server answer another question.
const RESERVED_PARAMETERS: [&str; 2] = ["query", "time"];

/// Whether a class or a Secret must not set a header.
#[must_use]
pub fn is_reserved_header(name: &str) -> bool {
    RESERVED_HEADERS
        .iter()
        .any(|it| it.eq_ignore_ascii_case(name))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UrlComponent {
    Host,
    PartOfHost,
    Port,
    Path,
    Parameter,
}

/// The valid URL and headers of a check.
#[derive(Debug)]
pub(super) struct MetricsEndpoint {
    url: Template,
    /// The place of each variable in the URL.
    places: Vec<UrlComponent>,
    headers: Vec<(String, Template)>,
    hosts: Option<AllowedHosts>,
}

impl MetricsEndpoint {
    /// An error continues the text `prometheus.`.
    pub(super) fn new(spec: &Prometheus) -> Result<Self, String> {
        let url = Template::new(&spec.url).map_err(|why| format!("url {why}"))?;
        let places = variable_url_components(&url);
        let hosts = spec.allowed_hosts.as_deref().map(AllowedHosts::new);
        let varies =
            |place: &UrlComponent| matches!(place, UrlComponent::PartOfHost | UrlComponent::Port);
        if hosts.is_none() && places.contains(&UrlComponent::Host) {
            return Err(
                "allowedHosts is required, because a variable is the whole host of the URL"
                    .to_owned(),
            );
        } else if hosts.is_none() && spec.secret_ref.is_some() && places.iter().any(varies) {
            return Err("allowedHosts must list the hosts that the Secret's credentials may go to, because the URL \
                        has a variable in its host or port"
                .to_owned());
        }
        validate_url_template(&url, &places)?;
        let headers = spec
            .headers
            .iter()
            .map(|it| parse_header(&it.key, &it.value));
        Ok(Self {
            headers: headers.collect::<Result<_, _>>()?,
            hosts: hosts.transpose()?,
            url,
            places,
        })
    }

    pub(super) fn is_per_cluster(&self) -> bool {
        self.url.is_per_cluster() || self.headers.iter().any(|(_, it)| it.is_per_cluster())
    }

    /// An error quotes neither the URL nor a value: users who can't read the class can read it.
    pub(super) fn url(&self, values: &CheckVariableValues<'_>) -> Result<Url, String> {
        let text = self
            .url
            .expand(|at, variable| self.places[at].encode_value(values.value_of(variable)?))?;
        let url = Url::parse(&text).map_err(|_| "the URL is not valid".to_owned())?;
        reject_reserved_parameters(&url).map_err(|why| format!("the URL {why}"))?;
        let (host, port) = (url.host_str(), url.port_or_known_default());
        match &self.hosts {
            Some(hosts) if !hosts.allows(host.unwrap_or_default(), port.unwrap_or_default()) => {
                Err(
                    "the URL leads to a host that the check's allowedHosts does not have"
                        .to_owned(),
                )
            }
            _ => Ok(url),
        }
    }

    pub(super) fn headers(
        &self,
        values: &CheckVariableValues<'_>,
    ) -> Result<Vec<(String, String)>, String> {
        let expanded = self.headers.iter().map(|(name, template)| {
            let value =
                template.expand(|_, variable| values.value_of(variable).map(str::to_owned))?;
            Ok((name.clone(), value))
        });
        expanded.collect()
    }
}

fn variable_url_components(url: &Template) -> Vec<UrlComponent> {
    let mut before = String::new();
    let texts = url.parts.iter().map(|(text, _)| text);
    let place = |(at, text): (usize, &String)| {
        before += text;
        let start = before.split_once("://").map_or("", |(_, rest)| rest);
        let next = url.parts.get(at + 1).map(|(text, _)| text);
        let ends_host = next.unwrap_or(&url.end).starts_with([':', '/', '?'])
            || next.is_none() && url.end.is_empty();
        let place = match start {
            _ if start.contains('?') => UrlComponent::Parameter,
            _ if start.contains(['/', '\\']) => UrlComponent::Path,
            _ if start.contains(':') => UrlComponent::Port,
            "" if ends_host => UrlComponent::Host,
            _ => UrlComponent::PartOfHost,
        };
        before.push('0');
        place
    };
    texts.enumerate().map(place).collect()
}

/// Checks a URL with a value of each kind. A part of a name can be a letter, and a part of an address a digit.
fn validate_url_template(url: &Template, places: &[UrlComponent]) -> Result<(), String> {
    let with = |letter: &str| {
        let sample = |at: usize, _: &_| {
            Ok(if places[at] == UrlComponent::Port {
                "1"
            } else {
                letter
            }
            .to_owned())
        };
        Url::parse(&url.expand(sample).ok()?).ok()
    };
    let sample = with("a").or_else(|| with("1"));
    let sample =
        sample.filter(|it| it.username().is_empty() && it.password().is_none() && it.has_host());
    let sample = sample.ok_or("url is not a valid URL without a user name")?;
    reject_reserved_parameters(&sample).map_err(|why| format!("url {why}"))
}

fn reject_reserved_parameters(url: &Url) -> Result<(), String> {
    match url
        .query_pairs()
        .find(|(name, _)| RESERVED_PARAMETERS.contains(&&**name))
    {
        Some((name, _)) => Err(format!(
            "has the parameter {name}, which only the hub may set; remove it"
        )),
        None => Ok(()),
    }
}

fn parse_header(name: &str, value: &str) -> Result<(String, Template), String> {
    let mistake = if is_reserved_header(name) {
        "can't be set; remove it"
    } else if name.eq_ignore_ascii_case("authorization") {
        "has a credential; put it in the Secret's key headers"
    } else if value.chars().any(char::is_control) {
        "must be on one line"
    } else {
        let value = Template::new(value).map_err(|why| format!("headers: {name} {why}"))?;
        return Ok((name.to_owned(), value));
    };
    Err(format!("headers: {name} {mistake}"))
}

impl UrlComponent {
    fn encode_value(self, value: &str) -> Result<String, String> {
        let (is_valid, needs) = match self {
            Self::Host => (hosts::is_name(value), "host must be a host name"),
            Self::PartOfHost => (
                hosts::is_dns_label(value),
                "host must have only letters, digits, - and _",
            ),
            Self::Port => (
                !value.is_empty() && value.bytes().all(|it| it.is_ascii_digit()),
                "port must be a number",
            ),
            Self::Path => (
                value.bytes().any(|it| it != b'.'),
                "path must not be empty or only dots",
            ),
            Self::Parameter => (true, ""),
        };
        if !is_valid {
            return Err(format!("the value of a variable in the URL's {needs}"));
        }
        // A path does not read a plus as a space.
        let escaped: String = form_urlencoded::byte_serialize(value.as_bytes()).collect();
        Ok(escaped.replace('+', "%20"))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::{Value, json};
    use windlass_api::ObjectKey;

    use super::*;

    /// The URL for a cluster whose label has this value, or the error. `X` stands for that label.
    fn url(mut spec: Value, value: &str) -> String {
        spec["url"] = spec["url"]
            .as_str()
            .unwrap()
            .replace('X', "${MEMBER-CLUSTER-LABEL-KEY-a.b/c}")
            .into();
        let labels = BTreeMap::from([("a.b/c".to_owned(), value.to_owned())]);
        let values = CheckVariableValues {
            placement: &ObjectKey::cluster("web"),
            placement_labels: &labels,
            stage: "canary",
            cluster: "east",
            cluster_labels: &labels,
        };
        let server = MetricsEndpoint::new(&serde_json::from_value(spec).unwrap());
        server
            .and_then(|it| it.url(&values))
            .map_or_else(|why| why, String::from)
    }

    #[test]
    fn a_value_stays_in_its_place() {
        for (template, value, expected) in [
            (
                "http://prom-X.example.com",
                "east",
                "http://prom-east.example.com/",
            ),
            (
                "http://prom-X:9090",
                "a.other.test",
                "must have only letters",
            ),
            (
                "http://X.example.com",
                "other.test/",
                "must have only letters",
            ),
            (
                "http://X.example.com",
                "ann@other",
                "must have only letters",
            ),
            ("http://X.example.com", "", "must have only letters"),
            ("http://a?X=1", "query", "only the hub may set"),
            ("http://XX", "a.b", "must have only letters"),
            ("http://10.0.X.1", "7", "http://10.0.7.1/"),
            ("http://a:X/p", "9090", "http://a:9090/p"),
            ("http://a:X/p", "1@other.test", "must be a number"),
            ("http://a:X/p", "70000", "the URL is not valid"),
            (
                "http://a/t/X/p",
                "../b?c#d e",
                "http://a/t/..%2Fb%3Fc%23d%20e/p",
            ),
            ("http://a/t/X/p", "..", "must not be empty or only dots"),
            ("http://a/${PLACEMENT-NAMESPACE}/p", "", "must not be empty"),
            (
                "http://a?tenant=X&b=c",
                "a&query=1",
                "http://a/?tenant=a%26query%3D1&b=c",
            ),
            (
                "http://a/${MEMBER-CLUSTER-NAME}/$${b}",
                "",
                "http://a/east/$%7Bb%7D",
            ),
            (
                "http://a/${MEMBER-CLUSTER-LABEL-KEY-d}",
                "",
                "the cluster has no label d",
            ),
        ] {
            let found = url(json!({ "url": template }), value);
            assert!(found.contains(expected), "{template} {value}: {found}");
        }
    }

    #[test]
    fn credentials_go_only_to_hosts_that_the_author_has_allowed() {
        let (secret, hosts, none) = (
            json!({"name": "s"}),
            json!(["*.example.com:443"]),
            Value::Null,
        );
        for (template, secret, hosts, value, expected) in [
            ("https://a.test/X", &secret, &none, "b", "https://a.test/b"),
            (
                "https://X.example.com",
                &secret,
                &none,
                "a",
                "allowedHosts must list",
            ),
            (
                "https://a.test:X",
                &secret,
                &none,
                "1",
                "allowedHosts must list",
            ),
            ("https://X", &none, &none, "a", "allowedHosts is required"),
            (
                "https://X/p",
                &secret,
                &hosts,
                "a.b.example.com",
                "https://a.b.example.com/p",
            ),
            (
                "https://X/p",
                &secret,
                &hosts,
                "other.test",
                "does not have",
            ),
            (
                "https://X/p",
                &secret,
                &hosts,
                "other.test/.example.com",
                "must be a host name",
            ),
            (
                "https://a.example.com:X",
                &secret,
                &hosts,
                "8443",
                "does not have",
            ),
            ("https://a.test", &secret, &hosts, "", "does not have"),
        ] {
            let found = url(
                json!({"url": template, "secretRef": secret, "allowedHosts": hosts}),
                value,
            );
            assert!(found.contains(expected), "{template} {value}: {found}");
        }
    }

    #[test]
    fn mistakes_in_the_url_and_the_headers_make_the_class_invalid() {
        let header = |key: &str, value: &str| json!({"url": "http://a", "headers": [{"key": key, "value": value}]});
        for (spec, expected) in [
            (
                json!({"url": "http://a/${CLUSTER}"}),
                "url has the unknown variable",
            ),
            (
                json!({"url": "http://a/${STAGE-NAME"}),
                "url has a variable without a closing brace",
            ),
            (
                json!({"url": "http://X@a"}),
                "url is not a valid URL without a user",
            ),
            (
                json!({"url": "http://me@a"}),
                "url is not a valid URL without a user",
            ),
            (
                json!({"url": "http://a?time=1"}),
                "url has the parameter time",
            ),
            (
                json!({"url": "http://a", "allowedHosts": ["*"]}),
                "allowedHosts has",
            ),
            (header("HOST", "b"), "headers: HOST can't be set"),
            (
                header("Authorization", "b"),
                "headers: Authorization has a credential",
            ),
            (header("A", "b\nC: d"), "headers: A must be on one line"),
            (header("A", "${B}"), "headers: A has the unknown variable"),
        ] {
            let found = url(spec.clone(), "a");
            assert!(found.starts_with(expected), "{spec}: {found}");
        }
    }
}

//! What the commands share: a client for a person's kubeconfig, words for failures, output.

use std::io::{ErrorKind, IsTerminal, Write};
use std::net::SocketAddr;
use std::time::Duration;

use jiff::SignedDuration;
use kube::api::{Api, ListParams};
use kube::config::Kubeconfig;
use kube::{Client, Resource, ResourceExt};
use prometheus::Registry;
use serde::Serialize;
use serde::de::DeserializeOwned;
use windlass_cluster::client::retrying;
use windlass_cluster::kubeconfig::{Files, server};
use windlass_cluster::{ApiError, ConnectOptions, RequestCounter, Writer, clock, connect};
use windlass_status::duration;

use crate::same_hub;

/// What a command failed with, in words for a person.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Ends a command with an exit code that has a meaning of its own.
#[derive(Debug)]
pub struct Exit {
    pub code: u8,
    /// The error to print, if there is one.
    pub cause: Option<Failure>,
}

impl Exit {
    /// A mistake in the command line that the parser can't detect. It has the same code as those that it can.
    pub fn usage(message: &str) -> Self {
        Self {
            code: 2,
            cause: Some(message.into()),
        }
    }
}

impl std::fmt::Display for Exit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.cause {
            Some(cause) => cause.fmt(f),
            None => write!(f, "exit code {}", self.code),
        }
    }
}

impl std::error::Error for Exit {}

/// How often a change is tried again that met somebody else's.
const TRIES: usize = 5;

/// A client for a person's kubeconfig.
pub async fn client(kubeconfig: Kubeconfig) -> Result<Client, Failure> {
    let requests = RequestCounter::new(&Registry::new())?;
    Ok(retrying(
        connect(kubeconfig, &ConnectOptions::new("cli"), &requests).await?,
    ))
}

/// A writer on the hub, once that is known to be one.
pub async fn hub(
    kubeconfig: impl Into<Files>,
    field_manager: &'static str,
) -> Result<Writer, Failure> {
    let files = kubeconfig.into();
    let client = client(files.read()?).await?;
    require_hub(&client, &files).await?;
    Ok(Writer::new(client, field_manager))
}

/// Fails, in words for a person, when a client does not lead to a hub.
pub async fn require_hub(client: &Client, kubeconfig: &Files) -> Result<(), Failure> {
    let listed = lists_hub_kinds(client).await;
    listed.map_err(|(kind, error)| no_hub(kubeconfig, kind, &error))
}

/// As [`require_hub`], for a command about placements. A command in a namespace needs no rights outside it.
pub async fn require_hub_for(
    client: &Client,
    kubeconfig: &Files,
    is_namespaced: bool,
) -> Result<(), Failure> {
    match lists_hub_kinds(client).await {
        Ok(()) => Ok(()),
        Err((_, ApiError::Rejected(_))) if is_namespaced => Ok(()),
        Err((_, error @ ApiError::Rejected(_))) => Err(format!(
            "{}; if your rights are for one namespace, add -n NAMESPACE",
            unreached(kubeconfig, &error)
        )
        .into()),
        Err((kind, error)) => Err(no_hub(kubeconfig, kind, &error)),
    }
}

/// Lists the kinds that every hub has. The error names the first one that fails.
pub async fn lists_hub_kinds(client: &Client) -> Result<(), (&'static str, ApiError)> {
    let clusters = lists::<windlass_api::member::MemberCluster>(client).await;
    clusters.map_err(|error| ("MemberCluster", error))?;
    let placements = lists::<windlass_api::placement::ClusterResourcePlacement>(client).await;
    placements.map_err(|error| ("ClusterResourcePlacement", error))
}

/// Explains an error of [`lists_hub_kinds`].
pub fn no_hub(kubeconfig: &Files, kind: &str, error: &ApiError) -> Failure {
    match error {
        ApiError::NotFound(_) => format!(
            "the API server of {kubeconfig} has no kind {kind}; to make it a hub, run: {}",
            same_hub::install_crds()
        )
        .into(),
        error => unreached(kubeconfig, error),
    }
}

async fn lists<K>(client: &Client) -> Result<(), ApiError>
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + std::fmt::Debug,
{
    let api: Api<K> = Api::all(client.clone());
    api.list_metadata(&ListParams::default().limit(1))
        .await
        .map(drop)
        .map_err(ApiError::from_kube)
}

/// What keeps a hub from answering. Which server that is may be news to the user.
fn unreached(kubeconfig: &Files, error: &ApiError) -> Failure {
    let server = kubeconfig
        .read()
        .ok()
        .and_then(|read| server(&read))
        .unwrap_or_else(|| "its server".to_owned());
    api_failure(
        &format!("connecting to the hub at {server} ({kubeconfig})"),
        error,
    )
}

/// An error that names the failed action and includes the server's message.
pub fn api_failure(doing: &str, error: &ApiError) -> Failure {
    let hint = match error {
        ApiError::Unauthorized(_) => "; the server rejected the kubeconfig's credentials",
        _ => "",
    };
    format!("{doing} failed: {}{hint}", error.message()).into()
}

/// Changes an object as it is now, also while others do. `edit` tells whether there is anything to write.
/// None when the object does not exist.
pub async fn change<K>(
    writer: &Writer,
    namespace: Option<&str>,
    name: &str,
    edit: impl Fn(&mut K) -> bool,
) -> Result<Option<K>, ApiError>
where
    K: Resource<DynamicType = ()> + Serialize + DeserializeOwned,
{
    let mut conflict = ApiError::transient("it keeps changing");
    for _ in 0..TRIES {
        let Some(mut live) = writer.get::<K>(namespace, name).await? else {
            return Ok(None);
        };
        if !edit(&mut live) {
            return Ok(Some(live));
        }
        match writer.replace(&live).await {
            Err(error @ ApiError::Conflict(_)) => conflict = error,
            other => return other.map(Some),
        }
        clock::sleep(clock::jitter(Duration::from_millis(100), 0.5)).await;
    }
    Err(conflict)
}

/// Sets an annotation; tells whether that changes anything.
pub fn annotate<K: ResourceExt>(object: &mut K, key: &str, value: &str) -> bool {
    object
        .annotations_mut()
        .insert(key.to_owned(), value.to_owned())
        .as_deref()
        != Some(value)
}

/// Flags that delete or force something have no variable, because an exported one would affect later commands.
/// Warns if the user seems to rely on one.
pub fn warn_if_set(flag: &str, is_given: bool) {
    let variable = format!("WINDLASS_{}", flag.to_uppercase().replace('-', "_"));
    if !is_given && std::env::var(&variable).is_ok_and(|value| yes(&value) == Ok(true)) {
        eprintln!("windlass: {variable} is ignored; use --{flag}");
    }
}

/// The name under which the program was started.
pub fn program() -> String {
    let path = std::path::PathBuf::from(std::env::args_os().next().unwrap_or_default());
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// Whether to use colour on a stream (<https://no-color.org>).
pub fn has_colour(stream: &impl IsTerminal) -> bool {
    stream.is_terminal()
        && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        && std::env::var_os("TERM").is_none_or(|name| name != "dumb")
}

/// Prints a progress line. A closed output does not stop the command.
pub fn print_line(line: &str) {
    drop(writeln!(std::io::stdout(), "{line}"));
}

/// A command's result. A reader that has seen enough (`| head`) is not an error.
pub fn print(text: &str) -> Result<(), Failure> {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

/// Reads a time as Go writes it (`1h30m`, `90s`, `1.5m`, `500ms`), or as a number of seconds. Has to be above 0.
///
/// # Errors
/// What a time looks like.
pub fn seconds(text: &str) -> Result<Duration, String> {
    let whole = text
        .parse::<u32>()
        .map(|number| SignedDuration::from_secs(number.into()));
    let time = whole.ok().or_else(|| duration::parse_flag(text));
    time.filter(|time| time.is_positive() && *time < SignedDuration::MAX)
        .and_then(|time| Duration::try_from(time).ok())
        .ok_or_else(|| "use a duration such as 60, 60s, 5m or 1h30m".to_owned())
}

/// Reads a truth value as Go does.
///
/// # Errors
/// What one looks like.
pub fn yes(text: &str) -> Result<bool, String> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(false),
        _ => Err("use true or false".to_owned()),
    }
}

/// Reads an address to listen on as Go does: `:8080` means every interface, `0` means nowhere.
///
/// # Errors
/// What one looks like.
pub fn address(text: &str) -> Result<Option<SocketAddr>, String> {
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
    use windlass_api::member::MemberCluster;

    #[test]
    fn truths() {
        for (text, expected) in [
            ("true", Ok(true)),
            ("1", Ok(true)),
            ("F", Ok(false)),
            ("false", Ok(false)),
        ] {
            assert_eq!(yes(text), expected, "{text}");
        }
        assert!(yes("yes").is_err() && yes("").is_err());
    }

    #[test]
    fn addresses() {
        for (text, expected) in [
            (":8080", Some("0.0.0.0:8080")),
            ("127.0.0.1:1", Some("127.0.0.1:1")),
            ("[::1]:80", Some("[::1]:80")),
            ("0", None),
        ] {
            let expected = expected.map(|address| address.parse().unwrap());
            assert_eq!(address(text), Ok(expected), "{text}");
        }
        for text in ["8080", "localhost:80", ":x", ":70000"] {
            assert!(address(text).is_err(), "{text}");
        }
    }

    #[test]
    fn times() {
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
            assert_eq!(seconds(text), Ok(Duration::from_millis(expected)), "{text}");
        }
        for text in [
            "", "0", "0s", "0m0s", "s", "-1", "-1s", "1d", "60 s", "1m30", "1..5s", "1sm", "m1",
        ] {
            assert!(seconds(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn an_annotation_that_is_there_is_no_change() {
        let mut cluster = MemberCluster::default();
        assert!(annotate(&mut cluster, "a", "b"));
        assert!(!annotate(&mut cluster, "a", "b"));
        assert!(annotate(&mut cluster, "a", "c"));
    }

    #[test]
    fn refused_credentials_are_called_that() {
        let text = api_failure(
            "asking the hub",
            &ApiError::Unauthorized("Unauthorized".into()),
        )
        .to_string();
        assert_eq!(
            text,
            "asking the hub failed: Unauthorized; the server rejected the kubeconfig's credentials"
        );
    }
}

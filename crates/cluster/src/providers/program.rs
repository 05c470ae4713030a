//! Runs a provider's program within its limits, and reads the ExecCredential that it prints.
//!
//! An error has neither the program's name nor its output, because tenants can read it in statuses.

use std::process::Stdio;
use std::time::Duration;

use http::{HeaderValue, Request};
use http_body_util::BodyExt;
use jiff::Timestamp;
use prometheus::{IntCounter, IntCounterVec};
use serde_json::{Value, json};
use tokio::io::AsyncReadExt;
use tokio::process::Command;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::file::Provider;
use super::invocation::Invocation;
use crate::process_group::ProcessGroupGuard;
use crate::simulated::{self, Wire};

const LARGEST_OUTPUT: u64 = 1 << 20;
/// Programs that hang would otherwise keep a large fleet waiting for hours, without any report.
const LONGEST_WAIT: Duration = Duration::from_secs(300);
const TRY_IT: &str = "to see why, run the program in the Pod";

/// What a program has printed.
pub(super) struct IssuedCredential {
    pub header: HeaderValue,
    pub expires: Option<Timestamp>,
}

/// Runs the programs of one provider. One that hangs delays no other provider.
pub(super) struct Runner {
    turns: Semaphore,
    timeout: Duration,
    succeeded: IntCounter,
    failed: IntCounter,
}

impl Runner {
    pub(super) fn new(provider: &Provider, runs: &IntCounterVec) -> Self {
        let count = |result| runs.with_label_values(&[provider.name.as_str(), result]);
        Self {
            turns: Semaphore::new(provider.max_concurrent),
            timeout: provider.timeout,
            succeeded: count("succeeded"),
            failed: count("failed"),
        }
    }

    pub(super) async fn run(&self, invocation: &Invocation) -> Result<IssuedCredential, String> {
        let name = &invocation.provider;
        let Ok(_turn) = timeout(LONGEST_WAIT, self.turns.acquire()).await else {
            return Err(format!(
                "credential provider {name} is busy with other clusters; raise its maxConcurrent"
            ));
        };
        let output = async {
            match simulated::wire_to(&format!("program://{name}")) {
                Some(wire) => simulate(&wire, invocation).await,
                None => execute(invocation).await,
            }
        };
        let late = |_| {
            format!(
                "did not finish within {} s; {TRY_IT}",
                self.timeout.as_secs()
            )
        };
        let output = timeout(self.timeout, output).await.map_err(late).flatten();
        let issued = output.and_then(|output| parse_exec_credential(&output));
        match issued {
            Ok(_) => self.succeeded.inc(),
            Err(_) => self.failed.inc(),
        }
        issued.map_err(|why| format!("the program of credential provider {name} {why}"))
    }
}

/// The program inherits the environment, where a cloud puts the Pod's identity.
async fn execute(invocation: &Invocation) -> Result<Vec<u8>, String> {
    let mut command = Command::new(&invocation.command);
    command.args(&invocation.args).envs(&invocation.env);
    command.stdin(Stdio::null()).stderr(Stdio::null());
    command
        .stdout(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true);
    let mut child = command.spawn().map_err(|error| {
        format!("can't be started: {error}; check that it is mounted, and is statically linked")
    })?;
    let group = ProcessGroupGuard::of(&child);
    let unreadable = |error| format!("can't be read: {error}");
    let mut output = Vec::new();
    if let Some(stdout) = child.stdout.take() {
        let mut limited = stdout.take(LARGEST_OUTPUT + 1);
        limited.read_to_end(&mut output).await.map_err(unreadable)?;
    }
    if output.len() as u64 > LARGEST_OUTPUT {
        return Err(format!(
            "has printed more than {LARGEST_OUTPUT} bytes; {TRY_IT}"
        ));
    }
    // Some programs close their output before they exit. The group's ID stays reserved while it has members.
    let status = child.wait().await.map_err(unreadable)?;
    drop(group);
    match status.success() {
        true => Ok(output),
        false => Err(format!("has failed ({status}); {TRY_IT}")),
    }
}

/// In a simulation, a wire gets the arguments, and answers with the output.
async fn simulate(wire: &Wire, invocation: &Invocation) -> Result<Vec<u8>, String> {
    let request = Request::new(json!(invocation.args).to_string().into_bytes().into());
    let failed = |_| format!("has failed; {TRY_IT}");
    let body = wire(request).await.map_err(failed)?.into_body();
    Ok(body.collect().await.map_err(failed)?.to_bytes().into())
}

fn parse_exec_credential(output: &[u8]) -> Result<IssuedCredential, String> {
    let credential: Value = serde_json::from_slice(output)
        .map_err(|_| format!("has not printed an ExecCredential in JSON; {TRY_IT}"))?;
    let status = &credential["status"];
    let token = status["token"].as_str().map(str::trim);
    let token = token.filter(|token| !token.is_empty());
    let token =
        token.ok_or("has printed no status.token; client certificates are not supported")?;
    let mut header = HeaderValue::try_from(format!("Bearer {token}"))
        .map_err(|_| "has printed a token that can't be sent in a header")?;
    header.set_sensitive(true);
    let expires = status["expirationTimestamp"].as_str().map(str::parse);
    let expires = expires.transpose();
    let expires = expires.map_err(|_| "has printed an expirationTimestamp that is not a time")?;
    Ok(IssuedCredential { header, expires })
}

//! Observes and controls a hub process from outside.

use std::fs::File;
use std::io::{ErrorKind, Read, Write};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use crate::programs::{Background, free_port};
use crate::task::Task;
use crate::{time, waiting};

/// A hub process; killed when dropped.
pub struct HubProcess {
    running: Running,
    port: u16,
}

enum Running {
    Process(Background),
    InVirtualTime(Task),
}

fn http_get(port: u16, path: &str) -> std::io::Result<String> {
    let mut stream = std::net::TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(Duration::from_secs(5)))?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes())?;
    let mut text = String::new();
    stream.read_to_string(&mut text)?;
    let body = text.split_once("\r\n\r\n").map(|(_, body)| body.to_owned());
    Ok(body.unwrap_or_default())
}

impl HubProcess {
    /// Starts a command of `windlass` that serves metrics.
    pub(crate) fn start(mut command: Command, log: File) -> Self {
        let port = free_port();
        command.args(["--metrics-bind-address", &format!("127.0.0.1:{port}")]);
        let running = if time::is_virtual() {
            assert_eq!(
                command.get_envs().len(),
                0,
                "environment variables need real time"
            );
            let words = std::iter::once(command.get_program()).chain(command.get_args());
            let words = words.map(|it| it.to_string_lossy().into_owned());
            Running::InVirtualTime(Task::start(words.collect(), log))
        } else {
            // As in a large fleet, most objects in the caches are packed. For tasks, hack/test sets this.
            command.env("WINDLASS_DECODED_OBJECTS", "32");
            Running::Process(Background(
                command.stderr(log).spawn().expect("the process starts"),
            ))
        };
        Self { running, port }
    }

    /// Sends a GET request to the process's metrics port, and returns the body.
    ///
    /// # Errors
    /// If the process doesn't respond.
    pub fn http(&self, path: &str) -> std::io::Result<String> {
        let (port, path) = (self.port, path.to_owned());
        time::blocking(move || http_get(port, &path))
    }

    /// Whether `/readyz` reports that the process is ready.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.http("/readyz").is_ok_and(|text| text == "ok")
    }

    /// Whether the process is the leader.
    #[must_use]
    pub fn leads(&self) -> bool {
        let metrics = self.http("/metrics").unwrap_or_default();
        metrics.lines().any(|line| line == "windlass_leader 1")
    }

    /// The metric lines that count the process's writes. They exclude the lease, which is renewed constantly,
    /// events, which follow other writes with a delay, and the question for its rights.
    #[must_use]
    pub fn writes(&self) -> Vec<String> {
        let text = self.http("/metrics").unwrap_or_else(|error| {
            // A process that is only slow may have written.
            if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) {
                waiting::unanswered("the process did not send its metrics in time");
            }
            String::new()
        });
        text.lines()
            .filter(|line| line.starts_with("windlass_api_requests_total"))
            .filter(|line| {
                !["get", "list", "watch", "dryrun"]
                    .iter()
                    .any(|verb| line.contains(&format!("verb=\"{verb}\"")))
            })
            .filter(|line| {
                !["leases", "events", "selfsubjectrulesreviews"]
                    .iter()
                    .any(|r| line.contains(&format!("resource=\"{r}\"")))
            })
            .map(str::to_owned)
            .collect()
    }

    /// The number of writes to the hub's API server.
    #[must_use]
    pub fn writes_on_hub(&self) -> u64 {
        self.writes()
            .iter()
            .filter(|line| line.contains("target=\"hub\""))
            .filter_map(|line| line.rsplit_once(' ')?.1.parse::<u64>().ok())
            .sum()
    }

    /// Sends a signal: `TERM`, `STOP`, `CONT`, `KILL`.
    ///
    /// # Panics
    /// If the signal can't be sent.
    pub fn signal(&self, signal: &str) {
        let status = Command::new("kill")
            .args([format!("-{signal}"), self.pid().to_string()])
            .status();
        assert!(status.expect("kill runs").success(), "kill -{signal}");
    }

    /// The process ID.
    #[must_use]
    pub fn pid(&self) -> u32 {
        match &self.running {
            Running::Process(process) => process.0.id(),
            Running::InVirtualTime(_) => panic!("a process ID needs real time"),
        }
    }

    /// The exit status, or `None` while the process runs.
    ///
    /// # Panics
    /// If the status can't be read.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        match &mut self.running {
            Running::Process(process) => process.0.try_wait().expect("it is our child"),
            Running::InVirtualTime(task) => task.ended(),
        }
    }
}

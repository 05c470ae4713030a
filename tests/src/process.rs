//! Observes and controls a hub process from outside.

use std::process::{Child, Command, ExitStatus};
use std::time::Duration;

/// A hub process; killed when dropped.
pub struct HubProcess {
    pub(crate) child: Child,
    pub(crate) port: u16,
}

impl HubProcess {
    /// Sends a GET request to the process's metrics port, and returns the body.
    ///
    /// # Errors
    /// If the process doesn't respond.
    pub fn http(&self, path: &str) -> std::io::Result<String> {
        use std::io::{Read, Write};
        let mut stream = std::net::TcpStream::connect(("127.0.0.1", self.port))?;
        stream.set_read_timeout(Some(Duration::from_secs(5)))?;
        write!(
            stream,
            "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
        )?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        let body = text.split_once("\r\n\r\n").map(|(_, body)| body.to_owned());
        Ok(body.unwrap_or_default())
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

    /// The metric lines that count the process's writes. They exclude the lease, which is renewed constantly, and
    /// events, which follow other writes with a delay.
    #[must_use]
    pub fn writes(&self) -> Vec<String> {
        let text = self.http("/metrics").unwrap_or_default();
        text.lines()
            .filter(|line| line.starts_with("windlass_api_requests_total"))
            .filter(|line| {
                !["get", "list", "watch", "dryrun"]
                    .iter()
                    .any(|verb| line.contains(&format!("verb=\"{verb}\"")))
            })
            .filter(|line| {
                !["leases", "events"]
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
            .args([format!("-{signal}"), self.child.id().to_string()])
            .status();
        assert!(status.expect("kill runs").success(), "kill -{signal}");
    }

    /// The process ID.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// The exit status, or `None` while the process runs.
    ///
    /// # Panics
    /// If the status can't be read.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("it is our child")
    }
}

impl Drop for HubProcess {
    fn drop(&mut self) {
        // The process may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

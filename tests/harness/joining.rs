//! Runs `windlass join` and `windlass leave`.

use std::io::copy;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;

use crate::Fleet;

impl Fleet {
    /// Joins the control plane with this name as a member cluster.
    ///
    /// # Panics
    /// If the command fails.
    pub fn join(&self, name: &str) {
        self.join_with(name, &[]);
    }

    /// Like [`Self::join`], with extra arguments.
    ///
    /// # Panics
    /// If the command fails.
    pub fn join_with(&self, name: &str, args: &[&str]) {
        if crate::is_pull() {
            return self.join_pull(name, args);
        }
        let (hub, member) = (self.kubeconfig("hub"), self.kubeconfig(name));
        let (hub, member) = (hub.to_string_lossy(), member.to_string_lossy());
        let mut all = vec![
            "join",
            name,
            "--hub-kubeconfig",
            &hub,
            "--member-kubeconfig",
            &member,
        ];
        all.extend(args);
        self.windlass(&all)
            .unwrap_or_else(|error| panic!("join {name}: {error}"));
    }

    /// Runs `windlass leave`, and returns its output.
    ///
    /// # Errors
    /// The command's output, if it fails.
    pub fn leave(&self, name: &str, args: &[&str]) -> Result<String, String> {
        let hub = self.kubeconfig("hub");
        let mut all = vec!["leave", name, "--hub-kubeconfig"];
        let hub = hub.to_string_lossy();
        all.push(&hub);
        all.extend(args);
        self.windlass(&all)
    }

    /// Another URL for an API server.
    ///
    /// # Panics
    /// If no port is free.
    #[must_use]
    #[allow(clippy::unwrap_used, reason = "only tests call this")]
    pub fn forwarded(&self, plane: &str) -> String {
        let (server, _) = self.argo_access(plane);
        let (scheme, rest) = server.split_once("://").unwrap();
        let target = rest.split('/').next().unwrap().to_owned();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let rest = rest.replace(&target, &listener.local_addr().unwrap().to_string());
        thread::spawn(move || {
            for near in listener.incoming().flatten() {
                let Ok(far) = TcpStream::connect(&target) else {
                    return;
                };
                let back = (far.try_clone().unwrap(), near.try_clone().unwrap());
                for (mut from, mut to) in [(near, far), back] {
                    thread::spawn(move || (copy(&mut from, &mut to), to.shutdown(Shutdown::Both)));
                }
            }
        });
        format!("{scheme}://{rest}")
    }
}

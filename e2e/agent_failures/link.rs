//! A TCP link to an API server that can be slow or cut.
#![allow(clippy::disallowed_methods, reason = "the link uses real time")]

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

#[derive(Default)]
pub(super) struct Link(Mutex<State>);

#[derive(Default)]
struct State {
    delay: Duration,
    is_cut: bool,
    /// The client's end of each connection.
    clients: Vec<TcpStream>,
}

impl Link {
    /// Returns a link to the server of a kubeconfig, and its URL.
    pub(super) fn to(kubeconfig: &Path) -> (Arc<Self>, String) {
        let text = std::fs::read_to_string(kubeconfig).unwrap();
        let config: serde_json::Value = windlass_files::yaml::read(&text).unwrap();
        let server = config["clusters"][0]["cluster"]["server"].as_str().unwrap();
        let server = server.replace("https://", "");
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let link = Arc::new(Self::default());
        let serving = Arc::clone(&link);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let mut state = serving.0.lock().unwrap();
                if !state.is_cut
                    && let Ok(server) = TcpStream::connect(&server)
                {
                    serving.forward(&client, &server);
                    serving.forward(&server, &client);
                    state.clients.push(client);
                }
            }
        });
        (link, url)
    }

    /// Delays the data in each direction.
    pub(super) fn set_delay(&self, delay: Duration) {
        self.0.lock().unwrap().delay = delay;
    }

    /// Closes all connections, and closes new ones at once.
    pub(super) fn cut(&self) {
        let mut state = self.0.lock().unwrap();
        state.is_cut = true;
        for client in state.clients.drain(..) {
            drop(client.shutdown(Shutdown::Both));
        }
    }

    pub(super) fn restore(&self) {
        self.0.lock().unwrap().is_cut = false;
    }

    /// One thread reads and another one writes, so that the delay does not limit the throughput.
    fn forward(self: &Arc<Self>, from: &TcpStream, to: &TcpStream) {
        let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
        drop(to.set_nodelay(true));
        let (link, (sender, receiver)) = (Arc::clone(self), mpsc::channel());
        std::thread::spawn(move || {
            let mut buffer = [0; 16384];
            while let Ok(size @ 1..) = from.read(&mut buffer) {
                let due = Instant::now() + link.0.lock().unwrap().delay;
                drop(sender.send((due, buffer[..size].to_vec())));
            }
        });
        std::thread::spawn(move || {
            for (due, data) in receiver {
                std::thread::sleep(due.saturating_duration_since(Instant::now()));
                if to.write_all(&data).is_err() {
                    break;
                }
            }
            drop(to.shutdown(Shutdown::Both));
        });
    }
}

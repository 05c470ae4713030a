//! Tests that dropping the future of a read stops all its work.

use std::process::Command;
use std::time::Duration;

use windlass_addons::catalogue::InUse;
use windlass_addons::helm::{Limits, read};
use windlass_cluster::clock;

use crate::server::{Server, slow, source};

/// The test counts all tasks of the process, so it runs again in a child that runs nothing else.
#[tokio::test]
async fn dropping_a_read_stops_its_parser() {
    const CHILD: &str = "WINDLASS_TEST_COUNTS_TASKS";
    if std::env::var_os(CHILD).is_none() {
        let name = "cancel::dropping_a_read_stops_its_parser";
        let mut child = Command::new(std::env::current_exe().unwrap());
        child.args(["--exact", name]).env(CHILD, "1");
        let output = child.output().unwrap();
        // The child also succeeds if the name matches no test, so check the count.
        let passed = String::from_utf8_lossy(&output.stdout).contains(" 1 passed;");
        assert!(output.status.success() && passed, "{output:?}");
        return;
    }
    let server = Server::start(|_, _| slow()).await;
    let source = source(&server.url, &[], &[]);
    let (in_use, limits) = (InUse::new(), Limits::default());
    let mut pending = Box::pin(read(&source, &in_use, None, &limits));
    // Wait for two tasks: the server and the parser.
    let parsing = async {
        while clock::running_tasks() < 2 {
            clock::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::select! {
        _ = &mut pending => panic!("the body never ends"),
        () = parsing => {}
    }
    drop(pending);
    let ended = async {
        while clock::running_tasks() > 1 {
            clock::sleep(Duration::from_millis(2)).await;
        }
    };
    // Wait for less than the source's timeout, which would end the parser anyway.
    tokio::time::timeout(Duration::from_secs(30), ended)
        .await
        .unwrap();
}

//! A hub or an agent that runs as tasks in virtual time, with the log of a process.

use std::cell::RefCell;
use std::fs::File;
use std::io::Write;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::{Arc, Once};

use tokio::task::JoinHandle;
use tracing_subscriber::fmt::format::Writer;
use windlass_cluster::clock;
use windlass_cluster::simulated::Process;

use crate::time::Tasks;

thread_local! {
    static LOGS: RefCell<Vec<(Process, Arc<File>)>> = const { RefCell::new(Vec::new()) };
}

pub(crate) struct Task {
    tasks: Tasks,
    main: JoinHandle<()>,
}

impl Task {
    /// Starts the command line `windlass hub …` or `windlass agent …`.
    pub(crate) fn start(args: Vec<String>, log: File) -> Self {
        static HOOKS: Once = Once::new();
        HOOKS.call_once(install_hooks);
        let tasks = Tasks::new();
        LOGS.with_borrow_mut(|logs| logs.push((tasks.process.clone(), Arc::new(log))));
        let process = tasks.process.clone();
        let main = tasks.spawn(async move {
            if let Err(error) = windlass_cli::serve(args).await {
                tracing::error!("windlass: {error}");
            }
            process.kill();
        });
        Self { tasks, main }
    }

    /// It gets no signals, so only a failure ends it.
    pub(crate) fn ended(&self) -> Option<ExitStatus> {
        self.main
            .is_finished()
            .then(|| ExitStatus::from_raw(1 << 8))
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        LOGS.with_borrow_mut(|logs| logs.retain(|(process, _)| !process.is(&self.tasks.process)));
    }
}

/// The log of the hub or agent that the current task belongs to.
fn current_log() -> Option<Arc<File>> {
    let current = Process::current()?;
    LOGS.with_borrow(|logs| Some(Arc::clone(&logs.iter().find(|(it, _)| it.is(&current))?.1)))
}

/// Sends each line to its log, and lets a panic end all tasks of its hub or agent.
fn install_hooks() {
    let time: fn(&mut Writer<'_>) -> std::fmt::Result =
        |line| write!(line, "{:.3}", clock::precise_now());
    let log = || -> Box<dyn Write> {
        match current_log() {
            Some(log) => Box::new(log),
            None => Box::new(std::io::sink()),
        }
    };
    let level = std::env::var("WINDLASS_LOG_LEVEL").unwrap_or_else(|_| "info".to_owned());
    tracing_subscriber::fmt()
        .with_env_filter(format!("{level},kube_client=off,kube_runtime=off"))
        .with_ansi(false)
        .with_timer(time)
        .with_writer(log)
        .init();
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        Process::current().iter().for_each(Process::kill);
    }));
}

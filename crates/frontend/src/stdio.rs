//! The process's name and standard streams.

use std::cell::RefCell;
use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, IsTerminal, Write};

use windlass_cluster::clock;

use crate::Failure;

/// The name under which the program was started.
pub fn program_name() -> String {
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
    let kept = COLLECTED.try_with(|lines| lines.borrow_mut().push(line.to_owned()));
    if kept.is_err() {
        drop(writeln!(std::io::stdout(), "{line}"));
    }
}

tokio::task_local! {
    static COLLECTED: RefCell<Vec<String>>;
}

/// Returns the lines that `work` passes to [`print_line`], instead of printing them.
pub async fn capture_lines<T>(work: impl Future<Output = T>) -> (T, Vec<String>) {
    let work = async { (work.await, COLLECTED.with(RefCell::take)) };
    COLLECTED.scope(RefCell::default(), work).await
}

/// Like [`print_line`], for a command whose standard output is a file's content.
pub fn print_line_to_stderr(line: &str) {
    drop(writeln!(std::io::stderr(), "{line}"));
}

/// What a user says to a warning.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Consent {
    Given,
    Refused,
    NoTerminal,
}

/// Asks on the terminal whether to continue. The standard input may have manifests, or the output may go to a log. With
/// both redirected, nobody is likely to watch.
pub async fn ask_to_continue(warning: &str) -> Result<Consent, Failure> {
    let is_watched = std::io::stdin().is_terminal() || std::io::stderr().is_terminal();
    let terminal = File::options().read(true).write(true).open("/dev/tty");
    let Some(mut terminal) = terminal.ok().filter(|_| is_watched) else {
        return Ok(Consent::NoTerminal);
    };
    writeln!(terminal, "warning: {warning}\nContinue? (yes/no)")?;
    let read = clock::spawn_blocking("question", || {
        BufReader::new(terminal).lines().next().transpose()
    });
    Ok(match read.await??.unwrap_or_default().trim() {
        "y" | "yes" => Consent::Given,
        _ => Consent::Refused,
    })
}

/// Asks as [`ask_to_continue`] does, for a command that has `--yes`.
///
/// # Errors
/// Nobody has agreed. The message starts with `outcome`, such as "nothing was changed".
pub async fn require_consent(warning: &str, outcome: &str) -> Result<(), Failure> {
    match ask_to_continue(warning).await? {
        Consent::Given => Ok(()),
        Consent::Refused => Err(outcome.into()),
        Consent::NoTerminal => {
            Err(format!("{outcome}; without a terminal, confirm with --yes").into())
        }
    }
}

/// Prints a command's result. A closed pipe, as with `| head`, is not an error.
pub fn print(text: &str) -> Result<(), Failure> {
    write(text).map(drop)
}

/// Whether the output is still open.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PipeState {
    Present,
    Gone,
}

/// Like [`print()`], but tells whether the pipe is closed.
pub fn write(text: &str) -> Result<PipeState, Failure> {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Ok(()) => Ok(PipeState::Present),
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(PipeState::Gone),
        Err(error) => Err(error.into()),
    }
}

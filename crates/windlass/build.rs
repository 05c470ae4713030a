//! Finds the commit for `windlass --version`.

use std::path::Path;
use std::process::Command;

fn main() {
    println!(
        "cargo::rustc-env=WINDLASS_VERSION={} (commit {})",
        env!("CARGO_PKG_VERSION"),
        commit().as_deref().unwrap_or("unknown")
    );
}

/// The commit and its date. Sources without a repository can name them in `WINDLASS_COMMIT`.
fn commit() -> Option<String> {
    println!("cargo::rerun-if-env-changed=WINDLASS_COMMIT");
    if let Ok(commit) = std::env::var("WINDLASS_COMMIT") {
        return Some(commit);
    }
    // Unpacked sources can be inside an unrelated repository.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    let branch = git(&["symbolic-ref", "HEAD"]);
    let records = ["HEAD", "logs/HEAD", "reftable/tables.list"];
    for name in records.into_iter().chain(branch.as_deref()) {
        let path = git(&["rev-parse", "--git-path", name])?;
        // Cargo takes a missing file for a change, and would build every time.
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&[
        "log",
        "--max-count=1",
        "--no-show-signature",
        "--abbrev=8",
        "--format=%h, %cs",
    ])
}

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").args(args).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

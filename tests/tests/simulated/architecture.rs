//! The invariants of docs/architecture.md that a compiler doesn't check.

mod modules;

use std::path::{Path, PathBuf};
use std::process::Command;

use windlass_tests::{Group, scenarios};

/// Crates that decide, and nothing else.
const PURE: [&str; 8] = [
    "windlass-api",
    "windlass-status",
    "windlass-aggregator",
    "windlass-scheduler",
    "windlass-rollout",
    "windlass-render",
    "windlass-plan",
    "windlass-views",
];

/// What a pure crate must not reach, not even through another crate.
const IMPURE: [&str; 8] = [
    "tokio",
    "kube-client",
    "kube-runtime",
    "kube",
    "reqwest",
    "hyper",
    "chrono",
    "rand",
];

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        pure_crates_reach_no_client_runtime_or_clock,
        no_modules_import_each_other,
        no_command_imports_another,
        import_between_commands_is_found,
        the_layers_of_the_hub_are_as_documented,
        one_writer_and_one_clock,
        every_test_program_is_one_that_hack_test_runs,
        every_select_is_biased,
        a_select_without_bias_is_found,
        no_message_has_a_plural_in_brackets,
        modules::a_cycle_is_found_whatever_hides_it,
    };
    vec![list.build()]
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .unwrap()
        .to_owned()
}

fn pure_crates_reach_no_client_runtime_or_clock() {
    for package in PURE {
        let output = Command::new(env!("CARGO"))
            .args([
                "tree",
                "--offline",
                "--edges",
                "normal",
                "--prefix",
                "none",
                "--package",
                package,
            ])
            .current_dir(root())
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        let tree = String::from_utf8(output.stdout).unwrap();
        let names: Vec<&str> = tree
            .lines()
            .filter_map(|line| line.split(' ').next())
            .collect();
        assert!(names.contains(&package));
        for name in IMPURE {
            assert!(!names.contains(&name), "{package} depends on {name}");
        }
    }
}

fn sources(dir: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// Each program costs a link, and `hack/test` selects programs by name.
fn every_test_program_is_one_that_hack_test_runs() {
    let args = ["metadata", "--offline", "--no-deps", "--format-version=1"];
    let text = windlass_tests::programs::run(env!("CARGO"), &args, "").unwrap();
    let metadata: serde_json::Value = serde_json::from_str(&text).unwrap();
    let packages = metadata["packages"].as_array().unwrap().iter();
    let names: std::collections::BTreeSet<&str> = packages
        .flat_map(|package| package["targets"].as_array().unwrap())
        .filter(|target| target["kind"][0] == "test")
        .map(|target| target["name"].as_str().unwrap())
        .collect();
    let known = [
        "helm",
        "integration",
        "programs",
        "real",
        "simulated",
        "simulation",
    ];
    assert_eq!(names, known.into(), "see CONTRIBUTING.md, Write tests");
}

fn no_modules_import_each_other() {
    let mut checked = 0;
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let source = entry.unwrap().path().join("src");
        let cycles = modules::cycles(&source);
        assert!(cycles.is_empty(), "{}: {cycles:#?}", source.display());
        checked += 1;
    }
    assert!(checked > 10);
}

/// The imports between the modules in the folder `commands` of a crate.
fn imports_between_commands(source: &Path) -> Vec<String> {
    assert!(source.join("commands").is_dir(), "{}", source.display());
    let imports = modules::imports(source).remove(&vec!["commands".to_owned()]);
    let mut found = Vec::new();
    for (command, others) in imports.unwrap_or_default() {
        found.extend(
            others
                .iter()
                .map(|other| format!("{command} imports {other}")),
        );
    }
    found
}

fn no_command_imports_another() {
    let found = imports_between_commands(&root().join("crates/windlass/src"));
    assert!(
        found.is_empty(),
        "move the shared code out of commands: {found:#?}"
    );
}

fn import_between_commands_is_found() {
    let source = std::env::temp_dir().join(format!("commands-{}", std::process::id()));
    std::fs::create_dir_all(source.join("commands/status")).unwrap();
    for (name, text) in [
        ("flags.rs", ""),
        ("commands.rs", "use self::plan::Args;"),
        ("commands/plan.rs", "use crate::flags;"),
        ("commands/diff.rs", "fn f() { super::plan::read() }"),
        ("commands/status/watch.rs", "use crate::commands::diff;"),
    ] {
        std::fs::write(source.join(name), text).unwrap();
    }
    let found = imports_between_commands(&source);
    std::fs::remove_dir_all(source).unwrap();
    assert_eq!(found, ["diff imports plan", "status imports diff"]);
}

fn the_layers_of_the_hub_are_as_documented() {
    let page = std::fs::read_to_string(root().join("docs/architecture.md")).unwrap();
    let (_, table) = page.split_once("| module of `crates/hub/src`").unwrap();
    let layers: Vec<&str> = table
        .lines()
        .map_while(|row| row.split('|').nth(1))
        .collect();
    let layer = |module: &str| {
        let found = layers
            .iter()
            .position(|layer| layer.contains(&format!("`{module}`")));
        assert!(found.is_some(), "docs/architecture.md lacks {module}");
        found
    };
    for (module, imported) in &modules::imports(&root().join("crates/hub/src"))[&Vec::new()] {
        for other in imported {
            assert!(layer(other) <= layer(module), "{module} imports {other}");
        }
    }
}

/// Only the writer sends writes, and only the clock module knows the time: nobody else names their tools.
fn one_writer_and_one_clock() {
    let rules = [
        ("PostParams", "crates/cluster/src/writer.rs"),
        ("PatchParams", "crates/cluster/src/writer.rs"),
        ("DeleteParams", "crates/cluster/src/writer.rs"),
        ("SystemTime::now", "crates/cluster/src/clock.rs"),
        ("Instant::now", "crates/cluster/src/clock.rs"),
        ("Timestamp::now", "crates/cluster/src/clock.rs"),
        ("tokio::spawn", "crates/cluster/src/clock.rs"),
    ];
    let mut files = Vec::new();
    sources(&root().join("crates"), &mut files);
    assert!(files.len() > 20);
    for file in files {
        let name = file.strip_prefix(root()).unwrap().display().to_string();
        // Tests may drive an API server as a user would.
        if name.contains("/tests/") || name.ends_with("_test.rs") {
            continue;
        }
        let text = std::fs::read_to_string(&file).unwrap();
        for (word, only) in rules {
            assert!(
                name == only || !text.contains(word),
                "{name} uses {word}; only {only} may"
            );
        }
    }
}

/// For each `select!` outside of test code: whether it is `biased`.
fn selects(text: &str) -> Vec<bool> {
    let tokens = modules::tokens(text);
    let calls = tokens
        .windows(5)
        .filter(|call| call[..2] == ["select", "!"] && call[2] != "=");
    calls.map(|call| call[3..] == ["biased", ";"]).collect()
}

/// Without `biased`, tokio picks a branch at random, and a simulation can't replay a seed.
fn every_select_is_biased() {
    let mut checked = 0;
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let source = entry.unwrap().path().join("src");
        let mut files = Vec::new();
        sources(&source, &mut files);
        files.retain(|file| !modules::is_test(file.strip_prefix(&source).unwrap()));
        for file in files {
            let found = selects(&std::fs::read_to_string(&file).unwrap());
            assert!(
                !found.contains(&false),
                "{} has a select! that doesn't start with `biased;`",
                file.display()
            );
            checked += found.len();
        }
    }
    assert!(checked > 10, "only {checked} uses of select! were found");
}

fn a_select_without_bias_is_found() {
    let cases: [(&str, &[bool]); 5] = [
        ("tokio::select! { biased; () = a => {} }", &[true]),
        ("tokio::select! { () = a => {} }", &[false]),
        ("select!(// biased;\n () = a => {})", &[false]),
        ("if select != other { 1 }", &[]),
        ("#[cfg(test)] fn f() { select! { () = a => {} } }", &[]),
    ];
    for (text, expected) in cases {
        assert_eq!(selects(text), expected, "{text}");
    }
}

/// Messages say "1 cluster" and "3 clusters"; `windlass_api::text` has the functions for that.
fn no_message_has_a_plural_in_brackets() {
    // KubeFleet's message, and kubectl's heading.
    let quoted = ["found all cluster needed as specified", "\"Port(s)\""];
    let mut found = Vec::new();
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let source = entry.unwrap().path().join("src");
        let mut files = Vec::new();
        sources(&source, &mut files);
        files.retain(|file| !modules::is_test(file.strip_prefix(&source).unwrap()));
        for file in files {
            let text = std::fs::read_to_string(&file).unwrap();
            let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
            let lines = product.lines().filter(|line| {
                ["(s)", "(es)", "(ies)"]
                    .iter()
                    .any(|end| line.contains(end))
                    && !quoted.iter().any(|text| line.contains(text))
            });
            found.extend(lines.map(|line| format!("{}: {}", file.display(), line.trim())));
        }
    }
    assert!(found.is_empty(), "{found:#?}");
}

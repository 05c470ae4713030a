//! The invariants of docs/development/architecture.md that a compiler doesn't check.

mod copies;
mod modules;
mod registry;
mod releases;
mod tuples;
mod type_names;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use windlass_tests::{Group, scenarios};

/// Crates that contain only decision logic, without I/O.
const PURE: [&str; 10] = [
    "windlass-api",
    "windlass-status",
    "windlass-migrate",
    "windlass-aggregator",
    "windlass-scheduler",
    "windlass-rollout",
    "windlass-gates",
    "windlass-objects",
    "windlass-plan",
    "windlass-views",
];

/// Crates that a pure crate must not depend on, even indirectly.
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
        pure_crates_depend_on_no_client_runtime_or_clock,
        modules_have_no_import_cycles,
        no_command_imports_another,
        import_check_detects_imports_between_commands,
        engine_types_have_their_methods_in_one_file,
        inherent_impls_are_found_and_trait_impls_are_not,
        hub_and_engine_layers_match_the_docs,
        only_designated_modules_send_writes_or_read_time,
        hack_test_runs_every_test_program,
        unit_tests_are_in_a_module_named_tests,
        every_tokio_select_is_biased,
        select_check_detects_a_missing_biased_keyword,
        no_message_has_a_plural_suffix_in_parentheses,
        copies::no_shared_helper_has_a_copy,
        copies::copies_are_found_only_in_product_code,
        modules::cycles_through_reexports_and_submodules_are_found,
        registry::only_the_registry_spells_keys_conditions_and_reasons,
        registry::spelled_names_are_found_and_other_strings_are_not,
        releases::only_migrate_mentions_an_earlier_release,
        releases::mentions_of_releases_are_found_and_other_words_are_not,
        tuples::no_function_has_a_tuple_as_a_parameter,
        tuples::tuple_parameters_are_found_and_other_tuples_are_not,
        type_names::no_three_private_types_share_a_name,
        type_names::only_private_types_of_the_product_count,
    };
    vec![list.build()]
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .unwrap()
        .to_owned()
}

fn pure_crates_depend_on_no_client_runtime_or_clock() {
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

/// The Rust files in a crate's `src` folder, without test files.
fn product_sources(source: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    sources(source, &mut files);
    files.retain(|file| !modules::is_test(file.strip_prefix(source).unwrap()));
    files
}

/// Each test program takes time to link, and `hack/test` selects the programs by name.
fn hack_test_runs_every_test_program() {
    let args = ["metadata", "--offline", "--no-deps", "--format-version=1"];
    let text = windlass_tests::programs::run(env!("CARGO"), &args, "").unwrap();
    let metadata: serde_json::Value = serde_json::from_str(&text).unwrap();
    let packages = metadata["packages"].as_array().unwrap().iter();
    let names: BTreeSet<&str> = packages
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

fn unit_tests_are_in_a_module_named_tests() {
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        for file in product_sources(&entry.unwrap().path().join("src")) {
            let text = std::fs::read_to_string(&file).unwrap();
            let product = text.split("mod tests {").next().unwrap();
            assert!(!product.contains("#[test]"), "{}", file.display());
        }
    }
}

fn modules_have_no_import_cycles() {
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

fn import_check_detects_imports_between_commands() {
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

/// The types that have an inherent `impl` block in a text.
fn inherent_impls(text: &str) -> BTreeSet<String> {
    let headers = text.lines().filter(|line| line.starts_with("impl"));
    let names = headers.filter_map(|line| {
        let mut depth = 0;
        let mut words = modules::tokens(line);
        words.retain(|word| {
            depth += i32::from(word == "<") - i32::from(word == ">");
            depth == 0 && word != ">"
        });
        (!words.iter().any(|word| word == "for")).then(|| words.get(1).cloned())?
    });
    names.collect()
}

/// A call of a method that another file adds needs no import, so the test for cycles would miss it.
fn engine_types_have_their_methods_in_one_file() {
    let source = root().join("crates/member/src");
    let files = product_sources(&source);
    let mut checked = 0;
    for file in files {
        let text = std::fs::read_to_string(&file).unwrap();
        let words = modules::tokens(&text);
        for name in inherent_impls(&text) {
            let defines =
                |pair: &[String]| ["struct", "enum"].contains(&&*pair[0]) && pair[1] == name;
            assert!(
                words.windows(2).any(defines),
                "{} adds methods to {name}, which it doesn't define",
                file.display()
            );
            checked += 1;
        }
    }
    assert!(checked > 20, "only {checked} types were found");
}

fn inherent_impls_are_found_and_trait_impls_are_not() {
    let text = "impl Member {\nimpl<'a, T: Into<u8>> Pass<'a, T> {\nimpl<T> From<T> for Item {\nimpl Drop for Lock {";
    assert_eq!(Vec::from_iter(inherent_impls(text)), ["Member", "Pass"]);
}

fn hub_and_engine_layers_match_the_docs() {
    for source in ["crates/hub/src", "crates/member/src"] {
        let page = std::fs::read_to_string(root().join(source).join("lib.rs")).unwrap();
        let rows = page.lines().filter_map(|line| line.strip_prefix("//! |"));
        let mut layers = Vec::from_iter(rows.filter_map(|row| row.split('|').next()));
        // The engine's top-level module is the layer above all its folders.
        layers.push("`member`");
        let layer = |module: &str| {
            let found = layers
                .iter()
                .position(|layer| layer.contains(&format!("`{module}`")));
            assert!(found.is_some(), "{source}/lib.rs lacks {module}");
            found
        };
        for (module, imported) in &modules::imports(&root().join(source))[&Vec::new()] {
            for other in imported {
                assert!(layer(other) <= layer(module), "{module} imports {other}");
            }
        }
    }
}

/// Only the writer module may use the functions that send writes, and only the clock module those that read the time.
fn only_designated_modules_send_writes_or_read_time() {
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
        if name.contains("/tests/") || name.ends_with("/tests.rs") {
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
fn every_tokio_select_is_biased() {
    let mut checked = 0;
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let source = entry.unwrap().path().join("src");
        for file in product_sources(&source) {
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

fn select_check_detects_a_missing_biased_keyword() {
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
fn no_message_has_a_plural_suffix_in_parentheses() {
    // Exempt KubeFleet's message, kubectl's heading, and stored messages that `migrate` reads.
    let quoted = [
        "found all cluster needed as specified",
        "\"Port(s)\"",
        "(\"object(s)",
    ];
    let mut found = Vec::new();
    for entry in std::fs::read_dir(root().join("crates")).unwrap() {
        let source = entry.unwrap().path().join("src");
        for file in product_sources(&source) {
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

//! Runs the commands from pages in docs/ unchanged.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;

use windlass_tests::charts::{Chart, Helm, Web};
use windlass_tests::pages::{Example, commands, examples, run, shell, stdout};
use windlass_tests::programs::{Background, built};
use windlass_tests::{Group, binary, eventually, fleets, root, scenarios};

/// These guides need what the demo lacks: apps that were there first, or an image. The suite `drift` follows the
/// first, and `runtimes` covers the task of the second. The third only points to another page.
const NOT_IN_THE_DEMO: [&str; 3] = ["take-over-an-app.md", "runtimes.md", "report-back.md"];
const DEPLOYMENT: &str =
    "{apiVersion: apps/v1, kind: Deployment, metadata: {name: '{{ .Release.Name }}'}, spec: {
    replicas: {{ .Values.replicaCount }}, selector: {matchLabels: {app: a}},
    template: {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: a}]}}}}";

const PLACEMENT: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: app}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: app}
spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: app}]}
";

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! {
            commands_on_the_clusters_page_work,
            scheduling_examples_print_the_documented_output,
        }
        .build(),
        scenarios! { Demo::start;
            readme_shows_the_blocked_rollout_of_the_demo,
            tutorial_prints_the_documented_output,
            guides_print_the_documented_output,
            example_of_a_complete_class_is_valid,
        }
        .build(),
    ]
}

fn commands_on_the_clusters_page_work() {
    let mut fleet = fleets::with_crds("pages", 3);
    fleet.start_hub();
    let mut said = Vec::new();
    let pages = ["operations/clusters.md", "reference/member-clusters.md"];
    for command in pages.into_iter().flat_map(commands) {
        if command.ends_with("--force") {
            // The following commands are in the page's section on unreachable clusters.
            fleet.apply("hub", PLACEMENT);
            eventually("it has something that it can leave behind", || {
                fleet.get("member-3", "ns app", "{.metadata.ownerReferences[*].name}") == "app-work"
            });
            fleet.control("stop", "member-3");
        }
        if command.starts_with("kubectl --kubeconfig member-3.kubeconfig delete appliedworks") {
            fleet.control("start", "member-3");
        }
        let text = run(&fleet, &command);
        said.push((command, text));
    }
    let told = |part: &str, words: &str| {
        let mut lines = said.iter().filter(|(command, _)| command.contains(part));
        let found = lines.any(|(_, text)| text.contains(words));
        assert!(found, "{part}: {words}: {said:#?}");
    };
    told("windlass cordon", "member-2 is cordoned");
    told("get membercluster", "member-3   True");
    told("leave member-2", "keeps running, without an owner");
    told(
        "--force",
        "AppliedWork app-work of placement app with Namespace app",
    );
    told("get events", "MemberClusterLeftBehind");
    told("appliedworks --all", "\"app-work\" deleted");
    assert_eq!(fleet.get("member-3", "ns app", "{.status.phase}"), "Active");
}

fn scheduling_examples_print_the_documented_output() {
    let mut fleet = fleets::with_crds("scheduling", 4);
    fleet.start_hub();
    for member in 1..=4 {
        fleet.join(&format!("member-{member}"));
    }
    let healthy = "kubectl wait --for=condition=Healthy membercluster --all --timeout=60s";
    drop(run(&fleet, healthy));
    let compared = play(examples("reference/scheduling.md"), |script| {
        shell(&fleet, &format!("cd \"$REPO\"\n{script}"))
    });
    assert_eq!(compared, 9, "outputs that were compared");
}

/// The demo, after its last step.
struct Demo {
    _process: Background,
    folder: PathBuf,
    /// Has kubectl, Helm and windlass.
    path: String,
}

impl Demo {
    fn start() -> Self {
        let folder =
            Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("demo-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let programs = [built("kubectl"), Helm::binary(), binary()];
        let mut path =
            Vec::from_iter(programs.map(|program| program.parent().unwrap().display().to_string()));
        path.push(std::env::var("PATH").unwrap());
        let (path, log) = (path.join(":"), folder.join("log"));
        let mut demo = Command::new(binary());
        demo.args(["demo", "--dir"]).arg(&folder).env("PATH", &path);
        let process = Background(demo.stdout(File::create(&log).unwrap()).spawn().unwrap());
        let printed = || std::fs::read_to_string(&log).unwrap();
        eventually("the demo's first rollout is blocked", || {
            printed().contains("Blocked on")
        });
        eventually("the demo has played its steps", || {
            printed().contains("Press Ctrl-C")
        });
        Self {
            _process: process,
            folder,
            path,
        }
    }

    /// A shell that is set up as in the tutorial. It keeps the examples' files in the demo's folder.
    fn shell(&self, script: &str) -> Command {
        let script = script.replace(" /tmp/", &format!(" {}/", self.folder.display()));
        let mut shell = Command::new("bash");
        shell.args(["-c", &script]).current_dir(root());
        shell.env("PATH", &self.path);
        // Like /tmp, the folder is in no repository.
        shell.env("GIT_CEILING_DIRECTORIES", env!("CARGO_TARGET_TMPDIR"));
        shell.env("KUBECONFIG", self.folder.join("hub.kubeconfig"));
        shell
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.folder));
    }
}

fn readme_shows_the_blocked_rollout_of_the_demo(demo: &Demo) {
    let readme = std::fs::read_to_string(root().join("README.md")).unwrap();
    let printed = stdout(demo.shell("windlass status web"));
    let cause = printed[printed.find("Blocked on").unwrap()..]
        .lines()
        .next();
    let cause = cause.unwrap().trim_end();
    let readme = Vec::from_iter(readme.split_whitespace()).join(" ");
    assert!(readme.contains(cause), "the README lacks: {cause}");
}

fn tutorial_prints_the_documented_output(demo: &Demo) {
    let compared = play(examples("start/tutorial.md"), |script| demo.shell(script));
    assert_eq!(compared, 6, "outputs that were compared");
}

/// All guides share the demo, as they do for a reader who tries one after the other.
fn guides_print_the_documented_output(demo: &Demo) {
    let (helm, web) = (Helm::new("guides"), Web::start());
    std::fs::create_dir_all(helm.path("charts")).unwrap();
    helm.pack(
        "charts",
        &Chart::new("podinfo", "6.9.0").file("templates/app.yaml", DEPLOYMENT),
    );
    helm.index("charts");
    web.serve("/charts", &helm.path("charts"));

    let guides = std::fs::read_dir(root().join("docs/guides")).unwrap();
    let guides =
        BTreeSet::from_iter(guides.map(|file| file.unwrap().file_name().into_string().unwrap()));
    for guide in guides
        .iter()
        .filter(|guide| !NOT_IN_THE_DEMO.contains(&guide.as_str()))
    {
        let compared = play(examples(&format!("guides/{guide}")), |script| {
            let script = script
                .replace(
                    "https://stefanprodan.github.io/podinfo",
                    &format!("{}/charts", web.url()),
                )
                .replace("https://chat.example.com", &web.url());
            demo.shell(&script)
        });
        assert!(compared > 0, "{guide} shows no output");
    }
    let chat = web.requests("/hooks/TOKEN");
    assert!(!chat.is_empty(), "the guide's notification has not arrived");
}

fn example_of_a_complete_class_is_valid(demo: &Demo) {
    // With a rolling update, the hub validates the class, but never asks the server that it names.
    let apply = "kubectl apply -f docs/examples/class.yaml && kubectl annotate crp web windlass.dev/class=production";
    drop(stdout(demo.shell(apply)));
    let reason =
        r#"kubectl get crp web -o jsonpath='{.status.conditions[?(@.type=="ClassReady")].reason}'"#;
    eventually("the class is valid", || {
        stdout(demo.shell(reason)) == "ClassValid"
    });
}

/// Runs examples, and waits for each output that they show. Returns their number.
fn play(examples: Vec<Example>, shell: impl Fn(&str) -> Command) -> usize {
    let mut compared = 0;
    for example in examples {
        let printed = stdout(shell(&format!("set -e\n{}", example.script)));
        if example.output.is_empty() {
            continue;
        }
        let last = example.script.lines().last().unwrap();
        eventually(
            &format!("{last} prints\n{}\nAt first:\n{printed}", example.output),
            || example.is_shown_in(&stdout(shell(last))),
        );
        compared += 1;
    }
    compared
}

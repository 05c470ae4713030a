//! The command line as kubectl users and scripts use it.

mod tenant;
mod traces;
mod waiting;

use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};
use windlass_tests::pages::{run, shell};
use windlass_tests::programs::{Background, documents};
use windlass_tests::{Fleet, Group, eventually, scenarios};

const WEB: &str = "clusterresourceplacement.placement.kubernetes-fleet.io/web\n";

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            commands_select_clusters_by_kubeconfig_context,
            waiting::wait_succeeds_only_for_the_latest_applied_version after [
                commands_select_clusters_by_kubeconfig_context,
            ],
            traces::rollout_is_exported_as_an_otlp_trace after [wait_succeeds_only_for_the_latest_applied_version],
            waiting::an_external_placement_waits_for_its_run after [wait_succeeds_only_for_the_latest_applied_version],
            output_formats_match_those_of_kubectl after [an_external_placement_waits_for_its_run],
            list_commands_support_watch after [an_external_placement_waits_for_its_run],
            shell_completion_suggests_commands_and_object_names after [an_external_placement_waits_for_its_run],
            output_is_coloured_only_on_a_terminal after [an_external_placement_waits_for_its_run],
            waiting::canary_timeout_marks_the_placement_as_stalled after [an_external_placement_waits_for_its_run],
            tenant::commands_work_with_rights_in_one_namespace after [commands_select_clusters_by_kubeconfig_context],
            environment_variables_cannot_set_destructive_flags after [
                wait_succeeds_only_for_the_latest_applied_version,
            ],
        }.build(),
    ]
}

fn set_up() -> Fleet {
    let fleet = Fleet::real("cli", 2);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.kubectl("hub", "wait --for=condition=Established crd --all");
    fleet
}

/// Checks the exit code and a part of the output.
#[track_caller]
fn expect(fleet: &Fleet, command: &str, code: i32, part: &str) {
    let out = shell(fleet, command).output().unwrap();
    let text = String::from_utf8([out.stdout, out.stderr].concat()).unwrap();
    assert!(
        out.status.code() == Some(code) && text.contains(part),
        "{command}: {}: {text}",
        out.status
    );
}

/// Writes `all.kubeconfig`. Its users run a credential plugin, and its current context is not the hub.
fn merge_kubeconfigs(fleet: &Fleet) {
    let path = fleet.kubeconfig("all");
    let version = "client.authentication.k8s.io/v1";
    let credential =
        json!({"apiVersion": version, "kind": "ExecCredential", "status": {"token": "%s"}});
    let plugin = path.with_file_name("login");
    std::fs::write(
        &plugin,
        format!("#!/bin/sh\nprintf '{credential}' \"$1\"\n"),
    )
    .unwrap();
    std::fs::set_permissions(&plugin, PermissionsExt::from_mode(0o755)).unwrap();
    let (mut clusters, mut users, mut contexts) = (Vec::new(), Vec::new(), Vec::new());
    for name in ["hub", "member-1", "member-2"] {
        let own = &documents(&std::fs::read_to_string(fleet.kubeconfig(name)).unwrap())[0];
        let exec = json!({"apiVersion": version, "command": "./login", "args": [own["users"][0]["user"]["token"]],
            "interactiveMode": "Never"});
        clusters.push(json!({"name": name, "cluster": own["clusters"][0]["cluster"]}));
        users.push(json!({"name": name, "user": {"exec": exec}}));
        contexts.push(json!({"name": name, "context": {"cluster": name, "user": name}}));
    }
    let all = json!({"clusters": clusters, "users": users, "contexts": contexts, "current-context": "member-2"});
    std::fs::write(path, all.to_string()).unwrap();
}

fn commands_select_clusters_by_kubeconfig_context(fleet: &Fleet) {
    merge_kubeconfigs(fleet);
    for (command, code, part) in [
        ("join member-1 --hub-context hub", 2, "--member-context"),
        (
            "join member-1 --hub-context hub --member-context typo",
            1,
            "context typo of",
        ),
        (
            "join member-1 --hub-context hub --member-context member-1",
            0,
            "has joined the fleet",
        ),
        (
            "join member-2 --context hub --member-context member-2",
            0,
            "has joined the fleet",
        ),
        ("status", 1, "has no kind MemberCluster"),
        ("status --context member-1", 1, "-f - --context member-1"),
        ("--context hub", 2, "Deploy apps:"),
        ("wait rp/web --context hub", 2, "add -n NAMESPACE"),
        ("--context hub status", 0, "there are no placements"),
        ("run list --context hub", 0, "there are no update runs"),
        ("hub --context typo", 1, "context typo of"),
    ] {
        // The path of the plugin is relative to the kubeconfig, not to the working directory.
        expect(
            fleet,
            &format!("KUBECONFIG=$PWD/all.kubeconfig; cd /; windlass {command}"),
            code,
            part,
        );
    }
    let plugin = "ln -s $(command -v windlass) kubectl-windlass; PATH=$PWD:$PATH kubectl windlass join --help";
    expect(fleet, plugin, 0, "Usage: kubectl windlass join");
    let no_hub = "PATH=$PWD:$PATH kubectl windlass --kubeconfig hub.kubeconfig";
    expect(fleet, no_hub, 2, "Usage: kubectl windlass <COMMAND>");
}

fn output_formats_match_those_of_kubectl(fleet: &Fleet) {
    let a_run = "clusterstagedupdaterun.placement.kubernetes-fleet.io/web-1\n";
    for (command, names, detail) in [
        ("status -A", WEB, "PickAll"),
        ("status web", WEB, "ConfigMap"),
        (
            "status configmaps/settings -n web",
            "configmap/settings\n",
            "Current",
        ),
        ("run list", a_run, "careful"),
        ("run show web-1", a_run, "Succeeded"),
        ("orphans", "", "no "),
    ] {
        let print = |format: &str| run(fleet, &format!("windlass {command} -o {format}"));
        assert_eq!(print("name"), names);
        assert!(print("wide").contains(detail), "{command}");
        assert_eq!(
            documents(&print("yaml")),
            [serde_json::from_str::<Value>(&print("json")).unwrap()]
        );
    }
    expect(
        fleet,
        "kubectl get $(windlass plan web -o name) -o name",
        0,
        WEB,
    );
    expect(
        fleet,
        "windlass status $(windlass status -o name) --watch -o yaml",
        0,
        "---\nplacement: web",
    );
    expect(fleet, "windlass run show web-1 --watch -o name", 0, a_run);
}

fn list_commands_support_watch(fleet: &Fleet) {
    let watch = |command: &str| {
        Background(
            shell(fleet, &format!("exec windlass {command} >>watched"))
                .spawn()
                .unwrap(),
        )
    };
    let shows = |part: &str| {
        eventually(part, || {
            run(fleet, "touch watched; tr -s ' ' <watched").contains(part)
        });
    };
    let _all = [
        "status -w",
        "run list -w",
        "status configmaps/settings -n web -w -o name",
    ]
    .map(watch);
    shows("2/2 Ready");
    shows("configmap/settings");
    shows("web-1 web");
    expect(
        fleet,
        "sed s/web-1/web-2/ $REPO/docs/examples/run.yaml | kubectl create -f -",
        0,
        "created",
    );
    shows("web-2 web");
    fleet.kubectl("hub", "delete csur web-2");
    shows("web-2 deleted");
}

fn shell_completion_suggests_commands_and_object_names(fleet: &Fleet) {
    for (words, expected) in [
        ("--context a:b wa", "wait"),
        ("status --kubeconfig=all.kubeconfig --context=h", "hub"),
        ("status w", "web"),
        ("wait -n web crp/w", "crp/web"),
        ("wait rp/", ""),
        ("leave m", "member-1 member-2"),
        ("run approve w", "web web-1"),
        ("pause cluster/m", "cluster/member-1 cluster/member-2"),
        ("drain cluster/m", "cluster/member-1 cluster/member-2"),
        ("status clusters", "clusters"),
        ("status -n web w", ""),
        (
            "join a --kubeconfig all.kubeconfig --member-context h",
            "hub",
        ),
        ("wait --kubeconfig all.kubeconfig --context hub w", "web"),
        ("wait --kubeconfig all.kubeconfig w", ""),
    ] {
        let tab = format!(
            "source <(windlass completion bash); COMP_LINE='windlass {words}'; COMP_POINT=${{#COMP_LINE}}
             _windlass windlass ${{COMP_LINE##*[ =:]}}; echo ${{COMPREPLY[@]}}"
        );
        assert_eq!(run(fleet, &tab).trim(), expected, "{words}");
    }
    expect(fleet, "windlass completion zsh", 0, "compdef");
    expect(fleet, "windlass completion fish", 0, "--command windlass");
    let plugin = "ln -s $(command -v windlass) kubectl_complete-windlass; PATH=$PWD:$PATH kubectl __complete windlass wait w";
    expect(fleet, plugin, 0, "web\n:4");
}

fn output_is_coloured_only_on_a_terminal(fleet: &Fleet) {
    // The placement waits for a run, so its clusters differ from the hub.
    waiting::greet(fleet, "colour");
    for (command, has_colour) in [
        ("windlass diff web", false),
        ("NO_COLOR= script -qc 'windlass diff web' /dev/null", true),
        ("NO_COLOR=1 script -qc 'windlass diff web' /dev/null", false),
    ] {
        let text = run(fleet, &format!("TERM=xterm {command}; true"));
        assert_eq!(
            (text.contains("colour"), text.contains('\x1b')),
            (true, has_colour),
            "{command}"
        );
    }
}

fn environment_variables_cannot_set_destructive_flags(fleet: &Fleet) {
    expect(
        fleet,
        "WINDLASS_PURGE=true windlass leave member-1",
        0,
        "WINDLASS_PURGE is ignored; use --purge",
    );
    assert_eq!(
        fleet.get("member-1", "deploy app -n web", "{.metadata.name}"),
        "app"
    );
    let help = run(
        fleet,
        "for command in join leave migrate drain recover 'orphans delete'; do windlass $command -h; done",
    );
    for flag in ["PURGE", "FORCE", "TAKE_OVER", "REPLACE", "YES", "ACCEPT"] {
        assert!(!help.contains(&format!("WINDLASS_{flag}")), "{flag}");
    }
}

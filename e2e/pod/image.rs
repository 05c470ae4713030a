//! The image, run with podman, and the archive of the kubectl plugin.

use std::path::Path;

use serde_json::Value;
use windlass_tests::nodes::{ARCH, image};
use windlass_tests::programs::{documents, run};
use windlass_tests::{Group, scenarios};

pub(super) fn tests() -> Group {
    scenarios! {
        podman_runs_the_image,
        krew_manifest_installs_a_working_plugin,
    }
    .build()
}

fn podman_runs_the_image() {
    let store = std::env::temp_dir().join(format!("windlass-podman-{}", std::process::id()));
    let podman = |args: &str| {
        let all = format!(
            "--runtime runc --storage-driver vfs --root {0}/root --runroot {0}/run {args}",
            store.display()
        );
        run("podman", &all.split(' ').collect::<Vec<_>>(), "").unwrap()
    };
    let (archive, version) = (image(), env!("CARGO_PKG_VERSION"));
    let name = format!("windlass:{version}");
    podman(&format!("load --input {}", archive.display()));
    let start = "run --rm --pull never --read-only --network host --ulimit nofile=1024:1024 --ulimit nproc=1024:1024";
    assert!(podman(&format!("{start} {name} demo --once")).contains("(ImagePullBackOff)"));
    assert!(
        podman(&format!("{start} --entrypoint helm {name} version --short")).starts_with("v4.")
    );

    let config =
        &serde_json::from_str::<Value>(&podman(&format!("inspect {name}"))).unwrap()[0]["Config"];
    assert_eq!(config["User"], "65532:65532");
    assert_eq!(
        config["Labels"]["org.opencontainers.image.version"],
        version
    );
    let mounted = podman(&format!("image mount {name}"));
    let read = |file: &str| std::fs::read_to_string(format!("{}{file}", mounted.trim())).unwrap();
    assert!(
        read("/etc/ssl/certs/ca-certificates.crt")
            .matches("BEGIN CERTIFICATE")
            .count()
            > 100
    );
    let sbom: Value = serde_json::from_str(&read(
        config["Labels"]["dev.windlass.sbom"].as_str().unwrap(),
    ))
    .unwrap();
    for expected in [
        "windlass",
        "rustls",
        "helm.sh/helm/v4",
        "stdlib",
        "ca-certificates",
    ] {
        assert!(
            sbom["components"]
                .as_array()
                .unwrap()
                .iter()
                .any(|part| part["name"] == expected),
            "{expected}"
        );
    }
    let size = |file: &Path| file.metadata().unwrap().len();
    let root = Path::new(mounted.trim());
    // An image with the tests' binary has this machine's libraries. The nightly run checks the size of the real one.
    if !root.join("lib").exists() {
        assert!(size(&archive) - size(&root.join("usr/local/bin/helm")) < 60 << 20);
        // The real one also ignores the settings for tests.
        podman(&format!(
            "{start} --env WINDLASS_FAILPOINT=before:1 {name} demo --once"
        ));
    }
    std::fs::remove_dir_all(store).unwrap();
}

/// Installs the files from `hack/krew` in the way that krew does.
fn krew_manifest_installs_a_working_plugin() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("krew");
    let manifest =
        std::fs::read_to_string(folder.join("windlass.yaml")).expect("run hack/krew first");
    let spec = &documents(&manifest)[0]["spec"];
    let is_ours = |platform: &&Value| platform["selector"]["matchLabels"]["arch"] == ARCH;
    let platform = spec["platforms"]
        .as_array()
        .unwrap()
        .iter()
        .find(is_ours)
        .unwrap();
    let field = |name: &str| platform[name].as_str().unwrap();
    let archive = folder.join(field("uri").rsplit('/').next().unwrap());
    let install = format!(
        "set -e; cd $(mktemp -d); trap 'rm -r $PWD' EXIT
         echo '{} {archive}' | sha256sum --check --quiet
         tar -xf {archive}; test -f LICENSE; ./{} --version",
        field("sha256"),
        field("bin"),
        archive = archive.display()
    );
    let version = run("bash", &["-c", &install], "").unwrap();
    let (number, _) = version.split_once(" (commit ").unwrap();
    assert_eq!(spec["version"], number.replace("windlass ", "v"));
}

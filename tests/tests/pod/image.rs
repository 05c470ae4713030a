//! The image, run with podman.

use std::path::Path;

use serde_json::Value;
use windlass_tests::programs::run;

#[test]
fn podman_runs_the_image() {
    let store = std::env::temp_dir().join(format!("windlass-podman-{}", std::process::id()));
    let podman = |args: &str| {
        let all = format!(
            "--runtime runc --storage-driver vfs --root {0}/root --runroot {0}/run {args}",
            store.display()
        );
        run("podman", &all.split(' ').collect::<Vec<_>>(), "").unwrap()
    };
    let (archive, version) = (super::node::image(), env!("CARGO_PKG_VERSION"));
    let name = format!("windlass:{version}");
    podman(&format!("load --input {}", archive.display()));
    let start = "run --rm --pull never --read-only --network host --ulimit nofile=1024:1024 --ulimit nproc=1024:1024";
    assert!(podman(&format!("{start} {name} demo --once")).contains("Available"));
    assert!(
        podman(&format!("{start} --entrypoint helm {name} version --short")).starts_with("v3.")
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
        "helm.sh/helm/v3",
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
    assert!(
        size(&archive) - size(&Path::new(mounted.trim()).join("usr/local/bin/helm")) < 60 << 20
    );
    std::fs::remove_dir_all(store).unwrap();
}

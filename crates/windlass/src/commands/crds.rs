//! `windlass crds`: prints the CustomResourceDefinitions.

use std::path::PathBuf;

use windlass_frontend::{Failure, stdio};

use crate::crds::files;

#[derive(clap::Args)]
pub(crate) struct CrdsArgs {
    /// Write one file per CRD to this directory instead of printing them.
    #[arg(long, env = "WINDLASS_DIR")]
    dir: Option<PathBuf>,
}

pub(crate) fn run(args: &CrdsArgs) -> Result<(), Failure> {
    let files = files()?;
    if let Some(dir) = &args.dir {
        std::fs::create_dir_all(dir)?;
        for (name, text) in files {
            std::fs::write(dir.join(name), text)?;
        }
        return Ok(());
    }
    let documents: String = files
        .iter()
        .map(|(_, text)| format!("---\n{text}"))
        .collect();
    stdio::print(&documents)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use serde_json::Value;

    use super::*;

    /// Kustomize can't read files outside its folder, so the operator needs a copy.
    #[test]
    fn operator_crd_matches_the_generated_crd() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let of = |path| std::fs::read_to_string(root.join(path)).unwrap();
        assert!(
            of("deploy/operator/crd.yaml") == of("crds/workloads.windlass.dev_runtimes.yaml"),
            "run: cp crds/workloads.windlass.dev_runtimes.yaml deploy/operator/crd.yaml"
        );
    }

    /// Collects the paths of the fields that have a description.
    fn described(schema: &Value, at: &str, into: &mut BTreeSet<String>) {
        let Some(fields) = schema.as_object() else {
            return;
        };
        if fields.get("description").is_some_and(|text| text != "") {
            into.insert(at.to_owned());
        }
        for (name, inner) in fields
            .get("properties")
            .and_then(Value::as_object)
            .into_iter()
            .flatten()
        {
            described(inner, &format!("{at}.{name}"), into);
        }
        described(&schema["items"], &format!("{at}[]"), into);
    }

    #[test]
    fn russian_repository_crd_describes_the_same_fields() {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crds");
        let [english, russian] = ["", "doc-ru-"].map(|prefix| {
            let name = format!("{prefix}addons.windlass.dev_addonrepositories.yaml");
            let crd = windlass_files::read(&dir.join(name)).unwrap();
            let mut found = BTreeSet::new();
            for version in crd[0]["spec"]["versions"].as_array().unwrap() {
                let name = version["name"].as_str().unwrap();
                described(&version["schema"]["openAPIV3Schema"], name, &mut found);
            }
            // Skip apiVersion and kind, which every kind has.
            found.retain(|at| !at.ends_with(".apiVersion") && !at.ends_with(".kind"));
            found
        });
        assert!(english.len() > 30);
        assert_eq!(english, russian);
    }

    #[test]
    fn crd_files_match_the_rust_types() {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../crds");
        let expected = files().unwrap();
        let list = std::fs::read_to_string(dir.join("kustomization.yaml")).unwrap();
        // The two extra files are kustomization.yaml and the Russian descriptions.
        assert_eq!(std::fs::read_dir(&dir).unwrap().count(), expected.len() + 2);
        for (name, text) in expected {
            assert!(
                list.contains(&format!("- {name}\n")),
                "add {name} to crds/kustomization.yaml"
            );
            let found = std::fs::read_to_string(dir.join(&name)).unwrap_or_default();
            assert!(
                found == text,
                "crds/{name} differs from the types; run: windlass crds --dir crds"
            );
        }
    }
}

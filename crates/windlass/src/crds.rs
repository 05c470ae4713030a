//! The CustomResourceDefinitions as files.

use windlass_frontend::Failure;

/// Every CRD as its file name and its YAML.
pub(crate) fn files() -> Result<Vec<(String, String)>, Failure> {
    let mut files = Vec::new();
    for crd in windlass_api::crd::all_crds()? {
        let name = crd["metadata"]["name"].as_str().unwrap_or_default();
        let (plural, group) = name.split_once('.').unwrap_or((name, ""));
        files.push((
            format!("{group}_{plural}.yaml"),
            windlass_files::yaml::write_typed(&crd)?,
        ));
    }
    Ok(files)
}

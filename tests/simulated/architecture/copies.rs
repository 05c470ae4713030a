//! Finds code that repeats a shared helper.

use super::{product_sources, root};

/// Something that only its helper may do.
struct Concept {
    helper: &'static str,
    /// Pieces of code that reveal a copy. Whitespace doesn't count.
    signs: &'static [&'static str],
    /// The files below `crates` that may have them.
    allowed: &'static [&'static str],
}

const CONCEPTS: [Concept; 8] = [
    Concept {
        helper: "windlass_objects::pointer",
        signs: &[r#""~0""#, r#""~1""#],
        allowed: &["objects/src/pointer.rs"],
    },
    Concept {
        helper: "windlass_scheduler::selector",
        signs: &[
            r#""notin""#,
            r#""NotIn" =>"#,
            r#""NotIn") =>"#,
            r#"== "NotIn""#,
        ],
        allowed: &["scheduler/src/selector/syntax.rs"],
    },
    Concept {
        helper: "none_if_refused_or_missing or none_if_refused",
        signs: &[
            "Err(ApiError::Rejected(_) | ApiError::NotFound(_)) =>",
            "Err(ApiError::NotFound(_) | ApiError::Rejected(_)) =>",
            "Err(ApiError::Rejected(_)) => None",
            "Err(ApiError::Rejected(_)) => Ok(None)",
            "Err(ApiError::Rejected(_)) => Vec::new()",
            "Err(ApiError::Rejected(_)) => Ok(Vec::new())",
        ],
        // The second is about a dry run of a patch, not about a read.
        allowed: &["cluster/src/error.rs", "member/src/sync/overwrite.rs"],
    },
    Concept {
        helper: "is_schema_mismatch",
        signs: &["typed patch object"],
        allowed: &["cluster/src/error.rs", "simulator/src/managed.rs"],
    },
    Concept {
        helper: "ConflictRetry",
        signs: &[
            ", Err(ApiError::Conflict(_)) => {}",
            "{ Err(ApiError::Conflict(_)) => {}",
            "} Err(ApiError::Conflict(_)) => {}",
            "Err(ApiError::Conflict(_)) => continue",
            "=> conflict = error",
        ],
        allowed: &[],
    },
    Concept {
        helper: "DeliveryKind or is_push",
        signs: &[
            "::DELIVERY) ==",
            "::DELIVERY) !=",
            ".get(keys::DELIVERY)",
            ".get(DELIVERY)",
            "AgentKind::of_cluster(",
        ],
        allowed: &["api/src/member.rs"],
    },
    Concept {
        helper: "windlass_api::crd::structural",
        signs: &[r#"Some(default) = schema.get("default")"#],
        allowed: &["api/src/crd/structural.rs"],
    },
    Concept {
        helper: "windlass_status::duration",
        signs: &[r#""ms""#],
        // CEL's durations have a sign and more units, and fail where ours saturate.
        allowed: &["status/src/duration.rs", "health-rules/src/conversions.rs"],
    },
];

/// The concepts that a source implements outside of its comments and tests.
fn concepts_in(source: &str) -> Vec<&'static Concept> {
    let lines = source
        .lines()
        .take_while(|line| !line.ends_with("mod tests {"));
    let lines = lines.filter(|line| !line.trim_start().starts_with("//"));
    let code: String = lines.flat_map(str::split_whitespace).collect();
    let is_found = |sign: &&str| code.contains(&sign.replace(' ', ""));
    CONCEPTS
        .iter()
        .filter(|it| it.signs.iter().any(is_found))
        .collect()
}

pub(super) fn no_shared_helper_has_a_copy() {
    let (crates, mut copies, mut allowed) = (root().join("crates"), Vec::new(), 0);
    for entry in std::fs::read_dir(&crates).unwrap() {
        for file in product_sources(&entry.unwrap().path().join("src")) {
            let name = file.strip_prefix(&crates).unwrap().to_str().unwrap();
            for concept in concepts_in(&std::fs::read_to_string(&file).unwrap()) {
                match concept.allowed.contains(&name) {
                    true => allowed += 1,
                    false => copies.push(format!("{name}: use {}", concept.helper)),
                }
            }
        }
    }
    assert!(copies.is_empty(), "{copies:#?}");
    let listed: usize = CONCEPTS.iter().map(|it| it.allowed.len()).sum();
    assert_eq!(allowed, listed, "an allowed file no longer has such code");
}

pub(super) fn copies_are_found_only_in_product_code() {
    for (source, expected) in [
        ("key.replace('/', \"~1\")", 1),
        (
            "match write() {\n    Err(ApiError::Conflict(_)) => {}\n}",
            1,
        ),
        ("Err(ApiError::Conflict(_)) if retry.again().await => {}", 0),
        ("// typed patch object", 0),
        ("mod tests {\n    let text = \"typed patch object\";", 0),
    ] {
        assert_eq!(concepts_in(source).len(), expected, "{source}");
    }
}

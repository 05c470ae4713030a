//! Generates the manual's tables of keys, conditions and reasons from the registry.

use std::collections::BTreeSet;

use windlass_api::reference::entries;
use windlass_api::registry::{EntryKind, EntryRole, ValueFormat};

use super::page::pages;
use crate::tests::repository::root;

const COMMAND: &str = "WINDLASS_RECORD=1 hack/test registry_tables";
const START: &str = "<!-- registry: ";
const END: &str = "<!-- end of generated table -->";

/// The cell with a key's type. Conditions and reasons have none.
fn type_cell(kind: EntryKind) -> String {
    let with_value = |kind, format| match format {
        ValueFormat::Json => format!(" {kind}: JSON |"),
        ValueFormat::Uid => format!(" {kind}: UID |"),
        _ => format!(" {kind}: {format:?} |").to_lowercase(),
    };
    match kind {
        EntryKind::Annotation(format) => with_value("annotation", format),
        EntryKind::Label(format) => with_value("label", format),
        EntryKind::Property(format) => with_value("property", format),
        EntryKind::Finalizer => " finalizer |".to_owned(),
        EntryKind::Identifier => " identifier |".to_owned(),
        EntryKind::Condition | EntryKind::Reason => String::new(),
    }
}

fn table(name: &str) -> String {
    let rows = Vec::from_iter(entries().filter(|it| it.table == name));
    assert!(!rows.is_empty(), "the registry has no table {name}");
    let (subject, columns) = match rows[0].kind {
        EntryKind::Condition => ("condition", 4),
        EntryKind::Reason => ("reason", 4),
        _ => ("key | type", 5),
    };
    let rule = "|---".repeat(columns);
    let mut text = format!("| on | {subject} | written by | meaning |\n{rule}|\n");
    let mut above = "";
    for row in rows {
        let (name, writer, meaning) = (row.name, row.writer, row.meaning.trim());
        assert!(!meaning.is_empty(), "{name} has no comment");
        let object = match row.object == above {
            true => String::new(),
            false => format!(" {}", row.object),
        };
        let type_ = type_cell(row.kind);
        text += &format!("|{object} | `{name}` |{type_} {writer} | {meaning} |\n");
        above = row.object;
    }
    text
}

fn with_current_tables(page: &str) -> String {
    let mut parts = page.split(START);
    let mut text = parts.next().unwrap().to_owned();
    for part in parts {
        let (name, _) = part.split_once(" -->").unwrap();
        let (_, rest) = part.split_once(END).unwrap();
        text += &format!("{START}{name} -->\n\n{}\n{END}{rest}", table(name));
    }
    text
}

#[test]
fn tables_match_the_registry() {
    for page in pages().iter().filter(|it| it.folder() == "docs/reference") {
        let (path, current) = (&page.path, with_current_tables(&page.text));
        if current != page.text {
            let records = std::env::var_os("WINDLASS_RECORD").is_some();
            assert!(records, "{path} is outdated; run: {COMMAND}");
            std::fs::write(root().join(path), current).unwrap();
        }
    }
}

#[test]
fn each_table_is_on_one_page_and_no_setting_is_among_the_records() {
    let tables = entries().map(|it| (it.table, it.role == EntryRole::Setting));
    for (table, has_settings) in BTreeSet::from_iter(tables) {
        let marker = format!("{START}{table} -->");
        let found = Vec::from_iter(pages().iter().filter(|it| it.text.contains(&marker)));
        assert_eq!(found.len(), 1, "pages with {marker}");
        let is_among_records = found[0].path.ends_with("/records.md");
        assert!(!(has_settings && is_among_records), "{table} has settings");
    }
}

//! Each crate's `public-api.txt` lists its public items, so that none is added or lost unnoticed.
//!
//! The listing comes from the sources. Rustdoc's JSON would need a nightly toolchain, and minutes.

mod items;
mod macros;
mod paths;

use std::collections::BTreeSet;
use std::path::Path;

use windlass_tests::{Group, scenarios};

use self::items::Workspace;

const RECORD: &str = "WINDLASS_RECORD=1 hack/test public_api";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        listings_match_the_sources,
        only_importable_and_visible_items_are_listed,
        moving_items_behind_reexports_keeps_the_listing,
        items_from_macros_are_listed,
    };
    vec![list.build()]
}

/// The name under which programs import the crate in a folder.
fn library_name(folder: &Path) -> String {
    let manifest = std::fs::read_to_string(folder.join("Cargo.toml")).unwrap();
    let section = manifest.split_once("[lib]\nname").map(|(_, rest)| rest);
    let name = section.unwrap_or(&manifest).split('"').nth(1).unwrap();
    name.replace('-', "_")
}

fn listings_match_the_sources() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).with_file_name("crates");
    let entries = std::fs::read_dir(crates).unwrap();
    let folders: BTreeSet<_> = entries.map(|entry| entry.unwrap().path()).collect();
    let mut workspace = Workspace::default();
    for folder in &folders {
        workspace.read(&library_name(folder), &folder.join("src"));
    }
    let listings = paths::listings(&workspace);

    let mut changes = String::new();
    for folder in &folders {
        let file = folder.join("public-api.txt");
        let listing = &listings[&library_name(folder)];
        if std::env::var_os("WINDLASS_RECORD").is_some() {
            let text: String = listing.iter().flat_map(|line| [line, "\n"]).collect();
            std::fs::write(&file, text).unwrap();
        }
        let recorded = std::fs::read_to_string(&file).unwrap_or_default();
        let recorded: BTreeSet<String> = recorded.lines().map(str::to_owned).collect();
        changes.extend(
            recorded
                .difference(listing)
                .flat_map(|line| ["- ", line, "\n"]),
        );
        changes.extend(
            listing
                .difference(&recorded)
                .flat_map(|line| ["+ ", line, "\n"]),
        );
    }
    assert!(
        changes.is_empty(),
        "The public items differ from crates/*/public-api.txt:\n{changes}\
         Keep a released item (-) at its path, through the crate's module compat. Make a new item (+) pub(crate), or \
         #[doc(hidden)] if only our crates use it. If users need the change, run: {RECORD}"
    );
}

/// The listing of the crate `a`. Each file's path starts with the name of its crate, `a` or `b`.
fn listing_of(test: &str, files: &[(&str, &str)]) -> Vec<String> {
    let folder = std::env::temp_dir().join(format!("{test}-{}", std::process::id()));
    for (name, text) in [("b/lib.rs", "")].iter().chain(files) {
        let file = folder.join(name);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
    }
    let mut workspace = Workspace::default();
    for name in ["a", "b"] {
        workspace.read(name, &folder.join(name));
    }
    std::fs::remove_dir_all(folder).unwrap();
    Vec::from_iter(paths::listings(&workspace).remove("a").unwrap())
}

fn only_importable_and_visible_items_are_listed() {
    let source = "
        pub struct S { pub field: u8, private: u8, #[doc(hidden)] pub hidden: u8 }
        impl S { pub const C: u8 = 0; pub fn f() {} pub(crate) fn g() {} #[doc(hidden)] pub fn h() {} }
        #[doc(hidden)] impl S { pub fn i() {} }
        impl Drop for S { fn drop(&mut self) {} }
        pub enum E { V { field: u8 }, #[doc(hidden)] Hidden }
        pub trait T { fn f(); }
        pub use std::time::Duration;
        #[doc(hidden)] pub use self::S as Hidden;
        #[doc(hidden)] pub mod hidden { pub fn f() {} }
        mod private { pub fn f() {} }
        #[cfg(test)] pub mod tests;";
    let expected = [
        "a::Duration re-export",
        "a::E enum",
        "a::E::V variant",
        "a::E::V::field field",
        "a::S struct",
        "a::S::C const",
        "a::S::f method",
        "a::S::field field",
        "a::T trait",
        "a::T::f method",
    ];
    assert_eq!(listing_of("visible", &[("a/lib.rs", source)]), expected);
}

fn moving_items_behind_reexports_keeps_the_listing() {
    let before = [
        ("a/lib.rs", "pub mod old;"),
        (
            "a/old/mod.rs",
            "pub struct S; impl S { pub fn f() {} } pub fn run() {} pub mod far { pub const C: u8 = 0; }",
        ),
    ];
    let after = [
        (
            "a/lib.rs",
            "mod compat; #[doc(hidden)] pub mod new; pub use compat::old;",
        ),
        ("a/new.rs", "mod run; pub use run::run; pub struct Renamed;"),
        ("a/new/run.rs", "pub fn run() {} pub fn unreleased() {}"),
        (
            "a/compat.rs",
            "use crate::new::{self as moved};
             impl moved::Renamed { pub fn f() {} }
             mod all { pub use crate::new::{run, Renamed as S}; use super::*; fn private() {} }
             pub mod old { pub use super::all::*; pub use b::near as far; }",
        ),
        ("b/lib.rs", "pub mod near { pub const C: u8 = 0; }"),
    ];
    let listing = listing_of("before", &before);
    assert_eq!(listing.len(), 6, "{listing:?}");
    assert_eq!(listing_of("after", &after), listing);
}

fn items_from_macros_are_listed() {
    let source = r#"
        words!(E { A = "a", #[doc(hidden)] B = "b" });
        macro_rules! words {
            ($name:ident { $($(#[$meta:meta])* $variant:ident = $text:literal),* }) => {
                pub enum $name { $($(#[$meta])* $variant),* }
            };
        }
        #[derive(CustomResource)]
        #[kube(kind = "K", status = "Status")]
        pub struct Spec;"#;
    let expected = [
        "a::E enum",
        "a::E::A variant",
        "a::K struct",
        "a::K::metadata field",
        "a::K::new method",
        "a::K::spec field",
        "a::K::status field",
        "a::Spec struct",
    ];
    assert_eq!(listing_of("macros", &[("a/lib.rs", source)]), expected);
}

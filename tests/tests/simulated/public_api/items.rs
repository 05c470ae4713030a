//! Reads the items, imports and inherent `impl` blocks of crates from their sources.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};
use syn::{Attribute, Fields, ImplItem, TraitItem, UseTree, Visibility};

use super::macros;

/// An index into [`Workspace::items`].
pub type Id = usize;

#[derive(Default)]
pub struct Workspace {
    pub items: Vec<Item>,
    /// The root module of each crate.
    pub crates: BTreeMap<String, Id>,
    pub impls: Vec<Impl>,
}

/// Anything with a name: also a module, a field, a variant or a method.
#[derive(Default)]
pub struct Item {
    pub name: String,
    pub kind: &'static str,
    /// It is `pub`, and not `#[doc(hidden)]`.
    pub is_public: bool,
    pub parent: Option<Id>,
    pub children: Vec<Id>,
    pub imports: Vec<Import>,
}

/// One leaf of a `use`.
pub struct Import {
    pub path: Vec<String>,
    /// None for a glob.
    pub name: Option<String>,
    pub is_public: bool,
}

pub struct Impl {
    /// An item without a name, whose children are the block's.
    pub block: Id,
    pub type_path: Vec<String>,
}

impl Workspace {
    /// Adds the crate whose `lib.rs` is in the folder `source`.
    pub fn read(&mut self, name: &str, source: &Path) {
        let root = self.items.len();
        self.crates.insert(name.to_owned(), root);
        self.items.push(Item {
            kind: "mod",
            is_public: true,
            ..Item::default()
        });
        let mut reader = CrateReader {
            workspace: self,
            macros: BTreeMap::new(),
            calls: Vec::new(),
        };
        reader.file(root, &source.join("lib.rs"), source);
        reader.expand_calls();
    }

    pub fn root_of(&self, id: Id) -> Id {
        self.items[id]
            .parent
            .map_or(id, |parent| self.root_of(parent))
    }
}

struct CrateReader<'a> {
    workspace: &'a mut Workspace,
    macros: BTreeMap<String, TokenStream>,
    /// They are expanded last, because a later module may define the macro.
    calls: Vec<MacroCall>,
}

struct MacroCall {
    module: Id,
    folder: PathBuf,
    call: syn::Macro,
}

impl CrateReader<'_> {
    fn add(&mut self, parent: Id, name: &dyn ToString, kind: &'static str, is_public: bool) -> Id {
        let items = &mut self.workspace.items;
        let id = items.len();
        items[parent].children.push(id);
        items.push(Item {
            name: name.to_string(),
            kind,
            is_public,
            parent: Some(parent),
            ..Item::default()
        });
        id
    }

    /// `folder` has the files of the module's children.
    fn file(&mut self, module: Id, file: &Path, folder: &Path) {
        let text = std::fs::read_to_string(file);
        let text = text.unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        self.tokens(module, without_bodies(text.parse().unwrap()), folder);
    }

    fn tokens(&mut self, module: Id, tokens: TokenStream, folder: &Path) {
        let parsed = syn::parse2::<syn::File>(tokens);
        let parsed = parsed.unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
        self.workspace.items[module].is_public &= is_visible(&parsed.attrs);
        for item in &parsed.items {
            self.item(module, item, folder);
        }
    }

    fn item(&mut self, module: Id, item: &syn::Item, folder: &Path) {
        let mut add = |name: &syn::Ident, kind, visibility, attributes| {
            self.add(module, name, kind, is_public(visibility, attributes))
        };
        match item {
            syn::Item::Const(item) => _ = add(&item.ident, "const", &item.vis, &item.attrs),
            syn::Item::Static(item) => _ = add(&item.ident, "static", &item.vis, &item.attrs),
            syn::Item::Fn(item) => _ = add(&item.sig.ident, "fn", &item.vis, &item.attrs),
            syn::Item::Type(item) => _ = add(&item.ident, "type", &item.vis, &item.attrs),
            syn::Item::Struct(item) => {
                let id = add(&item.ident, "struct", &item.vis, &item.attrs);
                self.fields(id, &item.fields);
                if let Some(kind) = macros::custom_resource(item) {
                    self.tokens(module, kind, folder);
                }
            }
            syn::Item::Enum(item) => {
                let id = add(&item.ident, "enum", &item.vis, &item.attrs);
                for variant in &item.variants {
                    let id = self.add(id, &variant.ident, "variant", is_visible(&variant.attrs));
                    self.fields(id, &variant.fields);
                }
            }
            syn::Item::Trait(item) => {
                let id = add(&item.ident, "trait", &item.vis, &item.attrs);
                self.trait_items(id, &item.items);
            }
            syn::Item::Mod(item) if !is_test(&item.attrs) => {
                let id = add(&item.ident, "mod", &item.vis, &item.attrs);
                self.module(id, item, &folder.join(item.ident.to_string()));
            }
            syn::Item::Use(item) if !is_test(&item.attrs) => {
                let imports = &mut self.workspace.items[module].imports;
                leaves(&item.tree, &[], is_public(&item.vis, &item.attrs), imports);
            }
            syn::Item::Impl(item) if item.trait_.is_none() && is_visible(&item.attrs) => {
                self.inherent_impl(module, item);
            }
            syn::Item::Macro(item) if !is_test(&item.attrs) => {
                self.macro_item(module, item, folder);
            }
            _ => {}
        }
    }

    fn module(&mut self, id: Id, module: &syn::ItemMod, folder: &Path) {
        let file = folder.with_extension("rs");
        match &module.content {
            Some((_, items)) => items.iter().for_each(|item| self.item(id, item, folder)),
            None if file.exists() => self.file(id, &file, folder),
            None => self.file(id, &folder.join("mod.rs"), folder),
        }
    }

    fn fields(&mut self, parent: Id, fields: &Fields) {
        let of_variant = self.workspace.items[parent].kind == "variant";
        for (position, field) in fields.iter().enumerate() {
            let is_pub = of_variant || matches!(field.vis, Visibility::Public(_));
            let name = field
                .ident
                .as_ref()
                .map_or(position.to_string(), ToString::to_string);
            self.add(parent, &name, "field", is_pub && is_visible(&field.attrs));
        }
    }

    fn trait_items(&mut self, parent: Id, items: &[TraitItem]) {
        for item in items {
            let (name, kind, attributes) = match item {
                TraitItem::Const(item) => (&item.ident, "const", &item.attrs),
                TraitItem::Fn(item) => (&item.sig.ident, "method", &item.attrs),
                TraitItem::Type(item) => (&item.ident, "type", &item.attrs),
                _ => continue,
            };
            self.add(parent, name, kind, is_visible(attributes));
        }
    }

    fn inherent_impl(&mut self, module: Id, block: &syn::ItemImpl) {
        let syn::Type::Path(of) = &*block.self_ty else {
            return;
        };
        let id = self.add(module, &"", "impl", false);
        for item in &block.items {
            let (name, kind, visibility, attributes) = match item {
                ImplItem::Const(item) => (&item.ident, "const", &item.vis, &item.attrs),
                ImplItem::Fn(item) => (&item.sig.ident, "method", &item.vis, &item.attrs),
                _ => continue,
            };
            self.add(id, name, kind, is_public(visibility, attributes));
        }
        let segments = of.path.segments.iter();
        self.workspace.impls.push(Impl {
            block: id,
            type_path: segments.map(|segment| segment.ident.to_string()).collect(),
        });
    }

    fn macro_item(&mut self, module: Id, item: &syn::ItemMacro, folder: &Path) {
        let Some(name) = &item.ident else {
            let (folder, call) = (folder.to_owned(), item.mac.clone());
            return self.calls.push(MacroCall {
                module,
                folder,
                call,
            });
        };
        self.macros
            .insert(name.to_string(), item.mac.tokens.clone());
        if item
            .attrs
            .iter()
            .any(|found| found.path().is_ident("macro_export"))
        {
            let root = self.workspace.root_of(module);
            self.add(root, name, "macro", is_visible(&item.attrs));
        }
    }

    fn expand_calls(&mut self) {
        while let Some(MacroCall {
            module,
            folder,
            call,
        }) = self.calls.pop()
        {
            let name = call.path.segments.last().unwrap().ident.to_string();
            match self.macros.get(&name) {
                Some(rules) => self.tokens(module, macros::expand(rules, &call.tokens), &folder),
                None => assert!(
                    !call
                        .tokens
                        .to_string()
                        .replace("pub (", "")
                        .contains("pub "),
                    "{}: the listing can't see the public items in {name}!; declare them outside of it",
                    folder.display()
                ),
            }
        }
    }
}

/// Empties the bodies of functions, which would take most of the time to parse.
fn without_bodies(tokens: TokenStream) -> TokenStream {
    let mut keyword = None;
    let tokens = tokens.into_iter().map(|token| {
        match &token {
            TokenTree::Ident(word) if keyword.is_none() => {
                keyword = ["fn", "impl", "mod"]
                    .into_iter()
                    .find(|known| word == known);
            }
            TokenTree::Punct(sign) if sign.as_char() == ';' => keyword = None,
            TokenTree::Group(group) if group.delimiter() == Delimiter::Brace => {
                let body = match keyword.take() {
                    Some("fn") => TokenStream::new(),
                    Some(_) => without_bodies(group.stream()),
                    None => return token,
                };
                return Group::new(Delimiter::Brace, body).into();
            }
            _ => {}
        }
        token
    });
    tokens.collect()
}

fn leaves(tree: &UseTree, prefix: &[String], is_public: bool, imports: &mut Vec<Import>) {
    let with = |last: &syn::Ident| {
        let last = (last != "self" || prefix.is_empty()).then(|| last.to_string());
        Vec::from_iter(prefix.iter().cloned().chain(last))
    };
    let (path, name) = match tree {
        UseTree::Path(tree) => return leaves(&tree.tree, &with(&tree.ident), is_public, imports),
        UseTree::Group(group) => {
            return group
                .items
                .iter()
                .for_each(|tree| leaves(tree, prefix, is_public, imports));
        }
        UseTree::Name(leaf) => (with(&leaf.ident), with(&leaf.ident).pop()),
        UseTree::Rename(leaf) => (with(&leaf.ident), Some(leaf.rename.to_string())),
        UseTree::Glob(_) => (prefix.to_vec(), None),
    };
    imports.push(Import {
        path,
        name,
        is_public,
    });
}

/// Whether `#[name(argument)]` is among the attributes.
fn has(attributes: &[Attribute], name: &str, argument: &str) -> bool {
    attributes.iter().any(|attribute| {
        matches!(&attribute.meta, syn::Meta::List(list) if list.path.is_ident(name) && list.tokens.to_string() == argument)
    })
}

fn is_test(attributes: &[Attribute]) -> bool {
    has(attributes, "cfg", "test")
}

fn is_visible(attributes: &[Attribute]) -> bool {
    !has(attributes, "doc", "hidden") && !is_test(attributes)
}

fn is_public(visibility: &Visibility, attributes: &[Attribute]) -> bool {
    matches!(visibility, Visibility::Public(_)) && is_visible(attributes)
}

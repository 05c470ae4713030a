//! Follows re-exports, to find every path under which a program can import an item.

use std::collections::{BTreeMap, BTreeSet};

use super::items::{Id, Import, Workspace};

/// What a name stands for.
#[derive(Clone, Copy, PartialEq)]
enum Meaning {
    Item(Id),
    /// An item of a dependency.
    Foreign,
}

/// One meaning of a name in a module. A module and a function can have the same name.
struct Binding {
    meaning: Meaning,
    is_public: bool,
}

/// For each crate, one line per public path, with the kind of its item.
pub fn listings(workspace: &Workspace) -> BTreeMap<String, BTreeSet<String>> {
    let mut resolver = Resolver {
        workspace,
        methods: BTreeMap::new(),
        following: Vec::new(),
    };
    for found in &workspace.impls {
        let block = &workspace.items[found.block];
        for meaning in resolver.resolve(block.parent.unwrap(), &found.type_path) {
            if let Meaning::Item(id) = meaning {
                resolver
                    .methods
                    .entry(id)
                    .or_default()
                    .extend(&block.children);
            }
        }
    }
    let listings = workspace.crates.iter().map(|(name, &root)| {
        let mut lines = BTreeSet::new();
        resolver.list_children(root, name, &mut lines);
        (name.clone(), lines)
    });
    listings.collect()
}

struct Resolver<'a> {
    workspace: &'a Workspace,
    /// The items in the inherent `impl` blocks of each type.
    methods: BTreeMap<Id, Vec<Id>>,
    /// The imports that are being followed, each for a name. They may lead back to themselves, as `use run::run` does.
    following: Vec<(*const Import, String)>,
}

impl Resolver<'_> {
    fn list_children(&mut self, parent: Id, path: &str, lines: &mut BTreeSet<String>) {
        for name in self.public_names(parent) {
            let bindings = self.look_up(parent, &name);
            assert!(!bindings.is_empty(), "{path}::{name} can't be resolved");
            for binding in bindings.iter().filter(|binding| binding.is_public) {
                self.list(binding.meaning, &format!("{path}::{name}"), lines);
            }
        }
        for id in self.methods.get(&parent).cloned().unwrap_or_default() {
            let name = &self.workspace.items[id].name;
            self.list(Meaning::Item(id), &format!("{path}::{name}"), lines);
        }
    }

    fn list(&mut self, meaning: Meaning, path: &str, lines: &mut BTreeSet<String>) {
        match meaning {
            Meaning::Foreign => _ = lines.insert(format!("{path} re-export")),
            Meaning::Item(id) if self.workspace.items[id].is_public => {
                lines.insert(format!("{path} {}", self.workspace.items[id].kind));
                self.list_children(id, path, lines);
            }
            Meaning::Item(_) => {}
        }
    }

    fn public_names(&mut self, parent: Id) -> BTreeSet<String> {
        let items = &self.workspace.items;
        let children = items[parent].children.iter().map(|&id| &items[id]);
        let public = children.filter(|child| child.is_public);
        let mut names: BTreeSet<String> = public.map(|child| child.name.clone()).collect();
        for import in items[parent]
            .imports
            .iter()
            .filter(|import| import.is_public)
        {
            if let Some(name) = &import.name {
                names.insert(name.clone());
            } else {
                let source = self.module_at(parent, &import.path);
                let source = source
                    .unwrap_or_else(|| panic!("name the items of {}::*", import.path.join("::")));
                names.extend(self.public_names(source));
            }
        }
        names
    }

    fn look_up(&mut self, module: Id, name: &str) -> Vec<Binding> {
        let items = &self.workspace.items;
        let children = items[module]
            .children
            .iter()
            .filter(|&&id| items[id].name == name);
        let mut found = Vec::from_iter(children.map(|&id| Binding {
            meaning: Meaning::Item(id),
            is_public: items[id].is_public,
        }));
        let imports = &items[module].imports;
        for import in imports
            .iter()
            .filter(|import| import.name.as_deref() == Some(name))
        {
            found.extend(self.follow(module, import, name));
        }
        for glob in imports.iter().filter(|import| import.name.is_none()) {
            let mut more = self.follow(module, glob, name);
            more.retain(|binding| !found.iter().any(|first| self.shadows(first, binding)));
            found.extend(more);
        }
        found
    }

    /// What an import of a module binds to a name.
    fn follow(&mut self, module: Id, import: &Import, name: &str) -> Vec<Binding> {
        let key = (std::ptr::from_ref(import), name.to_owned());
        if self.following.contains(&key) {
            return Vec::new();
        }
        self.following.push(key);
        let mut found = Vec::new();
        if import.name.is_some() {
            let meanings = self.resolve(module, &import.path).into_iter();
            found.extend(meanings.map(|meaning| Binding {
                meaning,
                is_public: true,
            }));
        } else if let Some(source) = self.module_at(module, &import.path) {
            found = self.look_up(source, name);
        }
        for binding in &mut found {
            binding.is_public &= import.is_public;
        }
        self.following.pop();
        found
    }

    /// Whether a binding hides one of the same name from a glob.
    fn shadows(&self, first: &Binding, globbed: &Binding) -> bool {
        first.meaning != globbed.meaning
            && self.as_module(first.meaning).is_some() == self.as_module(globbed.meaning).is_some()
    }

    fn as_module(&self, meaning: Meaning) -> Option<Id> {
        match meaning {
            Meaning::Item(id) if self.workspace.items[id].kind == "mod" => Some(id),
            _ => None,
        }
    }

    fn module_at(&mut self, from: Id, path: &[String]) -> Option<Id> {
        let meanings = self.resolve(from, path);
        meanings
            .into_iter()
            .find_map(|meaning| self.as_module(meaning))
    }

    /// What a path means in the module `from`.
    fn resolve(&mut self, from: Id, path: &[String]) -> Vec<Meaning> {
        let (last, prefix) = path.split_last().unwrap();
        let module = match prefix {
            [] => Some(from),
            _ => self.module_at(from, prefix),
        };
        let Some(module) = module else {
            return vec![Meaning::Foreign];
        };
        let known = match last.as_str() {
            "crate" => Some(self.workspace.root_of(module)),
            "self" => Some(module),
            "super" => self.workspace.items[module].parent,
            name if prefix.is_empty() => self.workspace.crates.get(name).copied(),
            _ => None,
        };
        match known {
            Some(id) => vec![Meaning::Item(id)],
            None => Vec::from_iter(self.look_up(module, last).iter().map(|found| found.meaning)),
        }
    }
}

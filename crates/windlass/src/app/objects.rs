//! Reads the objects of an app, and refuses those that can't be placed, each with its file and line.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use kube::Client;
use serde_json::{Value, json};
use windlass_addons::manifests::{
    KindScope, check_identity_fields, crd_scopes, normalize_namespace,
};
use windlass_addons::pack::check_size;
use windlass_api::names::{is_hub_namespace, is_name};
use windlass_api::placement::EnvelopeIdentifier;
use windlass_api::registry::keys;
use windlass_api::registry::keys::DIVIDE_REPLICAS;
use windlass_api::{CLUSTER_GROUP, ObjectKey, PLACEMENT_GROUP, addon, class, crd, text};
use windlass_files::located::{self, DocumentPosition, LocatedManifest};
use windlass_frontend::{Failure, objects};
use windlass_objects::app_overrides::is_override;
use windlass_objects::fields::{annotation, is_secret};
use windlass_objects::{ObjectId, Part, Scope, is_cluster_scoped, refusal};
use windlass_plan::selection::listed::{AppEnvelopeList, is_allowed_app_namespace, namespace_of};
use windlass_plan::selection::matcher::{self, Term};
use windlass_plan::selection::rules::ApiFilter;

use super::kept::{KeptFlags, NamespaceFlags};
use super::mistakes::{Mistakes, fail_on_problems};
use super::namespaces::{bare_namespace, missing_namespaces_warning};
use super::placement::{PlacementFile, RequestedApp, may_select_target_of};
use super::{argo_cd, hooks, overrides, secrets};

/// The most objects of one app.
const MOST: usize = 10_000;

pub(crate) struct AppObjects {
    /// The namespace and name of the placement.
    pub key: ObjectKey,
    /// Each has a namespace if and only if its kind is namespaced.
    pub objects: Vec<Value>,
    pub overrides: Vec<Value>,
    pub placement: Option<PlacementFile>,
    /// The namespace that the placement needs on the hub.
    pub hub_namespace: Option<String>,
    /// The objects that create the selected Secrets there.
    pub secret_sources: Vec<Value>,
    /// The reserved namespaces that objects are in.
    pub reserved: BTreeSet<String>,
    /// The namespaces that objects are in, and that the clusters must have already.
    pub missing_namespaces: BTreeSet<String>,
    pub kept_flags: KeptFlags,
    pub warnings: Vec<String>,
}

/// The files that were read. A pipe can be read only once.
#[derive(Default)]
pub(crate) struct ManifestFiles(BTreeMap<PathBuf, Vec<LocatedManifest>>);

impl ManifestFiles {
    /// The values of a file. They stay for [`Self::into_app_manifests`].
    pub(crate) fn peek(&mut self, file: &Path) -> Result<&[LocatedManifest], String> {
        Ok(match self.0.entry(file.to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(located::read(file)?),
        })
    }

    /// The values of an app's files and folders. Each of them must have one, because any may be a pipe that failed.
    pub(crate) fn into_app_manifests(
        mut self,
        paths: &[PathBuf],
    ) -> Result<Vec<LocatedManifest>, String> {
        let files = located::files(paths)?;
        files
            .iter()
            .try_for_each(|it| refuse_unrendered_source(it))?;
        let is_set = |it: &LocatedManifest| it.value != json!({});
        for path in paths {
            let mut has_any = false;
            for file in located::files(std::slice::from_ref(path))? {
                has_any |= self.peek(&file)?.iter().any(is_set);
            }
            if !has_any {
                return Err(format!("-f {}: {EMPTY}", path.display()));
            }
        }
        let all = files.iter().filter_map(|it| self.0.remove(it)).flatten();
        Ok(all.filter(is_set).collect())
    }
}

/// The rules for the objects of one app.
struct AppObjectRules<'a> {
    key: &'a ObjectKey,
    flags: &'a NamespaceFlags,
    filter: &'a ApiFilter,
    /// The selectors of the app on the hub. They stay unless the files have a placement.
    kept_terms: &'a [Term],
}

impl AppObjects {
    /// Reads the objects with these flags, and with those that the app on the `hub` keeps.
    pub(crate) async fn with_kept_flags(
        hub: &Client,
        all: Vec<LocatedManifest>,
        asked: RequestedApp<'_>,
        flags: &NamespaceFlags,
        filter: &ApiFilter,
    ) -> Result<Self, Failure> {
        let existing = objects::existing(hub, &asked.key_among(&all, flags)?).await?;
        let flags = KeptFlags::of(flags, existing.as_ref())?;
        let selectors = existing.map(|it| it.spec.resource_selectors);
        // Only an app from files keeps its other selectors.
        let kept = selectors.filter(|all| all.iter().any(|it| AppEnvelopeList::of(it).is_some()));
        let terms = kept.and_then(|it| matcher::read(&it).ok());
        Ok(Self::read(
            all,
            asked,
            &flags,
            filter,
            &terms.unwrap_or_default(),
        )?)
    }

    pub(crate) fn of(
        all: Vec<LocatedManifest>,
        asked: RequestedApp<'_>,
        kept_flags: &KeptFlags,
        filter: &ApiFilter,
    ) -> Result<Self, String> {
        Self::read(all, asked, kept_flags, filter, &[])
    }

    fn read(
        mut all: Vec<LocatedManifest>,
        asked: RequestedApp<'_>,
        kept_flags: &KeptFlags,
        filter: &ApiFilter,
        kept_terms: &[Term],
    ) -> Result<Self, String> {
        let flags = &kept_flags.reading;
        if all.len() > MOST {
            return Err(format!(
                "the input has {} objects; an app can have at most {MOST}, so split it into several apps",
                all.len()
            ));
        }
        let placement = PlacementFile::extract(&mut all)?;
        let key = &asked.key(placement.as_ref(), flags.usual_namespace())?;
        if let Some(namespace) = Some(&key.namespace).filter(|it| filter.is_reserved(it)) {
            return Err(format!(
                "namespace {namespace} is reserved; {}",
                windlass_objects::reserved_namespace_advice(namespace)
            ));
        }
        let rules = AppObjectRules {
            key,
            flags,
            filter,
            kept_terms,
        };
        // Files without a placement may be from a release that placed Helm's hooks as ordinary objects.
        let mut warnings = match placement {
            Some(_) => argo_cd::convert_helm_hooks(&mut all),
            None => Vec::new(),
        };
        warnings.extend(argo_cd::convert_hooks(&mut all));
        let mut mistakes = Mistakes::find(&all, malformed_reason);
        if let Some(placement) = &placement {
            mistakes.add_repeated_keys(&placement.at, &placement.manifest);
        }
        warnings.splice(..0, mistakes.into_warnings()?);
        let mut app = Self {
            key: key.clone(),
            objects: Vec::new(),
            overrides: Vec::new(),
            placement,
            hub_namespace: None,
            secret_sources: Vec::new(),
            reserved: BTreeSet::new(),
            missing_namespaces: BTreeSet::new(),
            kept_flags: kept_flags.clone(),
            warnings,
        };
        let own_overrides = Vec::from_iter(all.extract_if(.., |it| is_override(&it.value)));
        let assumed = rules.normalize_namespaces(&mut all);
        app.add_objects(all, &rules)?;
        if key.namespace.is_empty() {
            app.warnings.extend((!assumed.is_empty()).then(|| {
                format!(
                    "the files lack some CRDs, so {}; if that is wrong, use --cluster-scoped or --namespaced",
                    text::some_of(&assumed, 5)
                )
            }));
            app.check_namespaces(&rules)?;
        }
        app.add_overrides(own_overrides, &rules)?;
        app.warnings
            .extend(missing_namespaces_warning(&app.missing_namespaces));
        Ok(app)
    }

    fn add_objects(
        &mut self,
        mut all: Vec<LocatedManifest>,
        rules: &AppObjectRules<'_>,
    ) -> Result<(), String> {
        let mut sources = Vec::new();
        if let Some(placement) = &mut self.placement {
            self.hub_namespace = placement.resolve_hub_namespace(rules.key, &all, rules.filter)?;
            let namespace = self.hub_namespace.as_deref();
            sources.extend(all.extract_if(.., |it| {
                namespace
                    .is_some_and(|own| secrets::creates_selected_secret(&it.value, placement, own))
            }));
            let for_hub = sources.iter_mut().map(|it| &mut it.value);
            for_hub
                .chain([&mut placement.manifest])
                .for_each(argo_cd::remove_ordering);
        }
        let refused = all.iter().filter_map(|it| {
            let why = self
                .placement
                .as_ref()
                .and_then(|_| secrets::misplaced_reason(&it.value, &sources, &all));
            let why = why.or_else(|| self.selected_twice_reason(&it.value));
            let why = why.or_else(|| hooks::refusal_reason([&it.value]));
            Some((&it.at, why.or_else(|| rules.rejection_reason(&it.value))?))
        });
        fail_on_problems(duplicates(&all).chain(duplicates(&sources)).chain(refused))?;
        self.secret_sources = sources.into_iter().map(|it| it.value).collect();
        self.secret_sources
            .iter_mut()
            .for_each(secrets::pass_hook_on);
        self.objects = all.into_iter().map(|it| it.value).collect();
        match self.objects.is_empty() {
            true => Err(EMPTY.to_owned()),
            false => hooks::refusal_reason(&self.objects).map_or(Ok(()), Err),
        }
    }

    fn selected_twice_reason(&self, object: &Value) -> Option<String> {
        let (id, placement) = (ObjectId::of(object), self.placement.as_ref()?);
        let is_within = id.namespace.is_none() || id.namespace == self.hub_namespace.as_deref();
        (is_within && placement.selects(&id, &object["metadata"]["labels"])).then(|| {
            format!(
                "the placement at {} also selects {id} on the hub; the files need no selector, so remove it",
                placement.at
            )
        })
    }

    fn add_overrides(
        &mut self,
        mut all: Vec<LocatedManifest>,
        rules: &AppObjectRules<'_>,
    ) -> Result<(), String> {
        if all.is_empty() {
            return Ok(());
        }
        let crds = crd::hub_crds().map_err(|it| it.to_string())?;
        let results = Vec::from_iter(all.iter_mut().map(|it| {
            check_size(&it.value).map_err(|it| it.to_string())?;
            overrides::admit(&mut it.value, rules.key, rules.usual_namespace(), &crds)
        }));
        let refused = all.iter().zip(&results);
        fail_on_problems(refused.filter_map(|(it, result)| Some((&it.at, result.clone().err()?))))?;
        fail_on_problems(duplicates(&all))?;
        let admitted = Vec::from_iter(results.into_iter().flatten());
        overrides::check_total_size(&admitted)?;
        let refused = all.iter().zip(&admitted).filter_map(|(file, one)| {
            let may_be_for_hub = match &self.placement {
                Some(placement) => placement.may_select_target_of(&file.value),
                None => may_select_target_of(rules.kept_terms, &file.value),
            };
            let idle = overrides::idle_reason(one, &self.objects).filter(|_| !may_be_for_hub);
            let why = idle.or_else(|| overrides::failure(one, &admitted, &self.objects))?;
            Some((&file.at, why))
        });
        fail_on_problems(refused)?;
        self.overrides = all.into_iter().map(|it| it.value).collect();
        Ok(())
    }

    /// Notes the reserved namespaces, and deals with those that the files lack.
    fn check_namespaces(&mut self, rules: &AppObjectRules<'_>) -> Result<(), String> {
        let ids = || self.objects.iter().map(ObjectId::of);
        let placed = BTreeSet::from_iter(
            ids()
                .filter(|it| (it.group, it.kind) == ("", "Namespace"))
                .map(|it| it.name),
        );
        let used = BTreeSet::from_iter(
            ids()
                .filter_map(|it| namespace_of(&it))
                .filter(|it| *it != "default"),
        );
        let is_reserved = |it: &&str| {
            rules.filter.is_reserved(it)
                || rules.flags.reserved_namespaces.iter().any(|one| one == it)
        };
        self.reserved = used
            .iter()
            .copied()
            .filter(is_reserved)
            .map(str::to_owned)
            .collect();
        let mut missing = Vec::from_iter(used.difference(&placed).copied().map(bare_namespace));
        missing.retain(|it| is_allowed_app_namespace(&ObjectId::of(it)));
        let is_selected =
            |it: &&Value| it["metadata"]["name"].as_str() == self.hub_namespace.as_deref();
        if rules.flags.create_namespace == Some(true) {
            self.objects.extend(missing);
        } else if let Some(id) = missing.iter().find(is_selected).map(ObjectId::of) {
            return Err(format!(
                "the placement selects objects in {id} on the hub, which makes that Namespace part of the app; add it \
                 to the files, or add --create-namespace"
            ));
        } else {
            let names = missing.iter().map(|it| ObjectId::of(it).name.to_owned());
            self.missing_namespaces = names.collect();
        }
        Ok(())
    }
}

fn duplicates(all: &[LocatedManifest]) -> impl Iterator<Item = (&DocumentPosition, String)> {
    let mut seen = BTreeMap::new();
    all.iter().filter_map(move |it| {
        let id = ObjectId::of(&it.value);
        let first = seen.insert((id.group, id.kind, id.namespace, id.name), &it.at)?;
        Some((
            &it.at,
            format!("{id} is also at {first}; remove one of them"),
        ))
    })
}

const EMPTY: &str = "the input has no object, so nothing was changed; if it comes from a pipe, check the command before \
                     it. To remove an app, delete its placement";

/// Refuses the sources of other tools, whose files are no manifests, or not the final ones.
fn refuse_unrendered_source(file: &Path) -> Result<(), String> {
    let folder = file
        .parent()
        .filter(|it| !it.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    let (file, folder, name) = (
        file.display(),
        folder.display(),
        file.file_name().unwrap_or_default(),
    );
    match &*name.to_string_lossy() {
        "kustomization.yaml" | "kustomization.yml" | "Kustomization" => Err(format!(
            "{file}:1: {}",
            unbuilt_kustomization_error(&folder.to_string())
        )),
        "Chart.yaml" => Err(format!(
            "{file}:1: this is a Helm chart; create an Addon for it, or pipe the output of helm template {folder} into \
             this command with -f -"
        )),
        _ => Ok(()),
    }
}

fn unbuilt_kustomization_error(folder: &str) -> String {
    format!(
        "this Kustomization is not built; pipe the output of kubectl kustomize {folder} into this command with -f -"
    )
}

/// Why a value is no object that could be placed.
fn malformed_reason(value: &Value) -> Option<String> {
    let id = ObjectId::of(value);
    if id.group == "kustomize.config.k8s.io" || id.kind == "Kustomization" && id.version.is_empty()
    {
        Some(unbuilt_kustomization_error("FOLDER"))
    } else if let Err(why) = check_identity_fields(value) {
        Some(why)
    } else if [PLACEMENT_GROUP, CLUSTER_GROUP, class::GROUP, addon::GROUP].contains(&id.group)
        && !is_override(value)
    {
        Some(format!(
            "{id} is for the hub itself; apply it with kubectl, and keep it out of the app's files"
        ))
    } else if secrets::is_encrypted(value) && !is_secret(value) {
        Some(encrypted_error(&id))
    } else if id.namespace.is_some_and(|it| !is_name(it)) {
        Some(format!(
            "the namespace of {} {} is not a valid name",
            id.kind, id.name
        ))
    } else {
        delete_or_rollback_hook(value).map(|events| {
            format!(
                "{id} is a Helm hook for {events}, and would run at once; add --no-hooks to helm template, or use an Addon"
            )
        })
    }
}

fn encrypted_error(id: &ObjectId<'_>) -> String {
    format!(
        "{id} is encrypted with SOPS; decrypt it, and pipe it into this command with -f -. Or {}",
        secrets::ADVICE
    )
}

/// The events of a Job or Pod that Helm runs only to remove or roll back an app. Such a hook may delete the app's data.
fn delete_or_rollback_hook(object: &Value) -> Option<&str> {
    let events =
        annotation(object, "helm.sh/hook").filter(|_| annotation(object, keys::HOOK).is_none())?;
    let has = |words: [&str; 2]| words.iter().any(|it| events.to_lowercase().contains(it));
    let runs = object["kind"] == "Job" || object["kind"] == "Pod";
    (runs && has(["delete", "rollback"]) && !has(["install", "upgrade"])).then_some(events)
}

/// Whether the name of a kind follows the convention for cluster-scoped ones. An object's namespace proves nothing,
/// because Kustomize gives one to every kind that it doesn't know.
fn has_cluster_scoped_kind_name(id: &ObjectId<'_>) -> bool {
    let has_prefix = id
        .kind
        .strip_prefix("Cluster")
        .is_some_and(|it| !it.is_empty());
    // In Cluster API, these kinds are about clusters.
    (has_prefix || id.kind.ends_with("Class")) && !id.group.ends_with("cluster.x-k8s.io")
}

impl AppObjectRules<'_> {
    /// The namespace of objects that have none.
    fn usual_namespace(&self) -> &str {
        let own = Some(self.key.namespace.as_str()).filter(|it| !it.is_empty());
        own.unwrap_or(self.flags.usual_namespace())
    }

    /// Adds and removes namespaces as kubectl does. Returns the guesses that have done so.
    fn normalize_namespaces(&self, all: &mut [LocatedManifest]) -> BTreeSet<String> {
        let defined = crd_scopes(all.iter().filter_map(|it| it.value.as_object()));
        let (is_tenant, usual) = (!self.key.namespace.is_empty(), self.usual_namespace());
        let mut assumed = BTreeSet::new();
        for object in all.iter_mut().map(|it| &mut it.value) {
            let id = ObjectId::of(object);
            let is_named = |it: &String| {
                it.eq_ignore_ascii_case(id.kind)
                    || it.eq_ignore_ascii_case(&format!("{}.{}", id.kind, id.group))
            };
            let by_crd = defined.get(&(id.group.to_owned(), id.kind.to_owned()));
            let known =
                is_cluster_scoped(id.group, id.kind).or(by_crd.map(|it| *it == KindScope::Cluster));
            let by_flag = [
                (&self.flags.cluster_scoped, true),
                (&self.flags.namespaced, false),
            ];
            let by_flag = by_flag
                .into_iter()
                .find(|it| it.0.iter().any(is_named))
                .map(|it| it.1);
            let is_cluster_wide = known.or(by_flag).unwrap_or_else(|| {
                let is_so = !is_tenant && has_cluster_scoped_kind_name(&id);
                let scope = if is_so {
                    "cluster-scoped"
                } else {
                    "namespaced"
                };
                assumed.extend(
                    (is_so == id.namespace.is_some())
                        .then(|| format!("{} counts as {scope}", id.kind)),
                );
                is_so
            });
            normalize_namespace(
                object,
                if is_cluster_wide {
                    KindScope::Cluster
                } else {
                    KindScope::Namespaced
                },
                usual,
            );
        }
        assumed
    }

    /// Why the hub would not place an object.
    fn rejection_reason(&self, object: &Value) -> Option<String> {
        let id = ObjectId::of(object);
        if let Some(why) = self
            .filter
            .refuses_enveloped(object)
            .filter(|_| !is_allowed_app_namespace(&id) || !self.filter.is_reserved(id.name))
        {
            return Some(format!("{why}; remove it from the files"));
        }
        if secrets::is_encrypted(object) {
            return Some(encrypted_error(&id));
        }
        if annotation(object, DIVIDE_REPLICAS).is_some_and(|it| it != "false")
            && (id.group, id.kind) != ("apps", "Deployment")
        {
            return Some(format!(
                "{id} has the annotation {DIVIDE_REPLICAS}, but an app from files can divide only its Deployments; \
                 apply it on the hub, and add a selector for it to the placement"
            ));
        }
        if let Err(error) = check_size(object) {
            return Some(error.to_string());
        }
        if !self.key.namespace.is_empty() {
            let envelope = EnvelopeIdentifier::default();
            let part = Part {
                object,
                envelope: Some(&envelope),
                vouched: false,
            };
            let why = refusal(
                Scope::Namespace(&self.key.namespace),
                self.filter.confinement(),
                &part,
            )?;
            return Some(format!(
                "{id}: {why}; an administrator can place it without --namespace"
            ));
        }
        let is_allowed = |it: &str| {
            it == "default" || self.flags.reserved_namespaces.iter().any(|one| one == it)
        };
        match namespace_of(&id)? {
            it if is_hub_namespace(it) => Some(format!(
                "{id}: the hub itself uses namespace {it}; use another one"
            )),
            it if self.filter.is_reserved(it) && !is_allowed(it) => Some(format!(
                "{id} is in a reserved namespace; to place it there, add --reserved-namespaces {it}"
            )),
            _ => None,
        }
    }
}

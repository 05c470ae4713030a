//! One case with one tool and one form of the app, and its figures.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;
use windlass_tests::manifests::Placement;
use windlass_tests::place::{App, NAMESPACE, config_map, deployment};
use windlass_tests::programs::documents;
use windlass_tests::{Fleet, time};

use super::tool::{Folder, Progress, Setting, Tool};

pub(super) const MEMBERS: [&str; 2] = ["member-1", "member-2"];

const PATIENCE: Duration = Duration::from_secs(120);

/// Many rows poll at once. At the pace of `eventually`, they would keep the API servers busy.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// What Git holds.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Form {
    /// The app's objects, and a placement that selects their Namespace.
    Plain,
    /// The output of `place --print`.
    Printed,
}

/// An app's files, as YAML with `$NS` for the row's name.
#[derive(Clone)]
pub(super) struct Files {
    /// By kind.
    pub(super) objects: BTreeMap<&'static str, String>,
    /// `$NS` or [`RENAMED`].
    pub(super) placement: &'static str,
    /// Changes the finished placement, so it can also make mistakes that `place` refuses.
    pub(super) edit_placement: fn(&mut Value),
}

pub(super) const RENAMED: &str = "$NS-prod";

impl Files {
    /// A Namespace with the ConfigMap `settings`, the Deployment `web` and the claim `data`.
    pub(super) fn shop() -> Self {
        let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: $NS},
            spec: {storageClassName: $NS, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
        Self {
            objects: BTreeMap::from([
                ("Namespace", NAMESPACE.to_owned()),
                ("ConfigMap", config_map("settings", "1")),
                ("Deployment", deployment("web", "", "")),
                ("PersistentVolumeClaim", claim.to_owned()),
            ]),
            placement: "$NS",
            edit_placement: |_| {},
        }
    }

    /// Replaces the first occurrence of a text in one object.
    pub(super) fn replace(&mut self, kind: &str, from: &str, to: &str) {
        let object = self.objects.get_mut(kind).unwrap();
        assert!(object.contains(from), "{from:?} is not in {object}");
        *object = object.replacen(from, to, 1);
    }

    pub(super) fn annotate(&mut self, kind: &str, annotations: &str) {
        let metadata = format!("metadata: {{annotations: {{{annotations}}}, ");
        self.replace(kind, "metadata: {", &metadata);
    }

    /// Changes the ConfigMap and the image from 1 to 2.
    pub(super) fn upgrade(&mut self) {
        self.replace("ConfigMap", "'1'", "'2'");
        self.replace("Deployment", "app:1", "app:2");
    }
}

/// A case's name and its steps. After the steps, no claim may be lost.
pub(super) type Case = (&'static str, fn(&mut Row));

/// Lists functions as [`Case`]s.
macro_rules! cases {
    ($($name:ident),* $(,)?) => { &[$((stringify!($name), $name)),*] };
}
pub(super) use cases;

pub(super) struct Row<'a> {
    /// Its name is also that of the namespace, the first placement and the folder.
    pub(super) app: App<'a>,
    pub(super) tool: &'a dyn Tool,
    pub(super) form: Form,
    /// The folder on the hub.
    pub(super) folder: Folder,
    /// What the next commit holds.
    pub(super) files: Files,
    /// The UID of the first bound claim on each member.
    claims: BTreeMap<&'static str, String>,
    /// The UIDs of all resource snapshots so far.
    versions: BTreeSet<String>,
    /// How many of them [`Self::deploy`] has made.
    pub(super) first_versions: usize,
}

impl<'a> Row<'a> {
    pub(super) fn new(app: App<'a>, tool: &'a dyn Tool, form: Form) -> Self {
        // With a spare volume, a row that loses its claim goes on, as with a provisioner.
        let volumes = ["first", "spare"].map(|name| {
            format!(
                "{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: $NS-{name}}}, spec: {{storageClassName: $NS,
                  capacity: {{storage: 2Gi}}, accessModes: [ReadWriteOnce], hostPath: {{path: /nowhere}}}}}}"
            )
        });
        for member in MEMBERS {
            app.fleet
                .apply(member, &app.text(&[&volumes[0], &volumes[1]]));
        }
        Self {
            app,
            tool,
            form,
            folder: Folder {
                name: app.name.to_owned(),
                cluster: "hub",
                namespace: None,
                setting: Setting::Default,
            },
            files: Files::shop(),
            claims: BTreeMap::new(),
            versions: BTreeSet::new(),
            first_versions: 0,
        }
    }

    pub(super) fn fleet(&self) -> &'a Fleet {
        self.app.fleet
    }

    /// Runs a shell command that must succeed.
    pub(super) fn run(&self, command: &str) -> String {
        let result = self.app.run(command);
        result.unwrap_or_else(|error| panic!("{}: {command}: {error}", self.app.name))
    }

    /// The app's objects, without a placement.
    pub(super) fn manifests(&self) -> String {
        let objects: Vec<&str> = self.files.objects.values().map(String::as_str).collect();
        self.app.text(&objects)
    }

    /// The files in this row's form.
    pub(super) fn rendered(&self) -> Vec<Value> {
        let name = self.files.placement;
        let mut objects = documents(&match self.form {
            Form::Plain => {
                let placement = Placement::new(name).select_scope("$NS", "NamespaceWithResources");
                self.manifests() + &self.app.text(&[&placement.yaml()])
            }
            Form::Printed => {
                std::fs::write(self.app.file(), self.manifests()).unwrap();
                // Only the standard output belongs into Git.
                self.run(&format!(
                    "windlass place {name} -f $NS.yaml --print >$NS.printed \
                     --set spec.strategy.rollingUpdate.unavailablePeriodSeconds=0"
                ));
                std::fs::read_to_string(self.app.file().with_extension("printed")).unwrap()
            }
        });
        let is_placement = |it: &&mut Value| it["kind"] == "ClusterResourcePlacement";
        (self.files.edit_placement)(objects.iter_mut().find(is_placement).unwrap());
        objects
    }

    /// An object that keeps a folder from being empty.
    pub(super) fn other_object(&self) -> Vec<Value> {
        let object = "{apiVersion: v1, kind: ConfigMap, metadata: {name: $NS, namespace: default}}";
        documents(&self.app.text(&[object]))
    }

    /// The first commit. The figures count from its end.
    pub(super) fn deploy(&mut self) {
        self.roll_out();
        self.first_versions = self.versions.len();
        for member in MEMBERS {
            self.record_claim(member);
        }
    }

    pub(super) fn record_claim(&mut self, member: &'static str) {
        let field = |path| self.app.on(member, "pvc data", path);
        self.until("the claim is bound", || field("{.status.phase}") == "Bound");
        let uid = field("{.metadata.uid}");
        self.claims.entry(member).or_insert(uid);
    }

    /// Commits the files, and waits for the tool and for the members.
    pub(super) fn roll_out(&mut self) {
        self.sync(&self.folder, &self.rendered());
        self.wait_until_ready();
    }

    pub(super) fn wait_until_ready(&mut self) {
        let (name, seconds) = (self.files.placement, PATIENCE.as_secs());
        self.run(&format!("windlass wait {name} --timeout {seconds}"));
        self.versions_made();
    }

    /// Commits the files, and doesn't wait.
    pub(super) fn start_sync(&self) {
        self.tool.sync(self.fleet(), &self.folder, &self.rendered());
    }

    /// Commits objects, and waits until the sync has succeeded.
    pub(super) fn sync(&self, folder: &Folder, objects: &[Value]) {
        self.tool.sync(self.fleet(), folder, objects);
        assert_eq!(self.wait_for_end(folder), Progress::Succeeded);
    }

    /// Deletes the app in the tool, and waits until the hub has finished.
    pub(super) fn delete(&self) {
        self.tool.delete(self.fleet(), &self.folder);
        assert_eq!(self.wait_for_end(&self.folder), Progress::Succeeded);
        self.wait_until_gone("hub", "crp $NS");
    }

    pub(super) fn progress(&self) -> Progress {
        self.tool.progress(self.fleet(), &self.folder)
    }

    pub(super) fn wait_for_end(&self, folder: &Folder) -> Progress {
        let progress = || self.tool.progress(self.fleet(), folder);
        self.until("the tool ends", || {
            !matches!(progress(), Progress::Running(_))
        });
        progress()
    }

    /// A field of an object, such as `crp $NS` or `pvc data`. It is empty if there is no such object.
    pub(super) fn field(&self, cluster: &str, object: &str, path: &str) -> String {
        self.app
            .on(cluster, &object.replace("$NS", self.app.name), path)
    }

    pub(super) fn uid(&self, cluster: &str, object: &str) -> String {
        self.field(cluster, object, "{.metadata.uid}")
    }

    pub(super) fn is_deleting(&self, cluster: &str, object: &str) -> bool {
        !self
            .field(cluster, object, "{.metadata.deletionTimestamp}")
            .is_empty()
    }

    pub(super) fn wait_until_gone(&self, cluster: &str, object: &str) {
        let what = format!("{object} is gone from {cluster}");
        self.until(&what, || self.uid(cluster, object).is_empty());
    }

    /// Waits for a condition. A failure shows what the tool and the hub say.
    pub(super) fn until(&self, what: &str, holds: impl Fn() -> bool) {
        let deadline = time::monotonic() + PATIENCE;
        while !holds() {
            if time::monotonic() > deadline {
                let command = format!("windlass status $NS; windlass status {RENAMED}");
                let (Ok(status) | Err(status)) = self.app.run(&command);
                panic!("not in time: {what}\n{:?}\n{status}", self.progress());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// The bound claims that are gone or replaced, or soon will be.
    pub(super) fn claims_lost(&self) -> usize {
        let lost = self.claims.iter().filter(|(member, uid)| {
            self.is_deleting(member, "ns $NS")
                || self.is_deleting(member, "pvc data")
                || self.uid(member, "pvc data") != **uid
        });
        lost.count()
    }

    /// The versions since [`Self::deploy`]. A new placement's first version counts, too.
    pub(super) fn versions_made(&mut self) -> usize {
        for name in ["$NS", RENAMED] {
            let snapshots =
                format!("clusterresourcesnapshots -l kubernetes-fleet.io/parent-CRP={name}");
            let uids = self.field("hub", &snapshots, "{.items[*].metadata.uid}");
            self.versions
                .extend(uids.split_whitespace().map(str::to_owned));
        }
        self.versions.len() - self.first_versions
    }

    /// The cells for claims lost, versions made, and whether the last sync has ended.
    pub(super) fn figures(&mut self) -> String {
        let ended = match self.progress() {
            Progress::Running(_) => "no",
            Progress::Succeeded => "yes",
            Progress::Failed(_) => "with an error",
        };
        let (lost, versions) = (self.claims_lost(), self.versions_made());
        format!("{lost} of {} | {versions} | {ended}", self.claims.len())
    }
}

/// Objects as one file.
pub(super) fn yaml(objects: &[Value]) -> String {
    let documents = objects
        .iter()
        .map(|it| windlass_files::yaml::write(it).unwrap());
    Vec::from_iter(documents).join("---\n")
}

//! Runs the examples of docs/guides/gitops.md. Each row gives the guide's app a name of its own.

use std::path::PathBuf;

use serde_json::{Value, json};
use windlass_tests::charts::{Auth, Registry};
use windlass_tests::pages::examples;
use windlass_tests::programs::documents;
use windlass_tests::root;

use super::argo_cd::ArgoCd;
use super::cases::{IMAGE, SECRET, TWO};
use super::row::{MEMBERS, Row};

pub(super) type Example = (&'static str, fn(&mut Guide<'_>));

pub(super) const EXAMPLES: &[Example] = &[
    (
        "folder_is_healthy_exactly_when_the_fleet_has_the_commit",
        follows_each_commit,
    ),
    (
        "kustomization_with_hooks_and_a_secret_works_with_a_client_side_apply",
        builds_a_kustomization,
    ),
    (
        "app_moves_from_an_application_set_without_a_restart",
        moves_from_an_application_set,
    ),
    (
        "app_moves_from_plain_objects_without_a_restart",
        moves_from_plain_objects,
    ),
    ("flux_applies_the_pushed_artifact", pushes_an_artifact),
];

const PAGE: &str = "guides/gitops.md";
const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: $NS},
    spec: {storageClassName: $NS, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

pub(super) struct Guide<'a> {
    pub(super) row: Row<'a>,
    /// The folder with Flux's command.
    pub(super) flux: &'a str,
}

impl Guide<'_> {
    /// The Git repository, with the app's folder in it.
    fn repository(&self) -> PathBuf {
        self.row.app.file().with_extension("git")
    }

    /// A text of the guide, for this row.
    fn adapted(&self, text: &str) -> String {
        let repository = self.repository().display().to_string();
        text.replace("market", self.row.app.name)
            .replace("/tmp/apps", &repository)
            .replace(
                "https://git.example.com/apps.git",
                &format!("file://{repository}"),
            )
    }

    /// The guide's first code block that has these words.
    fn block(&self, words: &str) -> String {
        let page = std::fs::read_to_string(root().join("docs").join(PAGE)).unwrap();
        let mut blocks = page.split("```").skip(1).step_by(2);
        let block = blocks.find(|it| it.contains(words)).unwrap();
        self.adapted(block.split_once('\n').unwrap().1)
    }

    fn run(&self, script: &str) -> String {
        let (repository, flux) = (self.repository(), self.flux);
        let start = "set -e; export GIT_CONFIG_GLOBAL=/dev/null";
        self.row.run(&format!(
            "{start} PATH={flux}:$PATH; cd {}\n{script}",
            repository.display()
        ))
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.repository().join(self.row.app.name).join(file);
        std::fs::write(path, self.row.app.text(&[text])).unwrap();
    }

    /// Writes the guide's folder, and adds a claim to it.
    fn create_folder(&self) {
        std::fs::create_dir(self.repository()).unwrap();
        let script = self.adapted(&examples(PAGE)[0].script);
        self.run(&format!(
            "git init -q; {}",
            script.split_once("windlass place").unwrap().0
        ));
        self.run("sed -i 's/maxUnavailable: 1/&, unavailablePeriodSeconds: 0/' $NS/placement.yaml");
        self.write("claim.yaml", CLAIM);
    }

    /// Returns the revision.
    fn commit(&self) -> String {
        let author = "-c user.name=Test -c user.email=test@example.com";
        let printed = self.run(&format!(
            "git add -A; git {author} commit -qm Change; git rev-parse HEAD"
        ));
        printed.trim().to_owned()
    }

    fn application(&self) -> Value {
        documents(&self.block("kind: Application")).remove(0)
    }

    fn apply(&self, object: &Value) {
        self.row.fleet().apply("hub", &object.to_string());
    }

    /// Waits until an Application has synced a revision, and has this health.
    fn wait_for(&self, name: &str, revision: &str, health: &str) {
        let application = format!("application {name} -n argocd");
        let get = |path| self.row.fleet().get("hub", &application, path);
        self.row.until("Argo CD has the Application", || {
            !get("{.metadata.uid}").is_empty()
        });
        let refresh =
            format!("annotate {application} argocd.argoproj.io/refresh=normal --overwrite");
        self.row.fleet().kubectl("hub", &refresh);
        let path = "{.status.sync.revision} {.status.sync.status} {.status.health.status}";
        self.row
            .until(&format!("{name} is Synced and {health}"), || {
                get(path) == format!("{revision} Synced {health}")
            });
    }

    fn web(&self, path: &str) -> [String; 2] {
        MEMBERS.map(|it| self.row.field(it, "deployment web", path))
    }

    /// The UIDs of the app's Pods on each member. It also records the claims.
    fn running_pods(&mut self) -> [String; 2] {
        MEMBERS.map(|member| {
            self.row.record_claim(member);
            let pods = self
                .row
                .field(member, "pods -l app=web", "{.items[*].metadata.uid}");
            assert_ne!(pods, "");
            pods
        })
    }

    fn add_hooks(&self) {
        for (name, phase) in [("migrate", "PreSync"), ("check", "PostSync")] {
            let job = format!(
                "{{apiVersion: batch/v1, kind: Job, metadata: {{name: {name}, annotations: {{argocd.argoproj.io/hook: {phase}}}}},
                  spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: c, image: example/job}}]}}}}}}}}"
            );
            self.write(&format!("{name}.yaml"), &job);
        }
    }

    fn assert_hooks_have_run(&self) {
        let path = r"{.status.succeeded} {.metadata.annotations.windlass\.dev/hook}";
        for member in MEMBERS {
            let jobs = ["job migrate", "job check"].map(|it| self.row.field(member, it, path));
            assert_eq!(
                jobs,
                ["1 pre-install,pre-upgrade", "1 post-install,post-upgrade"]
            );
        }
    }
}

fn follows_each_commit(guide: &mut Guide<'_>) {
    let class = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: $NS},
        provisioner: example.com/disks, allowVolumeExpansion: true}";
    for member in MEMBERS {
        guide
            .row
            .fleet()
            .apply(member, &guide.row.app.text(&[class]));
    }
    guide.create_folder();
    guide.write("secret.yaml", SECRET);
    // The API server adds defaults to the items of this list.
    guide.run("echo '  policy: {tolerations: [{key: edge, value: a}]}' >>$NS/placement.yaml");
    let revision = guide.commit();
    guide.apply(&guide.application());
    guide.wait_for(guide.row.app.name, &revision, "Healthy");
    assert_eq!(guide.web("{.status.availableReplicas}"), ["1", "2"]);
    guide.running_pods();

    guide.run(
        "windlass pause $NS; sed -i s/1.28/1.29/ $NS/web.yaml; sed -i s/1Gi/2Gi/ $NS/claim.yaml",
    );
    guide.run("sed -i s/one/two/ $NS/secret.yaml");
    let revision = guide.commit();
    guide.wait_for(guide.row.app.name, &revision, "Degraded");
    assert_eq!(guide.web(IMAGE), ["nginx:1.28"; 2]);
    guide.run("windlass resume $NS");
    guide.wait_for(guide.row.app.name, &revision, "Healthy");
    assert_eq!(guide.web(IMAGE), ["nginx:1.29"; 2]);
    let size = |it| {
        guide
            .row
            .field(it, "pvc data", "{.spec.resources.requests.storage}")
    };
    assert_eq!(MEMBERS.map(size), ["2Gi"; 2]);
    let key = |it| guide.row.field(it, "secret db", "{.data.key}");
    assert_eq!(MEMBERS.map(key), [TWO; 2]);

    guide.run("echo Docs >README");
    let same_content = guide.commit();
    guide.wait_for(guide.row.app.name, &same_content, "Healthy");
    let running = guide
        .row
        .field("hub", "crp $NS", "{.status.versions[*].revision}");
    assert_eq!(running, revision);
    assert_eq!(guide.row.versions_made(), 2);
}

fn builds_a_kustomization(guide: &mut Guide<'_>) {
    guide.create_folder();
    guide.add_hooks();
    let selectors = guide.block("kind: Secret").replacen("spec:\n", "", 1);
    guide.run(&format!("printf %s '{selectors}' >>$NS/placement.yaml"));
    guide.write(
        "kustomization.yaml",
        "{namespace: $NS, images: [{name: nginx, newTag: '1.30'}], resources: [namespace.yaml, web.yaml, claim.yaml,
          placement.yaml, canary.yaml, migrate.yaml, check.yaml]}",
    );
    let (revision, mut application) = (guide.commit(), guide.application());
    application["spec"]["syncPolicy"]["syncOptions"] = json!([]);
    guide.apply(&application);
    guide.wait_for(guide.row.app.name, &revision, "Progressing");
    guide.row.until("the placement waits", || {
        guide.row.app.status().contains("waits for Secret db")
    });
    guide.run("kubectl -n $NS create secret generic db --from-literal key=a");
    guide.wait_for(guide.row.app.name, &revision, "Healthy");
    assert_eq!(guide.web(IMAGE), ["nginx:1.30"; 2]);
    assert_eq!(
        guide.row.field(MEMBERS[1], "secret db", "{.data.key}"),
        "YQ=="
    );
    guide.assert_hooks_have_run();
    guide.running_pods();
}

fn moves_from_an_application_set(guide: &mut Guide<'_>) {
    let name = guide.row.app.name;
    guide.create_folder();
    guide.add_hooks();
    guide.run("mv $NS/placement.yaml .; rm $NS/canary.yaml");
    let revision = guide.commit();
    ArgoCd::register(guide.row.fleet(), &MEMBERS);
    let mut spec = guide.application()["spec"].take();
    spec["source"].as_object_mut().unwrap().remove("plugin");
    spec["destination"]["server"] = json!("{{server}}");
    spec["syncPolicy"]["syncOptions"] = json!(["Validate=false"]);
    let clusters =
        json!({"selector": {"matchLabels": {"argocd.argoproj.io/secret-type": "cluster"}}});
    guide.apply(&json!({
        "apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet", "metadata": {"name": name, "namespace": "argocd"},
        "spec": {"generators": [{"clusters": clusters}], "template": {"metadata": {"name": format!("{name}-{{{{name}}}}")}, "spec": spec}},
    }));
    let of_members = MEMBERS.map(|it| format!("{name}-{it}"));
    let field = |guide: &Guide<'_>, path| {
        let get = |it| {
            guide
                .row
                .fleet()
                .get("hub", &format!("application {it} -n argocd"), path)
        };
        of_members.each_ref().map(get)
    };
    for application in &of_members {
        guide.wait_for(application, &revision, "Healthy");
    }
    guide.row.until("the hooks have run", || {
        field(guide, "{.status.operationState.phase}") == ["Succeeded"; 2]
    });
    let before = guide.running_pods();

    guide.run("mv placement.yaml $NS");
    guide.run(&guide.block("--dry-run\n"));
    guide.run(&guide.block("preserveResourcesOnDeletion"));
    guide.row.until("no Application has a finalizer", || {
        field(guide, "{.metadata.finalizers}") == [""; 2]
    });
    guide.run(&guide.block("delete applicationset"));
    assert_eq!(field(guide, "{.metadata.uid}"), [""; 2]);
    let revision = guide.commit();
    guide.apply(&guide.application());
    guide.wait_for(name, &revision, "Healthy");
    guide.assert_hooks_have_run();
    assert_eq!(guide.running_pods(), before);
}

fn moves_from_plain_objects(guide: &mut Guide<'_>) {
    guide.create_folder();
    guide.run("echo '  resourceSelectors: [{group: \"\", version: v1, kind: Namespace, name: $NS}]' >>$NS/placement.yaml");
    let mut plain = guide.application();
    plain["spec"]["source"]
        .as_object_mut()
        .unwrap()
        .remove("plugin");
    plain["spec"]["syncPolicy"]["syncOptions"] = json!(["Validate=false"]);
    let revision = guide.commit();
    guide.apply(&plain);
    // The hub's own Deployment and claim never get healthy.
    guide.wait_for(guide.row.app.name, &revision, "Progressing");
    guide.row.wait_until_ready();
    let before = guide.running_pods();

    plain["spec"]["syncPolicy"] = json!({});
    guide.apply(&plain);
    guide.run("sed -i /resourceSelectors/d $NS/placement.yaml");
    let plan = guide.run(&guide.block("--dry-run\n"));
    assert!(!plan.contains("DELETIONS"), "{plan}");
    let revision = guide.commit();
    guide.apply(&guide.application());
    guide.wait_for(guide.row.app.name, &revision, "Healthy");
    guide.row.wait_until_gone("hub", "ns $NS");
    guide.row.wait_until_ready();
    assert_eq!(guide.running_pods(), before);
}

/// Flux's command and the registry are real. The stand-in applies what it would have fetched.
fn pushes_an_artifact(guide: &mut Guide<'_>) {
    guide.create_folder();
    guide.run("sed -i 's|value: 1}|&, {op: add, path: /metadata/labels/site, value: \"${MEMBER-CLUSTER-NAME}\"}|' $NS/canary.yaml");
    guide.commit();
    let registry = Registry::start("gitops", Auth::Open, None);
    let block = |words| {
        guide
            .block(words)
            .replace("registry.example.com", &registry.host())
    };
    guide.run(&block("flux push artifact"));
    let source = &documents(&block("kind: OCIRepository"))[0]["spec"];
    let [url, tag] = [&source["url"], &source["ref"]["tag"]].map(|it| it.as_str().unwrap());
    let pull = format!(
        "mkdir pulled; flux pull artifact {url}:{tag} --output pulled 2>/dev/null; cat pulled/*"
    );
    guide
        .row
        .sync(&guide.row.folder, &documents(&guide.run(&pull)));
    guide.row.wait_until_ready();
    assert_eq!(guide.web("{.metadata.labels.site}"), [MEMBERS[0], ""]);
    guide.running_pods();
}

//! A hub, a member in push mode, a member with our agent, and a repository.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::{Value, json};
use windlass_tests::charts::{Chart, Helm, Web};
use windlass_tests::pages::run;
use windlass_tests::{Fleet, eventually, fleets};

pub(crate) const MEMBERS: [&str; 2] = ["member-1", "member-2"];
pub(crate) const DEPLOYMENT: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ .Release.Name }}}
spec:
  replicas: {{ .Values.replicas | default 1 }}
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      labels: {app: web}
      annotations: {checksum: {{ .Values.text | default "" | sha256sum | quote }}}
    spec: {containers: [{name: c, image: "app:{{ .Chart.Version }}"}]}
"#;

pub(crate) struct Bed {
    pub fleet: Fleet,
    pub web: Web,
    helm: Helm,
}

/// An Addon on all clusters. Its namespace has its name.
#[derive(Clone, Copy)]
pub(crate) struct Addon<'a> {
    bed: &'a Bed,
    pub name: &'a str,
    chart: &'a str,
}

fn common_charts(url: &str) -> Vec<Chart> {
    let all = [
        super::generated::charts(),
        super::installs::charts(url),
        super::variants::charts(),
    ];
    all.into_iter().flatten().collect()
}

impl Bed {
    pub(crate) fn up() -> Self {
        Self::with_agent("addon-charts", &[], common_charts)
    }

    /// A fleet whose repository has only these charts. The function gets the address of the repository's server.
    pub(crate) fn with_charts(suite: &str, charts: fn(&str) -> Vec<Chart>) -> Self {
        Self::with_agent(suite, &[], charts)
    }

    pub(crate) fn up_in_kubefleets_form() -> Self {
        Self::with_agent(
            "addon-charts-form",
            &["--status-form=kubefleet"],
            common_charts,
        )
    }

    fn with_agent(suite: &str, flags: &[&str], charts: fn(&str) -> Vec<Chart>) -> Self {
        let bed = Self::start(suite, flags, charts);
        bed.fleet.join_pull(MEMBERS[1], &[]);
        bed.healthy(MEMBERS[1]);
        bed
    }

    pub(crate) fn up_large() -> Self {
        Self::start("addon-charts-large", &[], common_charts)
    }

    pub(crate) fn start(suite: &str, flags: &[&str], charts: fn(&str) -> Vec<Chart>) -> Self {
        let mut fleet = fleets::with_crds(suite, 2);
        let (helm, web) = (Helm::new(suite), Web::start());
        std::fs::create_dir_all(helm.path("charts")).unwrap();
        web.serve("/charts", &helm.path("charts"));
        for chart in charts(&web.url()) {
            helm.pack("charts", &chart);
        }
        helm.index("charts");
        let real = std::env::var_os("WINDLASS_TEST_HELM").map_or_else(Helm::binary, Into::into);
        write_counter(&helm, &real);
        fleet.start_hub_with(&[&[counter_flag(&helm).as_str()], flags].concat());
        fleet.join(MEMBERS[0]);
        let repository = json!({"apiVersion": "addons.windlass.dev/v1alpha1", "kind": "AddonRepository",
            "metadata": {"name": "charts"}, "spec": {"url": format!("{}/charts", web.url())}});
        fleet.apply("hub", &repository.to_string());
        let bed = Self { fleet, web, helm };
        bed.healthy(MEMBERS[0]);
        bed
    }

    fn healthy(&self, member: &str) {
        let path = r#"{.status.conditions[?(@.type=="Healthy")].status}"#;
        eventually("the member is healthy", || {
            self.fleet.get("hub", &format!("cluster {member}"), path) == "True"
        });
    }

    pub(crate) const fn addon<'a>(&'a self, name: &'a str, chart: &'a str) -> Addon<'a> {
        Addon {
            bed: self,
            name,
            chart,
        }
    }

    /// Replaces the Helm of the running hub.
    pub(crate) fn use_helm(&self, real: &Path) {
        write_counter(&self.helm, real);
    }

    pub(crate) fn restart_hub(&mut self) {
        self.fleet.kill_hub();
        self.fleet.start_hub_with(&[&counter_flag(&self.helm)]);
    }

    /// How often Helm has rendered.
    pub(crate) fn helm_runs(&self) -> usize {
        std::fs::read_to_string(self.helm.path("runs"))
            .unwrap_or_default()
            .matches("template")
            .count()
    }
}

/// Writes the hub's Helm: a script that counts its runs.
fn write_counter(helm: &Helm, real: &Path) {
    let (draft, runs) = (helm.path("draft"), helm.path("runs"));
    let script = format!(
        "#!/bin/sh\necho $1 >>{}\nexec {} \"$@\"\n",
        runs.display(),
        real.display()
    );
    std::fs::write(&draft, script).unwrap();
    std::fs::set_permissions(&draft, PermissionsExt::from_mode(0o755)).unwrap();
    std::fs::rename(draft, helm.path("counter")).unwrap();
}

fn counter_flag(helm: &Helm) -> String {
    format!("--helm-binary={}", helm.path("counter").display())
}

impl Addon<'_> {
    /// The Addon with these fields in its spec.
    pub(crate) fn manifest(self, version: &str, fields: &Value) -> Value {
        let strategy =
            json!({"rollingUpdate": {"maxUnavailable": 2, "unavailablePeriodSeconds": 0}});
        let mut spec = json!({"chart": {"repository": "charts", "name": self.chart, "version": version},
            "namespace": self.name, "placement": {"inline": {"strategy": strategy}}});
        spec.as_object_mut()
            .unwrap()
            .extend(fields.as_object().unwrap().clone());
        json!({"apiVersion": "addons.windlass.dev/v1alpha1", "kind": "Addon",
            "metadata": {"name": self.name}, "spec": spec})
    }

    pub(crate) fn apply(self, version: &str, fields: &Value) {
        let addon = self.manifest(version, fields);
        self.bed.fleet.apply("hub", &addon.to_string());
    }

    pub(crate) fn install(self, version: &str, fields: &Value) {
        self.apply(version, fields);
        self.says("Available", "");
    }

    pub(crate) fn get(self, path: &str) -> String {
        self.bed
            .fleet
            .get("hub", &format!("addon {}", self.name), path)
    }

    /// Waits until the condition Ready of the current generation has this reason and these words.
    pub(crate) fn says(self, reason: &str, words: &str) {
        eventually(&format!("addon {}: {reason}: {words}", self.name), || {
            let addon: Value = serde_json::from_str(
                &self
                    .bed
                    .fleet
                    .kubectl("hub", &format!("get addon {} -o json", self.name)),
            )
            .unwrap();
            let conditions = addon["status"]["conditions"]
                .as_array()
                .into_iter()
                .flatten();
            let ready = conditions
                .into_iter()
                .find(|it| it["type"] == "Ready")
                .unwrap_or(&Value::Null);
            ready["observedGeneration"] == addon["metadata"]["generation"]
                && ready["reason"] == reason
                && ready["message"]
                    .as_str()
                    .is_some_and(|it| it.contains(words))
        });
    }

    /// Waits until the status of the placement has these words.
    pub(crate) fn placement_says(self, words: &str) {
        let bindings = format!(
            "clusterresourcebindings -l kubernetes-fleet.io/parent-CRP=addon-{}",
            self.name
        );
        eventually(&format!("a binding of {} says: {words}", self.name), || {
            self.bed
                .fleet
                .get("hub", &bindings, "{.items[*].status}")
                .contains(words)
        });
    }

    pub(crate) fn status(self) -> String {
        run(
            &self.bed.fleet,
            &format!("windlass status addon/{}", self.name),
        )
    }

    /// A field of an object on each member.
    pub(crate) fn on_members(self, what: &str, path: &str) -> [String; 2] {
        MEMBERS.map(|member| {
            self.bed
                .fleet
                .get(member, &format!("{what} -n {}", self.name), path)
        })
    }

    pub(crate) fn members_get(self, what: &str, path: &str, expected: [&str; 2]) {
        eventually(&format!("{path} of {what} is {expected:?}"), || {
            self.on_members(what, path) == expected
        });
    }

    pub(crate) fn roll_back(self) {
        drop(run(
            &self.bed.fleet,
            &format!("windlass rollback addon/{}", self.name),
        ));
    }

    pub(crate) fn delete(self) {
        self.bed
            .fleet
            .kubectl("hub", &format!("delete addon {} --timeout=60s", self.name));
    }
}

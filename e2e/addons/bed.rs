//! A hub, two members, and a repository of charts.

use std::time::{Duration, Instant};

use windlass_tests::charts::{Chart, Helm, Reply, Web};
use windlass_tests::{Fleet, eventually, fleets};

pub(super) const MEMBERS: [&str; 2] = ["member-1", "member-2"];
/// Updates one cluster at a time.
pub(super) const STRATEGY: &str =
    "{rollingUpdate: {maxUnavailable: 1, unavailablePeriodSeconds: 1}}";

pub(super) struct Bed {
    pub fleet: Fleet,
    pub helm: Helm,
    pub web: Web,
    /// The environment of the next hub process. It sets a short render timeout while the endless chart is installed.
    pub hub_env: &'static [(&'static str, &'static str)],
}

impl Bed {
    pub(super) fn up(servers: fn(&str, usize) -> Fleet) -> Self {
        let mut fleet = fleets::install_crds(servers("addons", MEMBERS.len()));
        let (helm, web) = (Helm::new("addons"), Web::start());
        std::fs::create_dir_all(helm.path("charts")).unwrap();
        web.serve("/charts", &helm.path("charts"));
        start(&mut fleet, &[]);
        for member in MEMBERS {
            fleet.join(member);
        }
        let bed = Self {
            fleet,
            helm,
            web,
            hub_env: &[],
        };
        super::versions::publish(&bed, "1.0.0", "one");
        super::versions::publish(&bed, "2.0.0", "next");
        super::demo::publish(&bed);
        super::trouble::publish(&bed);
        super::capabilities::publish(&bed);
        super::late::publish(&bed);
        super::bounds::publish(&bed);
        bed.helm.index("charts");
        bed.fleet.apply("hub", &bed.repository());
        eventually("the repository is read", || {
            bed.get("addonrepository charts", &of("Ready", "status")) == "True"
        });
        bed
    }

    pub(super) fn repository(&self) -> String {
        format!(
            "
apiVersion: addons.windlass.dev/v1alpha1
kind: AddonRepository
metadata: {{name: charts}}
spec: {{url: '{}/charts'}}
",
            self.web.url()
        )
    }

    /// Indexes the packed charts, and syncs the repository.
    pub(super) fn refresh(&self) {
        self.helm.index("charts");
        self.sync();
    }

    /// Requests a sync, and waits until it has succeeded or failed.
    pub(super) fn sync(&self) {
        let at = format!("{:?}", Instant::now()).replace([' ', '{', '}', ':', ','], "");
        let annotation = format!("windlass.dev/sync-requested-at={at}");
        self.fleet.kubectl(
            "hub",
            &format!("annotate addonrepository charts {annotation} --overwrite"),
        );
        eventually("the request is handled", || {
            self.get("addonrepository charts", "{.status.lastHandledSyncRequest}") == at
        });
    }

    /// Sets the response for a file of the repository.
    pub(super) fn reply(&self, file: &str, reply: Reply) {
        self.web.reply(&format!("/charts/{file}"), reply);
    }

    /// Serves the file's real content again.
    pub(super) fn mend(&self, file: &str) {
        let content = std::fs::read(self.helm.path("charts").join(file)).unwrap();
        self.reply(file, Reply::Whole(200, content));
    }

    /// Packs a version of a chart.
    pub(super) fn pack(&self, chart: &Chart) {
        self.helm.pack("charts", chart);
    }

    pub(super) fn get(&self, what: &str, path: &str) -> String {
        self.fleet.get("hub", what, path)
    }

    pub(super) fn apply(&self, manifest: &str) {
        self.fleet.apply("hub", manifest);
    }

    /// A field of a condition of an Addon.
    pub(super) fn condition(&self, addon: &str, type_: &str, field: &str) -> String {
        self.get(&format!("addon {addon}"), &of(type_, field))
    }

    pub(super) fn status(&self, addon: &str, field: &str) -> String {
        self.get(&format!("addon {addon}"), &format!("{{.status.{field}}}"))
    }

    /// Waits until the Addon's current generation is Ready, and returns how long that took.
    pub(super) fn ready(&self, addon: &str) -> Duration {
        let begin = Instant::now();
        eventually(&format!("addon {addon} is ready"), || {
            let of_now = self.status(addon, "observedGeneration")
                == self.get(&format!("addon {addon}"), "{.metadata.generation}");
            of_now && self.condition(addon, "Ready", "status") == "True"
        });
        begin.elapsed()
    }

    /// Waits until the Addon's Ready condition has this reason and message. Also asserts that exactly one of Ready,
    /// Reconciling and Stalled is true.
    pub(super) fn says(&self, addon: &str, reason: &str, words: &str) {
        eventually(&format!("addon {addon}: {reason}: {words}"), || {
            self.condition(addon, "Ready", "reason") == reason
                && self.condition(addon, "Ready", "message").contains(words)
        });
        let set = |type_: &str| self.condition(addon, type_, "status") == "True";
        let abnormal = [set("Reconciling"), set("Stalled")];
        let expected = if set("Ready") { 0 } else { 1 };
        let count = abnormal.iter().filter(|is| **is).count();
        assert_eq!(count, expected, "{addon}: {abnormal:?}");
    }

    pub(super) fn is_stalled(&self, addon: &str) -> bool {
        self.condition(addon, "Stalled", "status") == "True"
    }

    /// The value at `path`, if it is the same on all members.
    pub(super) fn everywhere(&self, what: &str, path: &str) -> Option<String> {
        let all = MEMBERS.map(|member| self.fleet.get(member, what, path));
        let [first, second] = all;
        (first == second).then_some(first)
    }

    pub(super) fn is_everywhere(&self, what: &str, path: &str, expected: &str) -> bool {
        self.everywhere(what, path).as_deref() == Some(expected)
    }

    /// A fingerprint of the Addon's render and snapshots. It stays the same if nothing is rolled out.
    pub(super) fn trace(&self, addon: &str) -> String {
        let render = self.status(addon, "renderDigest");
        let placement = self.status(addon, "placement");
        let index = "{.status.observedResourceIndex}";
        let index = self.get(&format!("crp {placement}"), index);
        let snapshots = format!("crs -l kubernetes-fleet.io/parent-CRP={placement}");
        let snapshots = self.get(&snapshots, "{.items[*].metadata.name}");
        format!("{render} {index} {snapshots}")
    }

    pub(super) fn delete(&self, addon: &str) {
        self.fleet
            .kubectl("hub", &format!("delete addon {addon} --timeout=60s"));
    }

    pub(super) fn restart(&mut self) {
        self.fleet.kill_hub();
        start(&mut self.fleet, self.hub_env);
    }
}

impl Drop for Bed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for line in [
                "get addons -o wide",
                "get crp",
                "get addonrepositories -o wide",
            ] {
                let told = self.fleet.try_kubectl("hub", line, None);
                eprintln!("{}", told.unwrap_or_else(|error| error));
            }
        }
    }
}

fn start(fleet: &mut Fleet, env: &[(&str, &str)]) {
    start_with(fleet, &Helm::binary().to_string_lossy(), env);
}

/// Starts a hub with this Helm binary.
pub(super) fn start_with(fleet: &mut Fleet, helm: &str, env: &[(&str, &str)]) {
    let account = fleet.hub_kubeconfig();
    let flag = format!("--helm-binary={helm}");
    fleet.start_hub_in(&account, &[&flag], env);
}

/// The JSONPath of a condition's field.
pub(super) fn of(type_: &str, field: &str) -> String {
    format!("{{.status.conditions[?(@.type==\"{type_}\")].{field}}}")
}

/// An Addon with an inline placement on all clusters. Its namespace has the Addon's name.
pub(super) fn addon(name: &str, chart: &str, version: &str, more: &str) -> String {
    format!(
        "
apiVersion: addons.windlass.dev/v1alpha1
kind: Addon
metadata: {{name: {name}}}
spec:
  chart: {{repository: charts, name: {chart}, version: '{version}'}}
  namespace: {name}
  placement: {{inline: {{strategy: {STRATEGY}}}}}
{more}
"
    )
}

//! Simulation steps for administrator actions and outages.

use std::time::Duration;

use serde_json::json;
use windlass_cluster::clock;

use super::course::Sharing;
use super::objects::{Key, Kind, Object, PLACEMENT_API, WIDGET_CRD, claim_spec, crd};
use super::placements::{ENVS, Policy};
use crate::fleet::{HUB, apply, ask};
use crate::net::{once_in, one_of};
use crate::oracle::deletions::model::{Flags, Selected};
use crate::script::Failure;

const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1";

fn cluster_path(member: &str) -> String {
    format!("/apis/cluster.kubernetes-fleet.io/v1beta1/memberclusters/{member}")
}

fn eviction_path(placement: &str, member: &str) -> String {
    format!("/apis/{PLACEMENT_API}/clusterresourceplacementevictions/{placement}-from-{member}")
}

impl Sharing {
    pub(crate) fn label_cluster(&self, member: &'static str, env: &'static str) {
        self.edit(&format!("labels {member} with env={env}"), |model| {
            model.cluster(member).envs.push(env);
            // An override that protection holds may or may not react to the new label.
            model.pinned.retain(|(of, _)| *of != member);
        });
        self.patch(
            &cluster_path(member),
            &json!({ "metadata": { "labels": { "env": env, format!("had-{env}"): "true" } } }),
        );
    }

    pub(crate) fn relabel_cluster(&mut self) -> Option<()> {
        let member = self.any_member();
        let old = self.read(|model| model.clusters[member].envs.last().copied())?;
        self.label_cluster(member, ENVS.into_iter().find(|env| *env != old)?);
        Some(())
    }

    /// Taints a cluster and evicts what can be evicted, as `windlass drain` does. Most users uncordon it again.
    pub(crate) async fn drain(&mut self) -> Option<()> {
        let member = self.any_member();
        if !self.read(|model| model.clusters[member].is_tainted) {
            self.edit(&format!("cordons {member}"), |model| {
                model.cluster(member).is_tainted = true;
            });
            let taint =
                json!({ "key": "cordon-key", "value": "cordon-value", "effect": "NoSchedule" });
            self.patch(
                &cluster_path(member),
                &json!({ "spec": { "taints": [taint] } }),
            );
            self.sleep(100, 500).await;
            self.evict_all(member);
            if once_in(&mut self.random, 3) {
                return Some(());
            }
            self.pause().await;
        }
        self.uncordon(member);
        Some(())
    }

    fn evict_all(&self, member: &'static str) {
        let now = clock::monotonic();
        // A hub that has not seen the taint may select the cluster again.
        let sees_taint = self.oracle.state().outages.last_clear(HUB, now) == now;
        let names: Vec<String> = self.read(|model| {
            let evictable = model.live().filter(|(_, placement)| {
                !placement.spec.is_namespaced() && matches!(placement.spec.policy, Policy::All(_))
            });
            evictable.map(|(name, _)| name.clone()).collect()
        });
        for name in names {
            self.edit(&format!("evicts {name} from {member}"), |model| {
                let target = model.placement(&name).targets.get_mut(member).unwrap();
                // An eviction fails if the hub has not created the cluster's binding yet.
                target.evicted = Some(if target.is_bound && sees_taint {
                    Selected::No
                } else {
                    Selected::Maybe
                });
            });
            let eviction = json!({ "apiVersion": PLACEMENT_API, "kind": "ClusterResourcePlacementEviction",
                "spec": { "placementName": name, "clusterName": member, "retry": "WhenAllowed" } });
            self.fleet.apply(&eviction_path(&name, member), &eviction);
        }
    }

    pub(crate) fn uncordon(&self, member: &'static str) {
        self.edit(&format!("uncordons {member}"), |model| {
            model.cluster(member).is_tainted = false;
            for (name, placement) in &mut model.placements {
                placement.targets.get_mut(member).unwrap().evicted = None;
                self.fleet.delete(&eviction_path(name, member));
            }
        });
        self.patch(
            &cluster_path(member),
            &json!({ "spec": { "taints": null } }),
        );
    }

    /// Deletes the CRD of Widgets on the hub, or installs it again.
    pub(crate) async fn toggle_crd(&mut self) -> Option<()> {
        if self.read(|model| model.is_crd_missing) {
            self.install_crd().await;
            return Some(());
        }
        self.any_object(|key| key.kind == Kind::Widget)?;
        self.edit("deletes the CRD of Widgets", |model| {
            (model.is_crd_missing, model.was_crd_deleted) = (true, true);
            for (key, object) in &mut model.objects {
                object.is_lost = key.kind == Kind::Widget;
            }
        });
        self.fleet.delete(WIDGET_CRD);
        Some(())
    }

    pub(crate) async fn install_crd(&mut self) {
        while self.get(WIDGET_CRD).is_some() {
            self.sleep(10, 100).await;
        }
        self.fleet.apply(WIDGET_CRD, &crd(Kind::Widget));
        self.sleep(10, 3000).await;
        self.edit("has installed the CRD of Widgets", |model| {
            model.is_crd_missing = false;
        });
        for (key, object) in self.read(|model| model.objects.clone()) {
            if object.is_lost {
                self.write_object(
                    &key,
                    &Object {
                        is_lost: false,
                        ..object
                    },
                );
            }
        }
    }

    pub(crate) fn change_flags(&mut self) -> Option<()> {
        let all = [
            Flags::Default,
            Flags::EnableWorkload,
            Flags::SkipSecrets,
            Flags::AllowFewKinds,
        ];
        let flags = one_of(&mut self.random, &all);
        self.read(|model| model.flags != flags)
            .then(|| self.restart_with(flags))
    }

    pub(crate) fn restart_with(&self, flags: Flags) {
        self.kill_hubs();
        self.edit(
            &format!("restarts the hub with the flags {flags:?}"),
            |model| model.flags = flags,
        );
    }

    pub(crate) fn is_away(&self, server: &str) -> bool {
        self.troubles.of(server).is_some_and(Failure::is_silent)
    }

    pub(crate) fn refuse_unsigned_images(&self, member: &'static str) {
        if self.is_away(member) {
            return;
        }
        self.edit(&format!("lets {member} refuse unsigned images"), |model| {
            model.cluster(member).refuses = true;
        });
        let rule = json!({ "apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"],
            "resources": ["deployments"] });
        let check = json!({ "message": "the image is not signed",
            "expression": "!object.spec.template.spec.containers[0].image.startsWith('unsigned')" });
        let policy = json!({ "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicy",
            "spec": { "matchConstraints": { "resourceRules": [rule] }, "validations": [check] } });
        let binding = json!({ "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingAdmissionPolicyBinding", "spec": { "policyName": "signed", "validationActions": ["Deny"] } });
        let server = self.fleet.server(member);
        apply(
            server,
            &format!("{ADMISSION}/validatingadmissionpolicies/signed"),
            &policy,
        );
        apply(
            server,
            &format!("{ADMISSION}/validatingadmissionpolicybindings/signed"),
            &binding,
        );
    }

    pub(crate) fn accept_all_images(&self, member: &'static str) {
        if self.read(|model| model.clusters[member].refuses) {
            self.edit(&format!("lets {member} accept all images"), |model| {
                model.cluster(member).refuses = false;
            });
            self.delete_on(
                member,
                &format!("{ADMISSION}/validatingadmissionpolicybindings/signed"),
            );
        }
    }

    /// Creates a foreign PVC in an app's namespace on a cluster. Most such PVCs have a cluster-scoped owner.
    pub(crate) async fn add_foreign_object(&mut self) -> Option<()> {
        let namespaces = self
            .oracle
            .state()
            .seen
            .keys()
            .filter(|(_, key)| key.kind == Kind::Namespace)
            .cloned()
            .collect();
        let (member, namespace) = self
            .pick(namespaces)
            .filter(|(member, _)| !self.is_away(member))?;
        let key = Key::new(
            &namespace.app,
            Kind::Claim,
            &format!("foreign-{}", self.next_number()),
        );
        let mut claim = json!({ "metadata": { "name": key.name }, "spec": claim_spec("manual") });
        let server = self.fleet.server(member);
        let post = |path: &str, object| ask(server, "POST", path, "application/json", object).1;
        let role = json!({ "metadata": { "name": key.name } });
        if !once_in(&mut self.random, 3) {
            let role = post("/apis/rbac.authorization.k8s.io/v1/clusterroles", &role);
            claim["metadata"]["ownerReferences"] = json!([{ "apiVersion": role["apiVersion"], "kind": role["kind"],
                "name": key.name, "uid": role["metadata"]["uid"] }]);
        }
        self.net
            .note(|| format!("USER creates {key} on {member}: {}", claim["metadata"]));
        post(
            &format!("{}/persistentvolumeclaims", namespace.path()),
            &claim,
        );
        self.oracle.state().look(&self.fleet, member);
        // The foreign PVC is at risk only when its Namespace is removed.
        if once_in(&mut self.random, 2) {
            self.sleep(1000, 20_000).await;
            self.delete_any_placement();
        }
        Some(())
    }

    pub(crate) async fn any_outage(&mut self) {
        let member = self.any_member();
        let server = one_of(&mut self.random, &[HUB, member]);
        self.outage(server).await;
    }

    pub(crate) async fn outage(&mut self, server: &'static str) {
        // After five minutes, the hub no longer selects an unreachable cluster.
        let is_long = server != HUB && once_in(&mut self.random, 4);
        let lasts = Duration::from_secs(if is_long { 380 } else { 10 } + self.random.below(80));
        let how = one_of(
            &mut self.random,
            &[Failure::Down, Failure::Hangs, Failure::Cut],
        );
        self.troubles.fail(server, how, lasts).await;
    }
}

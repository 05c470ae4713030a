//! The labels, values and taints of a cluster that has left. They determine which overrides apply, so a cluster that came
//! back without them would get other versions of its running apps.
//!
//! The hub keeps them in a ConfigMap in its own namespace, and not on the cluster: the administrator of a member must
//! not be able to choose its labels, and with them the Secrets that it gets.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use serde::{Deserialize, Serialize};
use windlass_api::member::{Identity, MemberCluster, Taint};
use windlass_api::registry::keys;
use windlass_api::{finalizers, labels, names, values};
use windlass_cluster::{ApiError, Writer};

use super::Members;

/// Key of the record in the ConfigMap.
const KEY: &str = "cluster.json";

/// The labels, taints and identity of a MemberCluster at its deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Former {
    /// The UID of the cluster's namespace `kube-system`, if the hub knew it.
    pub cluster_uid: Option<String>,
    /// The identity of the cluster's agent, or the hub's account.
    pub identity: Identity,
    /// The cluster's labels, except for the label with its name.
    pub labels: BTreeMap<String, String>,
    /// The cluster's taints.
    pub taints: Vec<Taint>,
    /// The cluster's values for variables, by key.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, String>,
}

impl Former {
    fn of(cluster: &MemberCluster) -> Self {
        let mut own = cluster.labels().clone();
        own.remove(labels::MEMBER_NAME);
        Self {
            cluster_uid: cluster.annotations().get(keys::CLUSTER_UID).cloned(),
            identity: cluster.spec.identity.clone(),
            labels: own,
            values: values::entries(cluster)
                .map(|(key, text)| (key.to_owned(), text.to_owned()))
                .collect(),
            taints: cluster.spec.taints.clone().unwrap_or_default(),
        }
    }

    /// The name of the ConfigMap for a cluster.
    #[must_use]
    pub fn name(cluster: &str) -> String {
        format!("windlass-left-{cluster}")
    }

    /// Reads the record for a cluster of that name, if there is one.
    ///
    /// # Errors
    /// See [`ApiError`]; `Rejected` if the record is not valid.
    pub async fn read(hub: &Writer, cluster: &str) -> Result<Option<Self>, ApiError> {
        let Some(stored) = read_record(hub, cluster).await? else {
            return Ok(None);
        };
        let text = stored.data.as_ref().and_then(|data| data.get(KEY));
        serde_json::from_str(text.map_or("", String::as_str)).map_err(|error| {
            ApiError::Rejected(format!(
                "{KEY} in ConfigMap {}/{} is not valid: {error}; correct it, or delete the ConfigMap to let \
                 {cluster} join without its earlier labels and taints",
                names::HUB_NAMESPACE,
                stored.name_any()
            ))
        })
    }

    /// Deletes the record for a cluster of that name, if there is one.
    ///
    /// # Errors
    /// See [`ApiError`].
    pub async fn forget(hub: &Writer, cluster: &str) -> Result<(), ApiError> {
        match read_record(hub, cluster).await? {
            Some(stored) => hub.delete(&stored).await,
            None => Ok(()),
        }
    }

    /// Adds the labels, values and taints whose keys a MemberCluster does not have.
    pub fn restore(&self, cluster: &mut MemberCluster) {
        for (key, value) in &self.labels {
            let entry = cluster.labels_mut().entry(key.clone());
            entry.or_insert_with(|| value.clone());
        }
        for (key, text) in &self.values {
            let entry = cluster
                .annotations_mut()
                .entry(format!("{}{key}", keys::VALUE_PREFIX));
            entry.or_insert_with(|| text.clone());
        }
        let given = cluster.spec.taints.clone().unwrap_or_default();
        for taint in &self.taints {
            if given.iter().all(|given| given.key != taint.key) {
                let taints = cluster.spec.taints.get_or_insert_default();
                taints.push(taint.clone());
            }
        }
    }

    /// Whether a new MemberCluster is the same cluster as the one that left, as far as the hub can tell.
    fn is_same_cluster(&self, cluster: &MemberCluster) -> bool {
        let uid = cluster.annotations().get(keys::CLUSTER_UID);
        if let Some((was, is)) = self.cluster_uid.as_ref().zip(uid) {
            return was == is;
        }
        let (was, is) = (&self.identity, &cluster.spec.identity);
        (&was.kind, &was.namespace, &was.name) == (&is.kind, &is.namespace, &is.name)
    }

    /// Replaces the record for a cluster. A cluster without any of them gets no record.
    async fn write(&self, hub: &Writer, cluster: &str) -> Result<(), ApiError> {
        if self.labels.is_empty() && self.taints.is_empty() && self.values.is_empty() {
            return Self::forget(hub, cluster).await;
        }
        let text = serde_json::to_string_pretty(self)
            .map_err(|error| ApiError::Rejected(error.to_string()))?;
        let data = Some(BTreeMap::from([(KEY.to_owned(), text)]));
        match read_record(hub, cluster).await? {
            Some(live) if live.data == data => Ok(()),
            Some(live) => hub.replace(&ConfigMap { data, ..live }).await.map(drop),
            None => {
                let mut new = ConfigMap {
                    data,
                    ..ConfigMap::default()
                };
                new.metadata.name = Some(Self::name(cluster));
                new.metadata.namespace = Some(names::HUB_NAMESPACE.to_owned());
                hub.create(&new).await.map(drop)
            }
        }
    }
}

async fn read_record(hub: &Writer, cluster: &str) -> Result<Option<ConfigMap>, ApiError> {
    hub.get(Some(names::HUB_NAMESPACE), &Former::name(cluster))
        .await
}

impl Members {
    /// Records the labels and taints of a cluster before its MemberCluster disappears. A rejection must not keep the
    /// cluster from leaving: the hub's namespace may be being deleted, too.
    pub(super) async fn save_former_record(&self, cluster: &MemberCluster) -> Result<(), ApiError> {
        let (former, name) = (Former::of(cluster), cluster.name_any());
        match former.write(&self.writer, &name).await {
            Err(ApiError::Rejected(why) | ApiError::NotFound(why)) => {
                tracing::warn!(
                    labels = ?former.labels,
                    taints = ?former.taints,
                    error = why,
                    "can't record the labels and taints of cluster {name}; if it joins again, set them with \
                     the flags --label and --taint"
                );
                Ok(())
            }
            result => result,
        }
    }

    /// The record for a MemberCluster that somebody has just created without `join`. If the hub has no credentials
    /// for it yet, `join` follows, and that can tell whether it is the same cluster.
    pub(super) async fn load_former_record(
        &self,
        cluster: &MemberCluster,
    ) -> Result<Option<Former>, ApiError> {
        let name = cluster.name_any();
        if finalizers::has(cluster, labels::MEMBER_FINALIZER)
            || cluster.is_push() && !self.has_credentials(&name)
        {
            return Ok(None);
        }
        match Former::read(&self.writer, &name).await {
            Ok(former) => Ok(former.filter(|former| former.is_same_cluster(cluster))),
            Err(ApiError::Rejected(error)) => {
                tracing::warn!(error, "can't read the cluster's earlier labels and taints");
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_api::registry::keys::CLUSTER_UID;

    use super::*;

    fn cluster(metadata: &Value, user: &str, taints: &[(&str, &str)]) -> MemberCluster {
        let taint = |(key, value): &(&str, &str)| json!({"key": key, "value": value, "effect": "NoSchedule"});
        let taints: Vec<Value> = taints.iter().map(taint).collect();
        let spec = json!({"identity": {"kind": "User", "name": user}, "taints": taints});
        serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
    }

    #[test]
    fn restored_labels_and_taints_do_not_replace_new_ones() {
        let old = json!({"labels": {"env": "prod", "zone": "a", labels::MEMBER_NAME: "east"}});
        let former = Former::of(&cluster(&old, "u", &[("gpu", "1"), ("team", "x")]));
        let mut new = cluster(&json!({"labels": {"zone": "b"}}), "u", &[("gpu", "2")]);
        former.restore(&mut new);
        let both = json!({"labels": {"env": "prod", "zone": "b"}});
        assert_eq!(new, cluster(&both, "u", &[("gpu", "2"), ("team", "x")]));
    }

    #[test]
    fn rejoining_cluster_is_recognized_by_uid_or_else_identity() {
        let known = |uid: &str| json!({"annotations": {CLUSTER_UID: uid}});
        let former = Former::of(&cluster(&known("a"), "u", &[]));
        for (metadata, user, expected) in [
            (known("a"), "other", true),
            (known("b"), "u", false),
            (json!({}), "u", true),
            (json!({}), "other", false),
        ] {
            let new = cluster(&metadata, user, &[]);
            assert_eq!(former.is_same_cluster(&new), expected, "{metadata} {user}");
        }
    }
}

//! Which placement a plan is about, and which others are applied with it.

use std::collections::BTreeSet;

use kube::Client;
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::registry::keys::ADDON;
use windlass_frontend::Failure;
use windlass_frontend::objects::existing;

use super::files::Others;
use super::proposal::{RequestedPlacement, identify_placement};

/// The input of a plan.
pub struct Input {
    /// The placement that the plan is about.
    pub(crate) subject: RequestedPlacement,
    /// The other placements in the manifest. They may take over the subject's objects.
    pub(crate) others: Vec<RequestedPlacement>,
    /// Whether the plan previews the deletion of the placement.
    pub(crate) deletes: bool,
    /// The classes, strategies and Addons in the manifest.
    pub(crate) for_gates: Others,
}

impl Input {
    /// The placement that the plan is about.
    pub fn key(&self) -> &ObjectKey {
        &self.subject.key
    }

    /// Adds the classes, strategies and Addons that are applied with the placement.
    #[must_use]
    pub fn with(mut self, others: Others) -> Self {
        self.for_gates = others.with_default_namespace(&self.subject.key.namespace);
        self
    }

    /// Creates the input for a change of a placement. Without a name, picks the only placement in the manifests, or the
    /// only existing one: a new one deletes nothing. `default_namespace` is for a ResourcePlacement that has none.
    pub async fn change(
        client: &Client,
        mut manifests: Vec<Value>,
        name: Option<&str>,
        namespace: Option<&str>,
        default_namespace: &str,
    ) -> Result<Self, Failure> {
        // The placements of rendered Addons may be among the manifests.
        let is_beside = name.is_some_and(|name| {
            manifests.iter().all(|it| it["metadata"]["name"] != name)
                && manifests
                    .iter()
                    .any(|it| !it["metadata"]["labels"][ADDON].is_null())
        });
        if let Some(name) = name.filter(|_| is_beside) {
            let key = ObjectKey::namespaced(namespace.unwrap_or_default(), name);
            return Ok(Self::select_from(
                key,
                parse_placements(manifests, default_namespace)?,
            ));
        }
        if manifests.len() < 2 {
            let subject = identify_placement(manifests.pop(), name, namespace, default_namespace)?;
            return Ok(Self::of(subject, Vec::new()));
        }
        let mut others = parse_placements(manifests, namespace.unwrap_or(default_namespace))?;
        let at = match name {
            Some(name) => {
                let key = ObjectKey::namespaced(namespace.unwrap_or_default(), name);
                let at = others.iter().position(|wanted| wanted.key == key);
                at.ok_or_else(|| format!("the manifest does not contain placement {key}"))?
            }
            None => index_of_only_existing(client, &others).await?,
        };
        Ok(Self::of(others.remove(at), others))
    }

    /// The input for one of several placements that are applied together, or for an existing one beside them.
    pub(super) fn select_from(key: ObjectKey, mut others: Vec<RequestedPlacement>) -> Self {
        let at = others.iter().position(|it| it.key == key);
        let unchanged = RequestedPlacement {
            key,
            manifest: None,
        };
        Self::of(at.map_or(unchanged, |at| others.remove(at)), others)
    }

    fn of(subject: RequestedPlacement, others: Vec<RequestedPlacement>) -> Self {
        Self {
            subject,
            others,
            deletes: false,
            for_gates: Others::default(),
        }
    }

    /// Creates the input for deleting the named placement after the manifests are applied.
    pub fn deletion(
        manifests: Vec<Value>,
        name: Option<&str>,
        namespace: Option<&str>,
        default_namespace: &str,
    ) -> Result<Self, Failure> {
        let key = identify_placement(None, name, namespace, default_namespace)?.key;
        let others = parse_placements(manifests, namespace.unwrap_or(default_namespace))?;
        Ok(Self {
            deletes: true,
            ..Self::select_from(key, others)
        })
    }
}

pub(super) fn parse_placements(
    manifests: Vec<Value>,
    default_namespace: &str,
) -> Result<Vec<RequestedPlacement>, Failure> {
    let mut keys = BTreeSet::new();
    let one = |manifest| {
        let wanted = identify_placement(Some(manifest), None, None, default_namespace)?;
        match keys.insert(wanted.key.clone()) {
            true => Ok(wanted),
            false => Err(format!("the manifest contains placement {} twice", wanted.key).into()),
        }
    };
    manifests.into_iter().map(one).collect()
}

async fn index_of_only_existing(
    client: &Client,
    all: &[RequestedPlacement],
) -> Result<usize, Failure> {
    let mut found = Vec::new();
    for (at, wanted) in all.iter().enumerate() {
        found.extend(existing(client, &wanted.key).await?.map(|_| at));
    }
    match found[..] {
        [at] => Ok(at),
        _ => Err(format!(
            "the manifest contains {} placements, and {} of them exist; name the one to preview: windlass plan NAME \
             -f FILE",
            all.len(),
            found.len()
        )
        .into()),
    }
}

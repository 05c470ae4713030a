//! Objects and fields that the selectors match but that clusters don't get, each with its reason.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use windlass_api::text;
use windlass_objects::manifest::ManifestId;

/// How many objects a note names for each reason.
const NAMED: usize = 5;

/// Why clusters don't get an object or a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Reason {
    /// The latest version was made by other rules, such as KubeFleet's, which left out the object or field.
    EarlierRules,
    /// The field is a cluster IP that its author may have left empty.
    UnclearAddress,
    /// The field is a node port that the hub's cluster may have allocated.
    UnclearPort,
    /// The object is a PersistentVolumeClaim, and the hub's cluster runs its own workloads.
    HubWorkloads,
    /// Objects of this kind are not placed.
    Kind,
    /// The object contains the credentials of a member cluster.
    Credentials,
    /// The object has the values that an envelope refers to.
    Values,
    /// The hub needs an object of this name on the clusters.
    HubsOwn,
    /// The field is a list of finalizers.
    Finalizers,
    /// The field's value is valid on one cluster only.
    OneCluster,
    /// The object is Helm's record of a release.
    HelmRelease,
    /// The object is an envelope that an Addon owns, and not part of this placement's render.
    OfAddon,
    /// A controller on the hub has created the object.
    ByController,
    /// Every cluster has such an object.
    Everywhere,
    /// The object is being deleted.
    Deleting,
    /// The object is an envelope from `windlass place` that the placement doesn't list with this content.
    OfApp,
    /// The object belongs to the app, and no selector matches it.
    NotSelected,
    /// The object applies the placement, or is a source or a Secret for that.
    OfTool,
    /// The object may belong to an applier or a source that does not exist.
    MaybeOfTool,
    /// The object is a hook of Argo CD or Helm.
    ToolHook,
}

impl Reason {
    /// The reason in words, with advice if there is any.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::EarlierRules => {
                "another hub made this version without all that you wrote; change any selected object to make a \
                 new version"
            }
            Self::UnclearAddress => {
                "after a server-side apply, the hub can't tell whether you chose the address; to place it, set \
                 spec.clusterIPs too"
            }
            Self::UnclearPort => {
                "after kubectl edit or patch, the hub can't tell whether you chose the node port; to place it, set it \
                 with kubectl apply"
            }
            Self::HubWorkloads => {
                "the hub's flag --enable-workload excludes claims; put them into an envelope to place them"
            }
            Self::Kind => {
                "the hub doesn't place this kind; see its flags --allowed-propagating-apis and \
                 --skipped-propagating-apis"
            }
            Self::Credentials => "credentials of a member cluster stay on the hub",
            Self::Values => "these values are placed with their app",
            Self::HubsOwn => "the hub itself uses this name on member clusters",
            Self::Finalizers => {
                "finalizers are for the hub's controllers; use an envelope or an override to place them"
            }
            Self::OneCluster => "the value is valid on one cluster only",
            Self::HelmRelease => {
                "Helm's record describes a release on the hub; select it by name to place it"
            }
            Self::OfAddon => "an Addon owns the envelope, and decides where it is placed",
            Self::ByController => {
                "a controller on the hub created it; each cluster creates its own"
            }
            Self::Everywhere => "each cluster has its own",
            Self::Deleting => "it is being deleted on the hub",
            Self::OfApp => "only the placement that lists its content places this envelope",
            Self::OfTool => {
                "it belongs to the GitOps tool on the hub; to place it, select it by name or put it into an envelope"
            }
            Self::MaybeOfTool => {
                "it may belong to Flux, and the Kustomization or HelmRelease in the placement's labels, or its source, \
                 is missing; create that, or remove those labels"
            }
            Self::ToolHook => {
                "a hook of Argo CD or Helm is for the hub; to run it on the clusters, put it into an envelope and \
                 annotate it with windlass.dev/hook"
            }
            Self::NotSelected => {
                "it belongs to the app, but is not selected; unless the clusters have it, add a selector for it"
            }
        }
    }

    /// Whether a person probably wrote the omitted object or field, so that the status must mention it.
    #[must_use]
    pub const fn is_surprising(self) -> bool {
        !matches!(
            self,
            Self::HelmRelease
                | Self::OfAddon
                | Self::OfApp
                | Self::ByController
                | Self::Everywhere
                | Self::Deleting
        )
    }
}

/// An object or a field that clusters don't get.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LeftOut {
    /// Why clusters don't get the object or field.
    pub reason: Reason,
    /// Identifier of the object.
    pub id: ManifestId,
    /// The field, such as `metadata.finalizers`; none means the whole object.
    pub field: Option<String>,
}

impl LeftOut {
    /// An entry for an object that is left out entirely.
    #[must_use]
    pub const fn object(id: ManifestId, reason: Reason) -> Self {
        Self {
            reason,
            id,
            field: None,
        }
    }
}

impl fmt::Display for LeftOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.field {
            Some(field) => write!(f, "{field} of {}", self.id),
            None => self.id.fmt(f),
        }
    }
}

/// The note for a placement's status; none if there is nothing to mention.
#[must_use]
pub fn note<'a>(all: impl Iterator<Item = &'a LeftOut>) -> Option<String> {
    let mut by_reason: BTreeMap<Reason, Vec<&LeftOut>> = BTreeMap::new();
    for left_out in all {
        by_reason.entry(left_out.reason).or_default().push(left_out);
    }
    let groups = by_reason.into_iter().map(|(reason, all)| {
        let objects = match reason {
            // Readers of a placement must not learn where credentials are.
            Reason::Credentials => text::count(all.len(), "Secret"),
            _ => text::some_of(all, NAMED),
        };
        format!("{objects} ({})", reason.text())
    });
    let groups: Vec<String> = groups.collect();
    (!groups.is_empty()).then(|| format!("left out: {}", groups.join(", ")))
}

//! An AppliedWork with the fields that its released type lacks.

use std::borrow::Cow;
use std::ops::Deref;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube_core::Resource;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{AppliedResourceMeta, AppliedWork, AppliedWorkSpec, AppliedWorkStatus};
use crate::extension::work::AppliedWorkExtension;

/// An AppliedWork with all its fields.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ExtendedAppliedWork {
    /// The released fields.
    pub work: AppliedWork,
    /// The rest of the status.
    pub extension: AppliedWorkExtension,
}

impl From<AppliedWork> for ExtendedAppliedWork {
    fn from(work: AppliedWork) -> Self {
        let extension = AppliedWorkExtension::default();
        Self { work, extension }
    }
}

impl Deref for ExtendedAppliedWork {
    type Target = AppliedWork;

    fn deref(&self) -> &AppliedWork {
        &self.work
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct StoredAppliedWork<'a> {
    #[serde(skip_deserializing)]
    api_version: Cow<'a, str>,
    #[serde(skip_deserializing)]
    kind: Cow<'a, str>,
    metadata: Cow<'a, ObjectMeta>,
    spec: Cow<'a, AppliedWorkSpec>,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<StoredAppliedStatus<'a>>,
}

/// Repeats the released fields, because serde would buffer the whole inventory if they were flattened.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct StoredAppliedStatus<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    applied_resources: Option<Cow<'a, [AppliedResourceMeta]>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    digest: Option<Cow<'a, str>>,
    #[serde(flatten)]
    extension: Cow<'a, AppliedWorkExtension>,
}

impl Serialize for ExtendedAppliedWork {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let stored = StoredAppliedWork {
            api_version: Self::api_version(&()),
            kind: Self::kind(&()),
            metadata: Cow::Borrowed(&self.metadata),
            spec: Cow::Borrowed(&self.spec),
            status: self.status.as_ref().map(|status| StoredAppliedStatus {
                applied_resources: status.applied_resources.as_deref().map(Cow::Borrowed),
                digest: status.digest.as_deref().map(Cow::Borrowed),
                extension: Cow::Borrowed(&self.extension),
            }),
        };
        stored.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ExtendedAppliedWork {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored = StoredAppliedWork::deserialize(deserializer)?;
        let mut extended = Self::from(AppliedWork {
            metadata: stored.metadata.into_owned(),
            spec: stored.spec.into_owned(),
            status: None,
        });
        if let Some(status) = stored.status {
            extended.extension = status.extension.into_owned();
            extended.work.status = Some(AppliedWorkStatus {
                applied_resources: status.applied_resources.map(Cow::into_owned),
                digest: status.digest.map(Cow::into_owned),
            });
        }
        Ok(extended)
    }
}

impl Resource for ExtendedAppliedWork {
    type DynamicType = ();
    type Scope = <AppliedWork as Resource>::Scope;

    fn kind((): &()) -> Cow<'_, str> {
        AppliedWork::kind(&())
    }

    fn group((): &()) -> Cow<'_, str> {
        AppliedWork::group(&())
    }

    fn version((): &()) -> Cow<'_, str> {
        AppliedWork::version(&())
    }

    fn plural((): &()) -> Cow<'_, str> {
        AppliedWork::plural(&())
    }

    fn meta(&self) -> &ObjectMeta {
        &self.work.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.work.metadata
    }
}

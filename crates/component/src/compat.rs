//! Released items that the product no longer uses. They only keep existing programs compiling.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use crate::Error;
use crate::controller::references::{Kind, ReferenceWatches};
use crate::owner::{OwnedBy, Owner};

impl Error {
    /// The former name of [`Self::is_transient`].
    #[deprecated(note = "use `is_transient`")]
    #[must_use]
    pub fn passes(&self) -> bool {
        self.is_transient()
    }
}

impl Owner {
    /// The former name of [`Self::owned_by`].
    #[deprecated(note = "use `owned_by`")]
    #[must_use]
    pub fn whose(&self, meta: &ObjectMeta) -> OwnedBy {
        self.owned_by(meta)
    }
}

impl ReferenceWatches {
    /// The former name of [`Self::is_healthy`].
    #[deprecated(note = "use `is_healthy`")]
    #[must_use]
    pub fn tells(&self, kind: Kind) -> bool {
        self.is_healthy(kind)
    }
}

pub(crate) mod root {

    /// The former name of [`backoff`](crate::backoff).
    pub use crate::backoff as ladder;
    /// The former name of [`decision`](crate::decision).
    pub use crate::decision as look;
}

pub(crate) mod backoff {

    /// The former name of `Backoff`.
    pub use crate::backoff::Backoff as Ladder;
}

pub(crate) mod load {
    use windlass_cluster::Writer;

    use crate::Error;
    use crate::reference::Referrer;
    use crate::reference::load::{Loaded, Loaders, MAX_REFERENCES, load_for};
    use crate::reference::walk::Found;

    /// The former name of [`MAX_REFERENCES`].
    #[deprecated(note = "use `MAX_REFERENCES`")]
    pub const MOST: usize = MAX_REFERENCES;

    /// As [`load_for`], without access to the component.
    ///
    /// # Errors
    /// See [`load_for`].
    pub async fn load(
        found: &[Found],
        loaders: &Loaders,
        reader: &Writer,
        namespace: &str,
        is_deleting: bool,
    ) -> Result<Loaded, Error> {
        let referrer = Referrer::new(namespace, None);
        load_for(found, loaders, reader, referrer, is_deleting).await
    }
}

pub(crate) mod owner {

    /// The former name of `OwnedBy`.
    pub use crate::owner::OwnedBy as Whose;
}

pub(crate) mod ready {
    use jiff::Timestamp;
    use kube::api::DynamicObject;
    use windlass_member::manifest::ManifestId;

    use crate::ready::{Readiness, readiness, readiness_changed};

    /// The former name of [`Readiness`].
    pub use crate::ready::Readiness as Stand;

    /// The former name of [`readiness`].
    #[deprecated(note = "use `readiness`")]
    #[must_use]
    pub fn stand(id: &ManifestId, live: &DynamicObject, now: Timestamp) -> Readiness {
        readiness(id, live, now)
    }

    /// The former name of [`readiness_changed`].
    #[deprecated(note = "use `readiness_changed`")]
    #[must_use]
    pub fn stands_otherwise(id: &ManifestId, old: &DynamicObject, new: &DynamicObject) -> bool {
        readiness_changed(id, old, new)
    }
}

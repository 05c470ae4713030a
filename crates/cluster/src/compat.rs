//! Released items that the product no longer uses. They only keep existing programs compiling.

use std::path::Path;

use k8s_openapi::api::coordination::v1::Lease;

use crate::clock::Instant;
use crate::lease::step::LeaseState;
use crate::process::{Identity, ProcessError, Setup};
use crate::{ConnectOptions, Discovery, kubeconfig};

impl Discovery {
    /// The former name of [`Self::generation`].
    #[deprecated(note = "use `generation`")]
    #[must_use]
    pub fn news(&self) -> u64 {
        self.generation()
    }
}

impl LeaseState {
    /// The former name of [`Self::observe`].
    #[deprecated(note = "use `observe`")]
    pub fn looked(&mut self, lease: Option<Lease>, at: Instant) {
        self.observe(lease, at);
    }

    /// The former name of [`Self::invalidate`].
    #[deprecated(note = "use `invalidate`")]
    pub fn news(&mut self) {
        self.invalidate();
    }
}

impl Setup {
    /// Connects. Without a path, [`kubeconfig::find`] chooses the cluster.
    ///
    /// # Errors
    /// The kubeconfig is not usable.
    pub async fn connect(
        identity: Identity,
        path: Option<&Path>,
        connection: ConnectOptions,
    ) -> Result<Self, ProcessError> {
        Self::connect_to(
            identity,
            &kubeconfig::Files::of_process(path, None),
            connection,
        )
        .await
    }
}

pub(crate) mod lease {

    pub use crate::gate;
}

pub(crate) mod signals {
    use crate::signals::shutdown_signal;

    /// The former name of [`shutdown_signal`].
    ///
    /// # Errors
    /// The signals can't be handled.
    #[deprecated(note = "use `shutdown_signal`")]
    pub fn told_to_end() -> std::io::Result<impl Future<Output = ()> + Send> {
        shutdown_signal()
    }
}

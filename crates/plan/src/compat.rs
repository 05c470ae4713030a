//! Released items that the product no longer uses. They only keep existing programs compiling.

pub mod placement;

use windlass_api::member::MemberCluster;
use windlass_render::data::DataRetention;
use windlass_render::deletion::{Cause, Want};
use windlass_status::digest::Digest;

use self::former::Rules;
use crate::selection::former::{Edition, Former};
use crate::works::agent::question::Facts;
use crate::works::agent::{AgentKind, DeliveryKind};

impl Facts {
    /// The facts about an object that is not kept.
    #[must_use]
    pub const fn new(cause: Cause, wants: Vec<Want>) -> Self {
        Self {
            cause,
            wants,
            is_kept: false,
            keeps_inherited: false,
            retention: DataRetention::Off,
            is_deleted_on_hub: false,
        }
    }
}

impl AgentKind {
    /// The agent of a cluster; none in push mode. A restored MemberCluster may have no report, and then the agent's
    /// account decides.
    #[must_use]
    pub fn of_cluster(cluster: &MemberCluster) -> Option<Self> {
        match DeliveryKind::of(cluster) {
            DeliveryKind::Push => None,
            DeliveryKind::WindlassAgent => Some(Self::Windlass),
            DeliveryKind::KubeFleetAgent => Some(Self::KubeFleet),
        }
    }
}

impl Former {
    /// As [`Self::in_edition`], for [`Rules`].
    #[deprecated(note = "use `in_edition`")]
    pub fn by(&self, rules: Rules, today: Digest) -> Option<Digest> {
        let edition = match rules {
            Rules::First => Edition::First,
            Rules::Second => Edition::Second,
            Rules::Latest => Edition::Latest,
        };
        self.in_edition(edition, today)
    }
}

pub(crate) mod clock {
    use windlass_api::binding::BindingStatus;
    use windlass_api::scoped::Binding;
    use windlass_status::digest::Digest;

    use crate::binding_status::clock::{Terms, after_transient_error};

    /// The former name of [`after_transient_error`].
    #[deprecated(note = "use `after_transient_error`")]
    #[must_use]
    pub fn trouble(
        binding: &Binding,
        digest: Digest,
        why: &str,
        terms: &Terms,
    ) -> Option<BindingStatus> {
        after_transient_error(binding, digest, why, terms)
    }
}

pub(crate) mod former {
    use windlass_api::scoped::SnapshotMeta;

    use crate::selection::former::Edition;

    /// Rules of a snapshot. Unlike [`Edition`], this can't tell the third rules from later ones.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Rules {
        /// The rules of KubeFleet and of early hubs ([`Edition::First`]).
        First,
        /// The rules that also place what software other than Kubernetes has written ([`Edition::Second`]).
        Second,
        /// Any later rules.
        Latest,
    }

    impl Rules {
        /// Reads the rules from the master of a snapshot.
        #[deprecated(note = "use `Edition::of`")]
        pub fn of(master: Option<&SnapshotMeta>) -> Self {
            match Edition::of(master) {
                Edition::First => Self::First,
                Edition::Second => Self::Second,
                Edition::Third | Edition::Latest => Self::Latest,
            }
        }
    }
}

pub(crate) mod missing {
    use crate::overrides::missing::StoreFailure;

    /// The former name of [`StoreFailure`].
    #[deprecated(note = "use `StoreFailure`")]
    pub type Trouble = StoreFailure;
}

pub(crate) mod permission {
    use windlass_api::scoped::Binding;

    use crate::effect::Effect;
    use crate::record::OVERRIDES_MAY;

    /// Records the permitted effect on a binding.
    pub fn grant(binding: &mut Binding, effect: Option<Effect>) {
        OVERRIDES_MAY.set(binding, effect.as_ref());
    }
}

pub(crate) mod removal {
    use windlass_api::placement::RolloutStrategy;
    use windlass_api::scoped::Binding;

    use crate::record::{AbandonMarker, DELETE_STRATEGY};
    use crate::removal::wants_abandon;

    /// Records a placement's strategy on one of its bindings.
    pub fn note(binding: &mut Binding, strategy: Option<&RolloutStrategy>) {
        DELETE_STRATEGY.set(binding, wants_abandon(strategy).then_some(&AbandonMarker));
    }
}

//! The taint that `drain` sets and `uncordon` removes.

use windlass_api::labels;
use windlass_api::member::Taint;
use windlass_api::placement::TaintEffect;

/// The taint of a cluster that is drained.
pub fn cordon_taint() -> Taint {
    Taint {
        key: labels::CORDON_KEY.to_owned(),
        value: Some(labels::CORDON_VALUE.to_owned()),
        effect: TaintEffect::NoSchedule,
    }
}

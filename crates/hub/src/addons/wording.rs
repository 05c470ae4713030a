//! Messages about the placement of an Addon. A condition names it. A summary names only a placement of the user,
//! because commands show an Addon and its own placement as one app.

use kube::ResourceExt;
use windlass_addons::placed::Message;
use windlass_api::addon::Addon;
use windlass_api::scoped::Placement;

use crate::caches::addons::addon_placement_name;

/// The placement that a message is about.
pub(super) struct PlacementSubject {
    name: String,
    /// The hub has created it for an Addon.
    is_own: bool,
}

impl PlacementSubject {
    pub(super) fn of(placement: &Placement) -> Self {
        let owners = placement.owner_references();
        Self {
            name: placement.name_any(),
            is_own: owners.iter().any(|it| it.kind == "Addon"),
        }
    }

    pub(super) fn of_addon(addon: &Addon) -> Self {
        Self {
            name: addon_placement_name(addon),
            is_own: addon.spec.placement.reference.is_none(),
        }
    }

    /// A sentence that starts with the placement.
    pub(super) fn sentence(&self, rest: &str) -> Message {
        let mut message = Message::from(format!("ClusterResourcePlacement {} {rest}", self.name));
        if self.is_own {
            message.plain = format!("Its placement {rest}");
        }
        message
    }

    /// What the placement reports.
    pub(crate) fn quote(&self, text: &str) -> Message {
        Message {
            full: format!("ClusterResourcePlacement {}: {text}", self.name),
            plain: text.to_owned(),
        }
    }

    /// Adds the command that shows the details. For its own placement, the status of an Addon has them already.
    pub(crate) fn with_hint(&self, message: &Message) -> Message {
        let hinted = |text| format!("{text}; see windlass status {}", self.name);
        Message {
            full: hinted(&message.full),
            plain: match self.is_own {
                true => message.plain.clone(),
                false => hinted(&message.plain),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_names_only_a_placement_of_the_user() {
        for (is_own, sentence, quote) in [
            (true, "Its placement waits", "Slow"),
            (
                false,
                "ClusterResourcePlacement p waits",
                "Slow; see windlass status p",
            ),
        ] {
            let subject = PlacementSubject {
                name: "p".to_owned(),
                is_own,
            };
            assert_eq!(subject.sentence("waits").plain, sentence);
            let quoted = subject.with_hint(&subject.quote("Slow"));
            assert_eq!(quoted.plain, quote);
            assert_eq!(
                quoted.full,
                "ClusterResourcePlacement p: Slow; see windlass status p"
            );
        }
    }
}

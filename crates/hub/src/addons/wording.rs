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
    /// The Addon for which the hub has created it.
    owner: Option<String>,
}

impl PlacementSubject {
    pub(super) fn of(placement: &Placement) -> Self {
        let owner = placement
            .owner_references()
            .iter()
            .find(|it| it.kind == "Addon");
        Self {
            name: placement.name_any(),
            owner: owner.map(|it| it.name.clone()),
        }
    }

    pub(super) fn of_addon(addon: &Addon) -> Self {
        let is_own = addon.spec.placement.reference.is_none();
        Self {
            name: addon_placement_name(addon),
            owner: is_own.then(|| addon.name_any()),
        }
    }

    /// A sentence that starts with the placement.
    pub(super) fn sentence(&self, rest: &str) -> Message {
        let mut message = Message::from(format!("ClusterResourcePlacement {} {rest}", self.name));
        if self.owner.is_some() {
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

    /// Adds the command that shows the details.
    pub(crate) fn with_hint(&self, message: &Message) -> Message {
        let app = self.owner.as_ref().unwrap_or(&self.name);
        Message {
            full: format!("{}; see windlass status {}", message.full, self.name),
            plain: format!("{}; see windlass status {app}", message.plain),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_names_only_a_placement_of_the_user() {
        for (owner, sentence, quote) in [
            (
                Some("web"),
                "Its placement waits",
                "Slow; see windlass status web",
            ),
            (
                None,
                "ClusterResourcePlacement p waits",
                "Slow; see windlass status p",
            ),
        ] {
            let subject = PlacementSubject {
                name: "p".to_owned(),
                owner: owner.map(str::to_owned),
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

//! The part of the ending that concerns data: the operator that it needs, what may stay, and what a status says of it.

use serde_json::json;

use super::course::Sharing;
use super::objects::{Key, Kind, OPERATOR, is_terminating, owners_of};
use super::placements::{Policy, Protection, Scope, Spec};
use crate::fleet::ask;
use crate::oracle::data::reported_claims;
use crate::oracle::deletions::State;
use crate::oracle::deletions::finding::{Class, Finding};
use crate::oracle::deletions::model::{Model, Reason, Selected, Spot};

impl Sharing {
    /// Replaces the operator's placements if a placement needs the operator on a cluster that they don't select.
    pub(crate) fn provide_operator(&mut self) {
        let needed = |model: &Model, member: &str| {
            model.live().any(|(_, placement)| {
                let target = &placement.targets[member];
                placement.spec.app != OPERATOR
                    && target.ever.iter().any(|key| key.kind == Kind::Database)
                    && (target.selected != Selected::No
                        || placement.may_hold_policy()
                        || placement.spec.protection == Protection::All)
            })
        };
        let clusters = self.fleet.members().into_iter();
        let clusters = Vec::from_iter(clusters.filter(|it| self.read(|model| needed(model, it))));
        let stays = self.read(|model| model.demands().stays);
        let has =
            |member: &&'static str| stays.get(&(*member, Key::operator())) == Some(&Reason::Wanted);
        if clusters.iter().all(has) {
            return;
        }
        let former = self.names(|placement| placement.is_live() && placement.spec.app == OPERATOR);
        self.create_placement(Spec::new(OPERATOR, Scope::Whole, Policy::Fixed(clusters)));
        for name in former {
            self.unprotect(&name);
            self.delete_placement(&name);
        }
    }

    /// Removes the finalizers that the operator added while its own deletion was under way. No hub can prevent those,
    /// but a status must name them.
    pub(crate) fn finalize_stranded(&self) {
        let stranded = self.oracle.state().stranded.clone();
        for (member, key) in stranded {
            let (server, type_) = (self.fleet.server(member), "application/merge-patch+json");
            let patch = json!({ "metadata": { "finalizers": null } });
            let databases = server.objects(&Kind::Database.resource());
            let mut hanging = databases.iter().filter(|it| is_terminating(it));
            if hanging.any(|it| Key::of(Kind::Database, it).as_ref() == Some(&key))
                && self.is_named(member, &key)
            {
                self.net
                    .note(|| format!("USER finalizes {key} on {member}"));
                ask(server, "PATCH", &key.path(), type_, &patch);
            }
        }
    }

    /// Finds an object whose deletion does not finish.
    pub(crate) fn hanging(&self) -> Option<Finding> {
        let kinds = [
            (Kind::Database, Class::OperatorDeletedFirst),
            (Kind::Definition, Class::Other),
            (Kind::Namespace, Class::Other),
        ];
        kinds.into_iter().find_map(|(kind, class)| {
            self.fleet.members().into_iter().find_map(|member| {
                let all = self.fleet.server(member).objects(&kind.resource());
                let key = Key::of(kind, all.iter().find(|it| is_terminating(it))?)?;
                let text = format!("{key} is still being deleted on {member}");
                Some(Finding::new(class, text))
            })
        })
    }

    /// Finds named data that is still there, or a claim about which its cluster's status is wrong.
    pub(super) fn wrong_data(&self, state: &State, app: &str) -> Option<Finding> {
        let mut doomed = state.model.doomed.iter();
        if let Some((member, key)) =
            doomed.find(|it| it.1.app == app && state.seen.contains_key(it))
        {
            let text = format!("{key} is still on {member}, although a user has named it");
            return Some(Finding::new(Class::NamedDataStays, text));
        }
        self.fleet.members().into_iter().find_map(|member| {
            let reported = reported_claims(&self.fleet, member);
            let names = reported
                .iter()
                .filter_map(|it| it.strip_prefix(app)?.strip_prefix('/'));
            let reported = Vec::from_iter(names.map(|it| Key::new(app, Kind::Claim, it)));
            let is_left = |key: &Key| {
                let holder = state.seen.get(&(member, key.holder()));
                state
                    .seen
                    .get(&(member, key.clone()))
                    .is_some_and(|it| it.bound.is_some())
                    && holder.is_none_or(|it| owners_of(&it.object).is_empty())
            };
            // The status may name the claims of others in a Namespace that is left.
            let is_missing = |key: &&Key| {
                (key.app == app && key.kind == Kind::Claim && !key.is_foreign())
                    && !state.model.was_orphaned(member, &key.holder())
                    && is_left(key)
                    && !reported.contains(key)
            };
            let keys = state.seen.keys().filter(|it| it.0 == member);
            let missing = keys.map(|it| &it.1).find(is_missing);
            let key = missing.or(reported.iter().find(|it| !is_left(it)))?;
            let text = format!("the status of {member} is wrong about {key}: {reported:?}");
            Some(Finding::new(Class::WrongLeftData, text))
        })
    }
}

/// Whether an object that nobody wants may stay for the sake of data, or of the objects of others.
pub(super) fn stays_for_data(state: &State, spot: &Spot) -> bool {
    let ((member, key), seen) = (spot, &state.seen[spot]);
    let is_database = |(of, key): &Spot| of == member && key.kind == Kind::Database;
    let is_operator = [Key::operator(), Key::definition()].contains(key);
    // Each Database needs its own reason to stay.
    is_operator && state.seen.keys().any(is_database) || seen.bound.is_some() || seen.is_needed
}

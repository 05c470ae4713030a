//! The part of the ending that concerns data: the operator that it needs, and the end of its retention.

use std::time::Duration;

use jiff::Timestamp;
use serde_json::json;
use windlass_cluster::clock;

use super::course::Sharing;
use super::objects::{Key, Kind, OPERATOR, is_terminating, owners_of};
use super::placements::{Policy, Protection, Scope, Spec};
use crate::fleet::ask;
use crate::oracle::deletions::finding::{Class, Finding};
use crate::oracle::deletions::model::{Model, Reason, Selected, Spot};
use crate::oracle::deletions::{RETENTION, State};

const RETAINED_SINCE: &str = "windlass.dev/retained-since";
/// Hubs and agents restart this long before the last deadline, so that only a timer can make them meet it.
const LEAD: Duration = Duration::from_secs(45);

impl Sharing {
    /// Lets every retention end. The annotations on the clusters can only shorten the time that this skips.
    pub(crate) fn end_retention(&self) {
        let mut state = self.oracle.state();
        let starts = state.seen.values().filter_map(|seen| {
            let since = seen.object["metadata"]["annotations"][RETAINED_SINCE].as_str()?;
            since.parse::<Timestamp>().ok()
        });
        let passed = starts.max().map_or(Duration::ZERO, |last| {
            LEAD + Duration::try_from(clock::now().duration_since(last)).unwrap_or_default()
        });
        state.is_retention_over = true;
        drop(state);
        self.skip(RETENTION.saturating_sub(passed));
    }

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
}

/// Whether an object that nobody wants may stay for the sake of data.
pub(super) fn stays_for_data(state: &State, spot: &Spot) -> bool {
    let (member, key) = spot;
    let is_database = |(of, key): &Spot| of == member && key.kind == Kind::Database;
    let is_operator = [Key::operator(), Key::definition()].contains(key);
    // Each Database needs its own reason to stay.
    is_operator && state.seen.keys().any(is_database)
        || key.is_owned_claim() && state.database_of(member, &state.seen[spot]).is_some()
        || state.may_be_retained(spot)
}

/// Whether a placement has a Namespace or CRD with retained data of another placement in it.
pub(super) fn waits_for_retention(state: &State, name: &str) -> bool {
    let owns = |spot: &Spot| {
        let seen = state.seen.get(spot);
        seen.is_some_and(|seen| owners_of(&seen.object).contains(&name))
    };
    state.seen.keys().any(|spot| {
        let (member, key) = spot;
        let holds = owns(&(*member, Key::namespace(&key.app)))
            || key.kind == Kind::Database && owns(&(*member, Key::definition()));
        holds && !owns(spot) && state.may_be_retained(spot)
    })
}

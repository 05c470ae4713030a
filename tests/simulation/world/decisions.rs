//! The commands with which users decide about a rollout. A command that fails may still have written. So the history gets
//! what a command allows before it runs, and what it forbids after it has succeeded.

use serde_json::json;

use super::World;
use super::users::reference;
use crate::apps::path;
use crate::fleet::ask;
use crate::oracle::history::Event;
use crate::oracle::view;
use crate::script::{Act, Gate};
use crate::wish::Wish;

impl World {
    pub(super) async fn decide(&self, wish: &Wish, act: Act) -> Option<()> {
        let (oracle, name) = (&self.stage.oracle, reference(&wish.placement()));
        let passes = |gate, image| Event::Passes { gate, image };
        let (command, allows) = match act {
            Act::Rollback => (format!("rollback {name}"), Some(Event::RollbackAsked(true))),
            Act::RollbackNow => (
                format!("rollback {name} --now"),
                Some(Event::RollbackAsked(true)),
            ),
            Act::Pause => (format!("pause {name}"), None),
            Act::Resume => (format!("resume {name}"), Some(Event::Paused(false))),
            Act::Abort => (format!("run abort {name}"), None),
            Act::Retry => (format!("run retry {name}"), None),
            Act::Skip { gate } => (
                format!("run skip {name} --{}", flag(gate)),
                Some(passes(gate, Some(wish.image().tag))),
            ),
            _ => (format!("history {name}"), None),
        };
        allows
            .into_iter()
            .for_each(|event| oracle.add(wish.name, event));
        let result = self.windlass(&command).await;
        // The step has tested something if the command has passed over all earlier snapshots.
        let is_declined = result.as_ref().is_err_and(|why| {
            why.contains("no earlier version is known") && !why.contains("run version 0,")
        });
        let result = result.ok();
        let placement = view::placement(self.hub(), wish.name)?;
        let forbids = match act {
            // The hub gives the skip to the version that it sees when it is back.
            Act::Skip { gate } => {
                let value = &placement["metadata"]["annotations"]
                    [format!("windlass.dev/skip-{}", flag(gate))];
                (value == "latest").then(|| passes(gate, None))
            }
            Act::Rollback | Act::RollbackNow if result.is_none() => {
                let target = &placement["metadata"]["annotations"]["windlass.dev/rollback-to"];
                target.is_null().then_some(Event::RollbackAsked(false))
            }
            _ if result.is_none() => None,
            Act::RollbackNow if wish.app.is_staged() => Some(Event::Hurried),
            Act::Pause | Act::Rollback | Act::RollbackNow
                if act == Act::Pause || !wish.app.is_staged() =>
            {
                Some(Event::Paused(true))
            }
            _ => None,
        };
        forbids
            .into_iter()
            .for_each(|event| oracle.add(wish.name, event));
        result.or(is_declined.then_some(()))
    }

    /// As `kubectl replace` does. Until the hub has seen a placement, nothing can hold a copy of its pause.
    pub(super) fn replace_placement(&self, wish: &Wish) -> Option<()> {
        let mut live = view::placement(self.hub(), wish.name)?.as_ref().clone();
        let paused = live["metadata"]["annotations"]["windlass.dev/pause"] == "true";
        let policies = view::of_both_scopes(self.hub(), "schedulingpolicysnapshots");
        if paused && policies.iter().all(|it| view::parent_of(it) != wish.name) {
            self.stage.oracle.add(wish.name, Event::Paused(false));
        }
        let annotations = &wish.placement()["metadata"]["annotations"];
        live["metadata"]["annotations"] =
            json!(annotations.as_object().cloned().unwrap_or_default());
        let (is_refused, _) = ask(self.hub(), "PUT", &path(&live), "application/json", &live);
        (!is_refused).then(|| self.stage.oracle.add(wish.name, Event::Replaced))
    }
}

const fn flag(gate: Gate) -> &'static str {
    match gate {
        Gate::Windows => "windows",
        Gate::Dependencies => "dependencies",
    }
}

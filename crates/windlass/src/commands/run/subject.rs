//! Finds the run that a command is about: one that the user names, or the current run of an app.

use kube::{Api, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_cluster::Writer;
use windlass_cluster::cache::once;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_frontend::{Failure, objects, retry, rollback, runs};
use windlass_hub::caches::scoped::api_in;
use windlass_views::reference::{PLACEMENTS, RUNS, addon_name};
use windlass_views::run::{has_ended, view};

use super::{FIELD_MANAGER, due};
use crate::flags::app::{self, App, AppName};
use crate::flags::namespace::HubNamespaceFlags;
use crate::flags::reference;

/// Which run a command is about.
#[derive(clap::Args)]
pub(crate) struct RunRefArgs {
    /// An app, for its current run, or a run: NAME, NAMESPACE/NAME, or KIND/NAME with crp, rp, addon, csur or sur. If
    /// both have the name, it means the run.
    #[arg(value_name = "APP | RUN")]
    pub run: String,
    #[command(flatten)]
    pub at: HubNamespaceFlags,
}

pub(crate) enum RunOrApp {
    Run(Box<UpdateRun>),
    App(App),
}

/// Which of an app's runs a command means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CurrentRun {
    /// The newest one in progress, or else the last one.
    Latest,
    /// The newest one in progress. It takes over from the others.
    NewestInProgress,
    /// The one in progress. An approval must not land on a guess.
    OnlyInProgress,
    /// The one that has not ended. To start another would end the one in progress.
    OnlyOpen,
}

impl CurrentRun {
    /// `runs` has the newest last. Unless the result is one run, the user has to choose.
    fn among(self, mut runs: Vec<UpdateRun>) -> Vec<UpdateRun> {
        let is_any_active = runs.iter().any(retry::is_active);
        runs.retain(|run| match self {
            Self::Latest if !is_any_active => true,
            Self::OnlyOpen => !has_ended(run),
            _ => retry::is_active(run),
        });
        match self {
            Self::Latest | Self::NewestInProgress => Vec::from_iter(runs.pop()),
            Self::OnlyInProgress | Self::OnlyOpen => runs,
        }
    }
}

impl RunRefArgs {
    /// The run's placement. Users who can't read it still see the run's own status.
    pub(crate) async fn read_placement(&self, hub: &Writer, run: &UpdateRun) -> Option<Placement> {
        let api: Api<Placement> = api_in(hub.client().clone(), &self.at.namespace);
        once::get_opt(&api, &run.spec.placement_name).await.ok()?
    }

    /// Connects to the hub, and reads the run.
    pub(super) async fn read(&mut self, which: CurrentRun) -> Result<(Writer, UpdateRun), Failure> {
        let (hub, subject) = self.read_subject().await?;
        let run = match subject {
            RunOrApp::Run(run) => *run,
            RunOrApp::App(app) => self.current_run(&hub, &app, which).await?,
        };
        Ok((hub, run))
    }

    /// Connects to the hub, and finds out what the word names. Afterwards, the arguments are those for suggested
    /// commands.
    pub(crate) async fn read_subject(&mut self) -> Result<(Writer, RunOrApp), Failure> {
        let (word, at) = (&self.run, &self.at);
        let kind = word.split_once('/').map_or("", |(kind, _)| kind);
        let app = AppName::parse(word, &at.namespace, &at.connection);
        let key = reference::parse(word, &RUNS)
            .and_then(|it| reference::resolve_key(&it, &at.namespace, &at.connection));
        // `addons/web` can also be a run in the namespace `addons`.
        let is_addon = addon_name(word).is_some();
        let (key, app) = match (PLACEMENTS.scope(kind), RUNS.scope(kind)) {
            (Some(_), _) => (None, Some(app?)),
            (_, Some(_)) => (Some(key?), None),
            _ if is_addon => (key.ok(), Some(app?)),
            _ => (Some(key?), Some(app?)),
        };
        let hub = at.connection.writer(FIELD_MANAGER).await?;
        let run = match &key {
            Some(key) => runs::read(&hub, key).await,
            None => Err(format!("{word} names no run").into()),
        };
        let subject = match (run, app) {
            (Ok(run), _) => RunOrApp::Run(run.into()),
            (Err(_), Some(name)) if key.is_none() || is_addon => {
                RunOrApp::App(name.resolve(hub.client()).await?)
            }
            (Err(no_run), Some(name)) => match find_app(&hub, &name, key.as_ref()).await {
                Some(app) => RunOrApp::App(app),
                None => return Err(format!("{no_run}; no app {name} was found either").into()),
            },
            (Err(no_run), None) => return Err(no_run),
        };
        (self.run, self.at.namespace) = match &subject {
            RunOrApp::Run(run) => (run.name_any(), run.namespace().unwrap_or_default()),
            RunOrApp::App(app) => (app.name.clone(), app.placement.namespace.clone()),
        };
        Ok((hub, subject))
    }

    pub(crate) async fn current_run(
        &self,
        hub: &Writer,
        app: &App,
        which: CurrentRun,
    ) -> Result<UpdateRun, Failure> {
        let (name, flags) = (&app.name, self.at.suggested_flags());
        let mut all = rollback::list_runs(hub, &app.placement).await?;
        if which.among(all.clone()).iter().all(has_ended) {
            match due::wait_briefly(hub, app, &flags).await {
                // The last run can still be looked at while no hub runs.
                Err(why) if which == CurrentRun::Latest && !all.is_empty() => {
                    eprintln!("windlass: this is an earlier run; {why}");
                }
                waited => waited?,
            }
            // A run may have started since the first list, even if there was nothing to wait for.
            all = rollback::list_runs(hub, &app.placement).await?;
        }
        let last = all.last().map(describe);
        let several = match <[UpdateRun; 1]>::try_from(which.among(all)) {
            Ok([run]) => return Ok(run),
            Err(others) => Vec::from_iter(others.iter().map(describe)),
        };
        let message = if !several.is_empty() {
            format!(
                "{name} has several update runs; name one of them:\n  {}",
                several.join("\n  ")
            )
        } else if let Some(last) = last {
            format!(
                "{name} has no update run in progress; the last one is {last}; to see it: windlass run show \
                 {name}{flags}; to go back: windlass rollback {name}{flags}"
            )
        } else {
            let placement = rollback::read_placement(hub, &app.placement).await?;
            explain_lack_of_runs(&placement, name, &flags)
        };
        Err(message.into())
    }
}

/// Why an app has no run at all, and what to do instead.
fn explain_lack_of_runs(placement: &Placement, name: &str, flags: &str) -> String {
    if !placement.uses_runs() {
        format!(
            "{name} has no update run, because it uses a rolling update; to follow that: windlass status \
             {name}{flags}; to go back: windlass rollback {name}{flags}"
        )
    } else if due::is_run_coming(placement) {
        due::starts_soon(name, flags)
    } else {
        format!("{name} has no update run yet; to see why: windlass status {name}{flags}")
    }
}

/// The app with a name, if it is certain that no run has that name. A user who may read only runs finds it by these.
async fn find_app(hub: &Writer, name: &AppName, run: Option<&ObjectKey>) -> Option<App> {
    if let Some(run) = run {
        let api = api_in::<UpdateRun>(hub.client().clone(), &run.namespace);
        let found = none_if_refused_or_missing(objects::get(&api, &run.name).await);
        found.ok()?.flatten().is_none().then_some(())?;
    }
    let app = name.resolve(hub.client()).await.ok()?;
    let exists = app.addon.is_some()
        || app::is_visible(hub.client(), &app.placement).await.ok()?
        || !rollback::list_runs(hub, &app.placement)
            .await
            .ok()?
            .is_empty();
    exists.then_some(app)
}

/// A run's name, version and state.
fn describe(run: &UpdateRun) -> String {
    let view = view::of(run);
    let version = view.index.as_ref().map(|it| format!("version {it}, "));
    format!(
        "{} ({}{})",
        view.run,
        version.unwrap_or_default(),
        view.state.text()
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::CurrentRun::{Latest, NewestInProgress, OnlyInProgress, OnlyOpen};
    use super::*;
    use crate::testing::runs::{asks, condition, run};

    /// A run whose name starts with its state: ended, prepared, stopped or waiting.
    fn named(name: &str) -> UpdateRun {
        let ended =
            json!({ "conditions": [condition("Succeeded", "True", "UpdateRunSucceeded", "")] });
        let mut run = match &name[..1] {
            "e" => run("Run", &ended),
            "p" => run("Initialize", &json!({})),
            "s" => run("Stop", &asks()),
            _ => run("Run", &asks()),
        };
        run.metadata.name = Some(name.to_owned());
        run
    }

    #[test]
    fn an_app_without_a_run_says_whether_one_is_coming() {
        for (strategy, auto_run, expected) in [
            ("External", "RunInProgress", "has not started yet"),
            ("External", "RunNotStarted", "to see why"),
            ("External", "UpToDate", "to see why"),
            ("RollingUpdate", "UpToDate", "uses a rolling update"),
        ] {
            let status = if auto_run == "RunNotStarted" {
                "False"
            } else {
                "True"
            };
            let placement = serde_json::from_value(json!({
                "metadata": { "name": "web" },
                "spec": { "resourceSelectors": [], "strategy": { "type": strategy } },
                "status": { "conditions": [condition("AutoRun", status, auto_run, "")] },
            }));
            let text = explain_lack_of_runs(&placement.unwrap(), "web", "");
            assert!(text.contains(expected), "{auto_run}: {text}");
        }
    }

    #[test]
    fn the_name_of_an_app_means_a_run_only_if_that_is_no_guess() {
        // The runs, oldest first; then the candidates for show, abort, approve and start.
        for (runs, expected) in [
            ("", ["", "", "", ""]),
            ("e1 e2", ["e2", "", "", ""]),
            ("e1 w2", ["w2", "w2", "w2", "w2"]),
            ("w1 e2", ["w1", "w1", "w1", "w1"]),
            ("e1 s2", ["s2", "s2", "s2", "s2"]),
            ("e1 p2", ["p2", "", "", "p2"]),
            ("w1 p2", ["w1", "w1", "w1", "w1 p2"]),
            ("s1 w2", ["w2", "w2", "s1 w2", "s1 w2"]),
        ] {
            let found = [Latest, NewestInProgress, OnlyInProgress, OnlyOpen].map(|which| {
                let candidates = which.among(runs.split_whitespace().map(named).collect());
                Vec::from_iter(candidates.iter().map(ResourceExt::name_any)).join(" ")
            });
            assert_eq!(found, expected, "{runs}");
        }
    }
}

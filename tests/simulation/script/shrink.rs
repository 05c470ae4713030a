//! Makes a failing script shorter and simpler, as long as it fails in the same way.

use super::{App, Feature, Happening, Member, Name, Script, Step};
use crate::fleet::Delivery;

/// Returns a script that still `fails`, and from which no single change of [`simpler`] leads to another one.
pub(crate) fn shrink(mut script: Script, mut fails: impl FnMut(&Script) -> bool) -> Script {
    // The candidates before this one have passed, so they are tried last.
    let mut next = 0;
    loop {
        let candidates = simpler(&script);
        let mut order = (next..candidates.len()).chain(0..next.min(candidates.len()));
        match order.find(|at| fails(&candidates[*at])) {
            Some(at) => (next, script) = (at, candidates[at].clone()),
            None => return script,
        }
    }
}

/// Scripts that lack a part of this one. Those that save the most time come first.
fn simpler(script: &Script) -> Vec<Script> {
    let mut all = Vec::new();
    let mut add = |change: &dyn Fn(&mut Script)| {
        let mut changed = script.clone();
        change(&mut changed);
        // An app without its dependency fails for that reason alone.
        let is_dependent = changed.apps.values().any(|it| it.has(Feature::Dependent));
        let is_whole = !is_dependent || changed.apps.contains_key(&Name::Db);
        all.extend((is_whole && changed != *script).then_some(changed));
    };
    add(&|it| it.fleet.faults = 0);
    for each in &script.fleet.with {
        add(&|it| it.fleet.with.retain(|other| other != each));
    }
    for name in script.apps.keys() {
        add(&|it| {
            it.apps.remove(name);
            let is_its_own = |step: &Step| matches!(step, Step::App(of, _) if of == name);
            it.steps.retain(|step| !is_its_own(step));
        });
    }
    let count = script.steps.len();
    for size in std::iter::successors(Some(count / 2), |size| Some(size / 2))
        .take_while(|it| *it > 1)
        .chain([1])
    {
        for start in (0..count).step_by(size).rev() {
            add(&|it| drop(it.steps.drain(start..count.min(start + size))));
        }
    }
    add(&|it| it.members.truncate(2.max(it.members.len() - 1)));
    for at in 0..script.members.len() {
        add(&|it| it.members[at].delivery = Delivery::Push);
        add(&|it| it.members[at].max = Member::default().max);
    }
    for (name, app) in &script.apps {
        for simple in simpler_apps(app) {
            add(&|it| drop(it.apps.insert(*name, simple.clone())));
        }
    }
    for each in script.synced.iter().flat_map(|it| &it.with) {
        add(&|it| {
            it.synced
                .as_mut()
                .unwrap()
                .with
                .retain(|other| other != each);
        });
    }
    add(&|it| it.fleet.approval = 0);
    for at in 0..count {
        if let Step::Fleet(Happening::Wait {
            seconds: all @ 20..,
        }) = script.steps[at]
        {
            add(&|it| it.steps[at] = Step::Fleet(Happening::Wait { seconds: all / 2 }));
        }
    }
    all
}

fn simpler_apps(app: &App) -> Vec<App> {
    let changed = |change: &dyn Fn(&mut App)| {
        let mut app = app.clone();
        change(&mut app);
        app
    };
    let features = app.with.iter();
    let without = features.map(|each| changed(&|it| it.with.retain(|other| other != each)));
    let others = [
        changed(&|it| it.on_return = None),
        changed(&|it| it.on_exceeded = None),
        changed(&|it| it.divide = None),
        changed(&|it| it.pick = None),
        changed(&|it| it.last_stage = None),
        changed(&|it| (it.more_passes, it.max_failures, it.initial_delay) = (0, 0, 0)),
    ];
    without.chain(others).collect()
}

#[test]
fn shrinking_keeps_only_what_the_failure_needs() {
    let text = "given fleet elections faults=15\ngiven member delivery=agent\ngiven member\ngiven member\n\
        given db claim\ngiven web claim envelope pick=1\n\
        db rotate\nweb revert\nfleet wait seconds=90\nweb rotate\nfleet back-up\nweb rollback\nfleet restart";
    let fails = |script: &Script| {
        let text = script.to_string();
        let needed = ["envelope", "web revert", "web rollback"];
        needed.iter().all(|part| text.contains(part))
    };
    assert_eq!(
        shrink(text.parse().unwrap(), fails).to_string(),
        "given fleet\ngiven member\ngiven member\ngiven web envelope\nweb revert\nweb rollback\n"
    );
}

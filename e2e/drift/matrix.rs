//! Every combination of type, whenToApply, comparisonOption and whenToTakeOver, with the same objects:
//!
//! | ConfigMap | before the placement | later |
//! |---|---|---|
//! | `changed` | has another value | |
//! | `equal` | equals its manifest | |
//! | `extended` | has one more key | |
//! | `new-changed` | is missing | gets another value |
//! | `new-extended` | is missing | gets one more key |

use serde_json::json;
use windlass_tests::Fleet;

use super::app::{App, MEMBER};

const REPORT: &str = "type: ReportDiff";
const UNFORCED: &str = "type: ServerSideApply";
const TYPES: [&str; 4] = [
    REPORT,
    "type: ClientSideApply",
    UNFORCED,
    "type: ServerSideApply, serverSideApplyConfig: {force: true}",
];

pub(super) struct Cell {
    name: String,
    type_: &'static str,
    when: &'static str,
    comparison: &'static str,
    takeover: &'static str,
}

pub(super) fn cells() -> Vec<Cell> {
    let mut all = Vec::new();
    for type_ in TYPES {
        for when in ["Always", "IfNotDrifted"] {
            for comparison in ["PartialComparison", "FullComparison"] {
                for takeover in ["Always", "IfNoDiff", "Never"] {
                    let name = format!("x{}", all.len());
                    all.push(Cell {
                        name,
                        type_,
                        when,
                        comparison,
                        takeover,
                    });
                }
            }
        }
    }
    all
}

impl Cell {
    pub(super) fn strategy(&self) -> String {
        let Self {
            type_,
            when,
            comparison,
            takeover,
            ..
        } = self;
        format!(
            "{type_}, whenToApply: {when}, comparisonOption: {comparison}, whenToTakeOver: {takeover}"
        )
    }

    /// The expected status lines for the objects that existed before.
    fn of_existing(&self) -> Vec<&'static str> {
        let (changed, extended) = (
            "diff changed /data/k hub member",
            "diff extended /data/more - member",
        );
        let drift = "drift extended /data/more - member";
        let of_changed: &[_] = match (self.type_, self.takeover) {
            (REPORT, _) => &[changed],
            (_, "Never") => &["NotTakenOver changed", "NotTakenOver equal"],
            (_, "IfNoDiff") => &["FailedToTakeOver changed", changed],
            (UNFORCED, _) => &["ManifestApplyFailed changed"],
            _ => &[],
        };
        let of_extended: &[_] = match (self.type_, self.takeover, self.comparison, self.when) {
            (REPORT, _, "FullComparison", _) => &[extended],
            (type_, "Never", ..) if type_ != REPORT => &["NotTakenOver extended"],
            (_, _, "PartialComparison", _) => &[],
            (_, "IfNoDiff", ..) => &["FailedToTakeOver extended", extended],
            (.., "IfNotDrifted") => &["FoundDrifts extended", drift],
            _ => &[drift],
        };
        [of_changed, of_extended].concat()
    }

    /// The expected status lines for the objects that were missing.
    fn of_new(&self) -> Vec<&'static str> {
        if self.type_ == REPORT {
            return vec![
                "diff new-changed / (the whole object) -",
                "diff new-extended / (the whole object) -",
            ];
        }
        let of_changed: &[_] = match (self.when, self.type_) {
            ("IfNotDrifted", _) => &[
                "FoundDrifts new-changed",
                "drift new-changed /data/k hub member",
            ],
            (_, UNFORCED) => &["ManifestApplyFailed new-changed"],
            _ => &[],
        };
        let drift = "drift new-extended /data/more - member";
        let of_extended: &[_] = match (self.comparison, self.when) {
            ("PartialComparison", _) => &[],
            (_, "IfNotDrifted") => &["FoundDrifts new-extended", drift],
            _ => &[drift],
        };
        [of_changed, of_extended].concat()
    }

    fn check(&self, app: App<'_>) {
        println!("{}: {}", self.name, self.strategy());
        let applies = self.type_ != REPORT;
        let mut lines = [self.of_existing(), self.of_new()].concat();
        let namespace = format!("NotTakenOver {}", self.name);
        lines.extend((applies && self.takeover == "Never").then_some(&*namespace));
        let list = |line: &&str| {
            ["drift ", "diff "]
                .iter()
                .position(|word| line.starts_with(word))
        };
        lines.sort_by_key(list);
        let fails = lines.iter().any(|line| list(line).is_none());
        let last = match (applies, fails) {
            (false, _) => "DiffReported True",
            (true, true) => "Applied False",
            (true, false) => "Available True",
        };
        lines.insert(0, last);
        app.expect(&lines);

        let forces = applies && self.type_ != UNFORCED;
        let value = |is_overwritten: bool| if is_overwritten { "hub" } else { "member" };
        app.wait_for(
            "cm changed",
            "{.data.k}",
            value(forces && self.takeover == "Always"),
        );
        let new = if applies {
            value(forces && self.when == "Always")
        } else {
            ""
        };
        app.wait_for("cm new-changed", "{.data.k}", new);
        assert_eq!(app.get("cm extended", "{.data.more}"), "member");
        let owner = app.get("cm equal", "{.metadata.ownerReferences[*].kind}");
        assert_eq!(owner == "AppliedWork", applies && self.takeover != "Never");
    }
}

pub(super) fn every_apply_strategy_combination_gives_the_expected_status(fleet: &Fleet) {
    let cells = cells();
    let apps: Vec<_> = cells
        .iter()
        .map(|cell| (cell, App::new(fleet, &cell.name)))
        .collect();
    for (cell, app) in &apps {
        for name in [
            "changed",
            "equal",
            "extended",
            "new-changed",
            "new-extended",
        ] {
            app.config("hub", name, &json!({"k": "hub"}));
        }
        app.config(MEMBER, "changed", &json!({"k": "member"}));
        app.config(MEMBER, "equal", &json!({"k": "hub"}));
        app.config(MEMBER, "extended", &json!({"k": "hub", "more": "member"}));
        app.place(&cell.strategy());
    }
    for (_, app) in apps.iter().filter(|(cell, _)| cell.type_ != REPORT) {
        app.wait_for("cm new-changed", "{.data.k}", "hub");
        app.wait_for("cm new-extended", "{.data.k}", "hub");
        app.config(MEMBER, "new-extended", &json!({"more": "member"}));
        app.edit("new-changed", &json!({"k": "member"}));
    }
    for (cell, app) in apps {
        cell.check(app);
    }
}

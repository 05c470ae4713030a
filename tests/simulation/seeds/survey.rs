//! What a number of seeds have found. A seed means something else after any change of `draw`, so each one that fails is
//! saved at once as a script.
//!
//! | folder | has the seeds that break a rule |
//! |---|---|
//! | `known/NAME` | as that entry of `expected.rs` says |
//! | `new/RULE`, `new/RULE-SITUATION` | in any other way |

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

use crate::expected::Expected;
use crate::oracle::verdicts::{Counts, Situation, Violation};
use crate::script::Script;
use crate::world::Played;

/// `WINDLASS_FAILURES`, or else `failures` in the build folder.
pub(super) fn folder() -> PathBuf {
    let own = || Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("failures");
    std::env::var_os("WINDLASS_FAILURES").map_or_else(own, PathBuf::from)
}

/// A script that breaks a rule. Its text is ready for the folder `scripts`.
#[derive(Clone)]
pub(super) struct Found {
    pub name: String,
    pub script: Script,
    pub violation: Violation,
}

impl Found {
    pub(super) fn new(name: &str, script: &Script, played: &Played, violation: &Violation) -> Self {
        let reached = played.verdicts.counts.keys().copied();
        let reaches = match violation.situation {
            Some(situation) => BTreeSet::from([situation]),
            None => reached.collect(),
        };
        Self {
            name: name.to_owned(),
            script: Script {
                reaches,
                ..script.clone()
            },
            violation: violation.clone(),
        }
    }

    /// Its folder.
    fn kind(&self, expected: &[Expected]) -> String {
        let Violation {
            rule, situation, ..
        } = &self.violation;
        let entry = expected.iter().find(|it| it.covers(&self.violation));
        match (entry, situation) {
            (Some(entry), _) => format!("known/{}", entry.name),
            (None, Some(situation)) => format!("new/{rule:?}-{situation:?}"),
            (None, None) => format!("new/{rule:?}"),
        }
    }
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in self.violation.to_string().lines() {
            writeln!(f, "# {line}")?;
        }
        write!(f, "{}", self.script)
    }
}

pub(super) struct Survey {
    folder: PathBuf,
    expected: &'static [Expected],
    pub seeds: u64,
    /// How many seeds have reached each situation.
    counts: Counts,
    /// By their kind.
    failures: BTreeMap<String, Vec<Found>>,
}

impl Survey {
    pub(super) const fn new(folder: PathBuf, expected: &'static [Expected]) -> Self {
        Self {
            folder,
            expected,
            seeds: 0,
            counts: Counts::new(),
            failures: BTreeMap::new(),
        }
    }

    pub(super) fn add(&mut self, name: &str, script: &Script, played: &Played) {
        self.seeds += 1;
        for situation in played.verdicts.counts.keys() {
            *self.counts.entry(*situation).or_default() += 1;
        }
        // What follows a new violation is probably its consequence.
        let all = &played.verdicts.violations;
        let first_new = all.iter().position(|it| self.is_new(it));
        for violation in &all[..first_new.map_or(all.len(), |at| at + 1)] {
            let found = Found::new(name, script, played, violation);
            let path = self.save(&found);
            if self.is_new(violation) {
                println!("{}: {violation}", path.display());
            }
            self.failures
                .entry(found.kind(self.expected))
                .or_default()
                .push(found);
        }
    }

    fn is_new(&self, violation: &Violation) -> bool {
        !self.expected.iter().any(|it| it.covers(violation))
    }

    pub(super) fn save(&self, found: &Found) -> PathBuf {
        let folder = self.folder.join(found.kind(self.expected));
        let path = folder.join(format!("{}.txt", found.name));
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(&path, found.to_string()).unwrap();
        path
    }

    pub(super) fn has_reached(&self, situation: Situation) -> bool {
        self.counts.contains_key(&situation)
    }

    /// The shortest script of each kind of failure that is not expected.
    pub(super) fn new_kinds(&self) -> Vec<&Found> {
        let kinds = self.failures.values();
        let shortest = kinds.filter_map(|all| all.iter().min_by_key(|it| it.script.steps.len()));
        shortest.filter(|it| self.is_new(&it.violation)).collect()
    }
}

impl fmt::Display for Survey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "\n  seeds  reach the situation")?;
        for situation in Situation::ALL {
            let count = self.counts.get(situation).unwrap_or(&0);
            writeln!(f, "{count:>7}  {situation:?}")?;
        }
        writeln!(f, "\n  seeds  fail, and are in {}", self.folder.display())?;
        for (kind, all) in &self.failures {
            writeln!(f, "{:>7}  {kind}", all.len())?;
        }
        Ok(())
    }
}

#[test]
fn each_failing_seed_is_saved_as_a_known_or_a_new_script() {
    use crate::oracle::verdicts::Rule;
    const BUGS: &[Expected] = &[Expected {
        name: "bug",
        rules: &[Rule::Leftover],
        situation: Situation::RolledBack,
    }];
    let (folder, entry) = (crate::fleet::new_folder(), &BUGS[0]);
    let known = Violation {
        situation: Some(entry.situation),
        ..Violation::new(entry.rules[0], String::new())
    };
    let new = Violation::new(Rule::Panic, "two\nlines".to_owned());
    let script: Script = "given member\ngiven web claim\nweb remove".parse().unwrap();
    let mut survey = Survey::new(folder.clone(), BUGS);
    for (name, violations) in [
        ("a", vec![new.clone()]),
        ("b", vec![]),
        ("c", vec![known, new]),
    ] {
        let mut played = Played::default();
        played.verdicts.violations = violations;
        survey.add(name, &script, &played);
    }
    for file in [
        "new/Panic/a",
        "new/Panic/c",
        &format!("known/{}/c", entry.name),
    ] {
        let text = std::fs::read_to_string(folder.join(format!("{file}.txt"))).unwrap();
        assert_eq!(
            text.parse::<Script>().unwrap().steps,
            script.steps,
            "{file}"
        );
    }
    assert_eq!(
        Vec::from_iter(survey.new_kinds().iter().map(|it| &it.name)),
        ["a"]
    );
    std::fs::remove_dir_all(folder).unwrap();
}

//! The text form of a script. Each line has a subject, and then words and `field=value` pairs. `#` starts a comment.

use std::fmt::{self, Display};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::synced::SHOP;
use super::{Name, Script, Step};
use crate::oracle::verdicts::Situation;

/// The folder of the scripts that a test replays.
pub(crate) fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts")
}

/// The names of those scripts, in order.
pub(crate) fn names() -> Vec<String> {
    let files = std::fs::read_dir(folder()).unwrap();
    let stem = |file: PathBuf| file.file_stem().unwrap().to_str().unwrap().to_owned();
    let mut names = Vec::from_iter(files.map(|it| stem(it.unwrap().path())));
    names.sort();
    names
}

/// Reads the script with this name, or else the file with this path.
pub(crate) fn read(name: &str) -> Script {
    let own = folder().join(format!("{name}.txt"));
    let text = std::fs::read_to_string(own).or_else(|_| std::fs::read_to_string(name));
    let text = text.unwrap_or_else(|why| panic!("can't read the script {name}: {why}"));
    text.parse().unwrap_or_else(|why| panic!("{name}: {why}"))
}

fn word(value: &Value) -> String {
    let text = value.as_str();
    text.map_or_else(|| value.to_string(), str::to_owned)
}

/// The words for a step or a set-up, without the fields that have the same value in `default`.
fn words(of: &impl Serialize, default: &Value) -> String {
    let fields = json!(of);
    let with = fields["with"].as_array().into_iter().flatten();
    let mut words = Vec::from_iter(fields.get("verb").into_iter().chain(with).map(word));
    for (field, value) in fields.as_object().unwrap() {
        if !["verb", "with"].contains(&&**field) && default[field] != *value {
            words.push(format!("{field}={}", word(value)));
        }
    }
    words.join(" ")
}

fn setup<T: Serialize + Default>(subject: &str, of: &T) -> String {
    format!("given {subject} {}", words(of, &json!(T::default())))
}

impl Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let none = &Value::Null;
        match self {
            Self::App(name, act) => write!(f, "{} {}", name.text(), words(act, none)),
            Self::Synced(act) => write!(f, "{SHOP} {}", words(act, none)),
            Self::Member(number, it) => write!(f, "member-{number} {}", words(it, none)),
            Self::Fleet(happening) => write!(f, "fleet {}", words(happening, none)),
            Self::Shared(what, dice) => write!(f, "shared {} {dice}", word(&json!(what))),
        }
    }
}

impl Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines = Vec::from_iter(self.reaches.iter().map(|it| format!("reaches {it:?}")));
        lines.push(setup("fleet", &self.fleet));
        lines.extend(self.members.iter().map(|it| setup("member", it)));
        lines.extend(self.apps.iter().map(|(name, it)| setup(name.text(), it)));
        lines.extend(self.synced.iter().map(|it| setup(SHOP, it)));
        lines.extend(self.steps.iter().map(Step::to_string));
        let mut lines = lines.iter();
        lines.try_for_each(|line| writeln!(f, "{}", line.trim_end()))
    }
}

fn parsed<T: DeserializeOwned>(verb: Option<&str>, words: &[&str]) -> Result<T, String> {
    let mut fields = Map::from_iter(verb.map(|verb| ("verb".to_owned(), json!(verb))));
    let with = Vec::from_iter(words.iter().filter(|word| !word.contains('=')));
    if !with.is_empty() {
        fields.insert("with".to_owned(), json!(with));
    }
    for (field, text) in words.iter().filter_map(|word| word.split_once('=')) {
        let value = text.parse::<Value>().unwrap_or_else(|_| json!(text));
        fields.insert(field.to_owned(), value);
    }
    serde_json::from_value(fields.into()).map_err(|why| why.to_string())
}

fn number<T: FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("{text} is no number"))
}

fn step(subject: &str, verb: &str, rest: &[&str]) -> Result<Step, String> {
    let name = || Name::of(subject).ok_or_else(|| format!("{subject} is no subject"));
    Ok(match (subject, subject.strip_prefix("member-")) {
        ("fleet", _) => Step::Fleet(parsed(Some(verb), rest)?),
        (SHOP, _) => Step::Synced(parsed(Some(verb), rest)?),
        ("shared", _) => {
            let what = serde_json::from_value(json!(verb)).map_err(|why| why.to_string())?;
            Step::Shared(what, number(&rest.concat())?)
        }
        (_, Some(member)) => Step::Member(number(member)?, parsed(Some(verb), rest)?),
        _ => Step::App(name()?, parsed(Some(verb), rest)?),
    })
}

impl Script {
    fn add(&mut self, words: &[&str]) -> Result<(), String> {
        match words {
            [] => {}
            ["reaches", names @ ..] => {
                for name in names {
                    let found = Situation::ALL.iter().find(|it| format!("{it:?}") == *name);
                    self.reaches
                        .insert(*found.ok_or_else(|| format!("{name} is no situation"))?);
                }
            }
            ["given", "fleet", rest @ ..] => self.fleet = parsed(None, rest)?,
            ["given", "member", rest @ ..] => self.members.push(parsed(None, rest)?),
            ["given", SHOP, rest @ ..] => self.synced = Some(parsed(None, rest)?),
            ["given", name, rest @ ..] => {
                let name = Name::of(name).ok_or_else(|| format!("{name} is no app"))?;
                self.apps.insert(name, parsed(None, rest)?);
            }
            [subject, verb, rest @ ..] => self.steps.push(step(subject, verb, rest)?),
            [_] => return Err("a verb is missing".to_owned()),
        }
        Ok(())
    }
}

impl FromStr for Script {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut script = Self::default();
        for (number, line) in (1..).zip(text.lines()) {
            let words = line.split('#').next().unwrap().split_whitespace();
            let added = script.add(&Vec::from_iter(words));
            added.map_err(|why| format!("line {number}: {why}"))?;
        }
        Ok(script)
    }
}

#[test]
fn text_of_a_script_reads_back_as_the_same_script() {
    use super::draw::{self, Focus};
    let drawn = |seed| [Focus::None, Focus::Tool].map(|it| draw::script(seed, it));
    for script in (1..200).flat_map(drawn) {
        assert_eq!(script.to_string().parse(), Ok(script));
    }
}

#[test]
fn mistake_in_a_script_names_its_line() {
    for line in [
        "web dance",
        "given web pik=1",
        "member-x leave",
        "fleet",
        "reaches Nowhere",
    ] {
        let why = format!("# a comment\n{line}").parse::<Script>();
        assert!(why.unwrap_err().starts_with("line 2: "), "{line}");
    }
}

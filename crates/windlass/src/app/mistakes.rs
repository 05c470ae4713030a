//! Finds the mistakes in the kinds and fields of manifests, before anything is stored.
//!
//! What no cluster can accept is refused. What only our schemas lack gets a warning, because a cluster can be newer.

mod kinds;

use std::collections::BTreeSet;

use serde_json::Value;
use windlass_addons::manifests::crd_scopes;
use windlass_api::{PLACEMENT_GROUP, text};
use windlass_files::located::{DocumentPosition, LocatedManifest};
use windlass_files::outline::{FieldPath, FieldStep};
use windlass_frontend::stdio;
use windlass_objects::app_overrides::is_override;
use windlass_objects::spelling::closest;
use windlass_objects::{ObjectId, pointer};
use windlass_simulator::schema_check::{FieldFault, FieldProblem, field_problems};
use windlass_views::table::line;

use self::kinds::kind_mistake;
use super::secrets;

/// How many problems an error lists, and how many warnings there can be.
const LISTED: usize = 10;

/// The mistakes in some files, each with its file and line.
#[derive(Default)]
pub(crate) struct Mistakes {
    refusals: Vec<String>,
    warnings: Vec<String>,
}

/// A mistake in one object.
struct FieldMistake {
    path: FieldPath,
    why: String,
    is_refused: bool,
}

impl FieldMistake {
    const fn warning(path: FieldPath, why: String) -> Self {
        Self {
            path,
            why,
            is_refused: false,
        }
    }

    fn refused(self) -> Self {
        Self {
            is_refused: true,
            ..self
        }
    }
}

impl Mistakes {
    /// `malformed_reason` says why a document without a wrong field is refused nonetheless.
    pub(crate) fn find(
        all: &[LocatedManifest],
        malformed_reason: fn(&Value) -> Option<String>,
    ) -> Self {
        let (context, mut found) = (OtherManifests::of(all), Self::default());
        for LocatedManifest { at, value } in all {
            let before = found.refusals.len();
            found.add(at, value, context.mistakes_in(value));
            if found.refusals.len() == before {
                found
                    .refusals
                    .extend(malformed_reason(value).map(|why| located(at, &why)));
            }
        }
        found
    }

    /// Adds the warnings about the repeated keys of an object that is checked elsewhere.
    pub(crate) fn add_repeated_keys(&mut self, at: &DocumentPosition, object: &Value) {
        self.add(at, object, Vec::new());
    }

    fn add(&mut self, at: &DocumentPosition, object: &Value, mut mistakes: Vec<FieldMistake>) {
        mistakes.extend(at.repeated_keys().into_iter().map(|path| {
            let why = match may_have_secret_keys(object) {
                true => "duplicate key; only the last one counts".to_owned(),
                false => format!("duplicate key {path}; only the last one counts"),
            };
            FieldMistake::warning(path, why)
        }));
        mistakes.sort_by_cached_key(|it| at.of_field(&it.path).line());
        let id = ObjectId::of(object).to_string();
        for mistake in mistakes {
            let why = match id.trim() {
                "" => mistake.why,
                id => format!("{id}: {}", mistake.why),
            };
            let list = match mistake.is_refused {
                true => &mut self.refusals,
                false => &mut self.warnings,
            };
            list.push(located(&at.of_field(&mistake.path), &why));
        }
    }

    /// Fails if something is refused. The error then has the warnings, too, so that one edit can correct all.
    pub(crate) fn into_warnings(self) -> Result<Vec<String>, String> {
        let warnings = first_few(self.warnings, "warning");
        if self.refusals.is_empty() {
            return Ok(warnings);
        }
        let mut lines = first_few(self.refusals, "problem");
        lines.extend(warnings.iter().map(|it| format!("warning: {it}")));
        Err(lines.join("\n"))
    }
}

/// Fails with the first few problems, if there are any.
pub(super) fn fail_on_problems<'a>(
    problems: impl Iterator<Item = (&'a DocumentPosition, String)>,
) -> Result<(), String> {
    let refused = Mistakes {
        refusals: problems.map(|(at, why)| located(at, &why)).collect(),
        warnings: Vec::new(),
    };
    refused.into_warnings().map(drop)
}

/// Prints warnings on standard error.
pub(crate) fn warn(warnings: &[String]) {
    for warning in warnings {
        stdio::print_line_to_stderr(&format!("warning: {}", line(warning)));
    }
}

/// A message with its file and line.
pub(crate) fn located(at: &DocumentPosition, why: &str) -> String {
    line(&format!("{at}: {why}"))
}

/// Limits a list of messages, and says how many it leaves out.
pub(crate) fn first_few(mut all: Vec<String>, noun: &str) -> Vec<String> {
    let more = all.len().saturating_sub(LISTED);
    all.truncate(LISTED);
    all.extend((more > 0).then(|| format!("and {}", text::count(more, &format!("more {noun}")))));
    all
}

/// The objects in the files that decide whether another one is wrong.
struct OtherManifests<'a> {
    /// The groups and kinds that have a CRD.
    defined: BTreeSet<(String, String)>,
    overrides: Vec<&'a Value>,
}

impl<'a> OtherManifests<'a> {
    fn of(all: &'a [LocatedManifest]) -> Self {
        let objects = || {
            let whole = all.iter().map(|it| &it.value);
            whole.flat_map(|it| enveloped(it).map(|it| it.1).chain([it]))
        };
        Self {
            defined: crd_scopes(objects().filter_map(Value::as_object))
                .into_keys()
                .collect(),
            overrides: objects().filter(|it| is_override(it)).collect(),
        }
    }

    fn mistakes_in(&self, object: &Value) -> Vec<FieldMistake> {
        let id = ObjectId::of(object);
        // SOPS turns values of all types into strings.
        if id.kind.is_empty() || secrets::is_encrypted(object) {
            return Vec::new();
        }
        let mut all = Vec::new();
        if !self
            .defined
            .contains(&(id.group.to_owned(), id.kind.to_owned()))
        {
            all.extend(kind_mistake(object));
        }
        let problems = field_problems(object).into_iter();
        all.extend(problems.map(|it| self.field_mistake(object, it)));
        for (key, inner) in enveloped(object) {
            all.extend(self.mistakes_in(inner).into_iter().map(|mut mistake| {
                let way = ["data", key].map(|it| FieldStep::Key(it.to_owned()));
                mistake.path.0.splice(..0, way);
                mistake.why = format!("{}: {}", ObjectId::of(inner), mistake.why);
                mistake
            }));
        }
        all
    }

    fn field_mistake(&self, object: &Value, problem: FieldProblem<'_>) -> FieldMistake {
        let FieldProblem { path, value, fault } = problem;
        let why = match fault {
            FieldFault::Unknown(known) => {
                let similar = match path.0.last() {
                    Some(FieldStep::Key(name)) => closest(name, known.into_iter()),
                    _ => None,
                };
                match similar {
                    Some(name) => format!("unknown field {path}; did you mean {name}?"),
                    None if may_have_secret_keys(object) => {
                        "unknown field; check its name and indentation".to_owned()
                    }
                    None => format!("unknown field {path}; check its name and indentation"),
                }
            }
            FieldFault::Invalid(why) if self.is_overridden(&ObjectId::of(object), &path) => {
                format!("unless an override replaces it, {path} {why}")
            }
            // An override on the hub may be meant to replace it.
            FieldFault::Invalid(why) if has_variable(value) => {
                format!("{path} {why}; variables work only in overrides")
            }
            FieldFault::Invalid(why) => {
                let why = format!("{path} {why}");
                return FieldMistake::warning(path, why).refused();
            }
        };
        FieldMistake::warning(path, why)
    }

    /// Whether an override in the files can replace a field, which may then be a placeholder.
    fn is_overridden(&self, id: &ObjectId<'_>, path: &FieldPath) -> bool {
        let field = path
            .0
            .iter()
            .fold(String::new(), |parent, step| match step {
                FieldStep::Key(key) => pointer::child(&parent, key),
                FieldStep::Item(at) => format!("{parent}/{at}"),
            })
            + "/";
        let selects = |it: &Value| match it["kind"] == id.kind {
            true => it["name"].as_str().is_none_or(|it| it == id.name),
            false => it["kind"] == "Namespace",
        };
        let replaces = |patch: &Value| {
            let path = patch["path"].as_str().unwrap_or_default();
            let is_item = path
                .rsplit('/')
                .next()
                .is_some_and(|it| it.parse::<usize>().is_ok());
            let inserts = patch["op"] == "add" && is_item;
            !inserts && field.starts_with(&format!("{path}/"))
        };
        let specs = self.overrides.iter().map(|it| &it["spec"]);
        let selecting = specs.filter(|spec| {
            let selectors = items(&spec["resourceSelectors"]).iter();
            selectors
                .chain(items(&spec["clusterResourceSelectors"]))
                .any(selects)
        });
        selecting
            .flat_map(|spec| items(&spec["policy"]["overrideRules"]))
            .flat_map(|rule| items(&rule["jsonPatchOverrides"]))
            .any(replaces)
    }
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// With a wrong indentation or without quotes, a part of a Secret's value can become a key.
fn may_have_secret_keys(object: &Value) -> bool {
    let is_secret = |it: &Value| ObjectId::of(it).kind.eq_ignore_ascii_case("Secret");
    is_secret(object) || enveloped(object).any(|it| is_secret(it.1))
}

fn has_variable(value: &Value) -> bool {
    value
        .as_str()
        .is_some_and(|it| it.contains("${MEMBER-CLUSTER-"))
}

/// The objects in an envelope, each with its key.
fn enveloped(object: &Value) -> impl Iterator<Item = (&str, &Value)> {
    let id = ObjectId::of(object);
    let is_envelope = id.group == PLACEMENT_GROUP && id.kind.ends_with("Envelope");
    let entries = object["data"].as_object().filter(|_| is_envelope);
    entries.into_iter().flatten().map(|(key, it)| (&**key, it))
}

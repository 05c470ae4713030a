//! Which rule applies to an object, and what its expressions mean together.

use std::sync::Arc;

use kube_core::DynamicObject;
use windlass_api::class::HealthRule;
use windlass_api::text;
use windlass_objects::availability::{
    Availability, HealthRules, UNOBSERVED, is_status_generation_stale,
};
use windlass_objects::manifest::ManifestId;

use crate::cost::EvalError;
use crate::evaluate::Evaluation;
use crate::steps::{Program, Steps};

/// How much of an expression a message quotes, in bytes.
const QUOTED: usize = 120;

/// The compiled health rules of a class.
#[derive(Debug)]
pub struct Rules {
    rules: Vec<Rule>,
    steps: Arc<Steps>,
    source: Vec<HealthRule>,
}

#[derive(Debug)]
struct Rule {
    group: String,
    kind: Option<String>,
    /// In the order of evaluation.
    expressions: Vec<Expression>,
    failed_is_final: bool,
    ignores_generation: bool,
}

#[derive(Debug)]
struct Expression {
    field: HealthRuleField,
    quote: String,
    program: Program,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HealthRuleField {
    InProgress,
    Failed,
    Current,
}

impl HealthRuleField {
    const fn name(self) -> &'static str {
        match self {
            Self::InProgress => "inProgress",
            Self::Failed => "failed",
            Self::Current => "current",
        }
    }
}

impl Rules {
    /// Compiles the rules of a class.
    ///
    /// # Errors
    /// The first mistake, with the path of its field.
    pub fn compile(given: &[HealthRule]) -> Result<Self, String> {
        let (mut rules, mut steps) = (Vec::<Rule>::new(), Steps::default());
        for (index, rule) in given.iter().enumerate() {
            let rule = Rule::compile(rule, &mut steps)
                .map_err(|why| format!("spec.healthRules[{index}].{why}"))?;
            let is_same = |other: &Rule| other.group == rule.group && other.kind == rule.kind;
            if let Some(first) = rules.iter().position(is_same) {
                return Err(format!(
                    "spec.healthRules[{first}] and [{index}] are both for {} of group \"{}\"; remove one",
                    rule.kind
                        .map_or("all kinds".to_owned(), |kind| format!("kind {kind}")),
                    rule.group
                ));
            }
            rules.push(rule);
        }
        Ok(Self {
            rules,
            steps: Arc::new(steps),
            source: given.to_vec(),
        })
    }

    /// The rules as the class has them.
    #[must_use]
    pub fn source(&self) -> &[HealthRule] {
        &self.source
    }

    /// Whether there is no rule.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    fn find(&self, id: &ManifestId) -> Option<&Rule> {
        let of_group = || self.rules.iter().filter(|rule| rule.group == id.group);
        let own = of_group().find(|rule| rule.kind.as_ref() == Some(&id.kind));
        own.or_else(|| of_group().find(|rule| rule.kind.is_none()))
    }
}

impl HealthRules for Rules {
    fn cover(&self, id: &ManifestId) -> bool {
        self.find(id).is_some()
    }

    fn assess(&self, id: &ManifestId, live: &DynamicObject) -> Option<Availability> {
        Some(self.find(id)?.assess(&self.steps, id, live))
    }

    fn is_failure_final(&self, id: &ManifestId) -> bool {
        self.find(id).is_some_and(|rule| rule.failed_is_final)
    }
}

impl Rule {
    fn compile(rule: &HealthRule, steps: &mut Steps) -> Result<Self, String> {
        let given = [
            (HealthRuleField::InProgress, rule.in_progress.as_ref()),
            (HealthRuleField::Failed, rule.failed.as_ref()),
            (HealthRuleField::Current, Some(&rule.current)),
        ];
        let given = given
            .into_iter()
            .filter_map(|(field, it)| Some((field, it?)));
        let expressions = given.map(|(field, source)| {
            let program = steps.add_expression(source);
            let words: Vec<&str> = source.split_whitespace().collect();
            Ok(Expression {
                field,
                quote: text::shortened(&words.join(" "), QUOTED),
                program: program.map_err(|why| format!("{}: {why}", field.name()))?,
            })
        });
        Ok(Self {
            group: group_of(rule)?.to_owned(),
            kind: rule.kind.clone(),
            expressions: expressions.collect::<Result<_, String>>()?,
            failed_is_final: rule.failed_is_final,
            ignores_generation: rule.ignore_observed_generation,
        })
    }

    /// The first true expression decides. A status of an earlier generation says nothing about this version.
    fn assess(&self, steps: &Arc<Steps>, id: &ManifestId, live: &DynamicObject) -> Availability {
        if !self.ignores_generation && is_status_generation_stale(live) {
            return Availability::NotYet(UNOBSERVED.to_owned());
        }
        let mut evaluation = Evaluation::new(steps, id, live);
        let mut why = String::new();
        for Expression {
            field,
            quote,
            program,
        } in &self.expressions
        {
            let says = |what: &str| format!("its health rule reports {what}: `{quote}` is true");
            why = match (evaluation.is_true(program), field) {
                (Ok(true), HealthRuleField::Current) => return Availability::Available,
                (Ok(true), HealthRuleField::Failed) => {
                    return Availability::Failed(says("a failure"));
                }
                (Ok(true), HealthRuleField::InProgress) => {
                    return Availability::NotYet(says("progress"));
                }
                (Ok(false), _) => format!("its health rule waits for `{quote}`"),
                // Kubernetes omits a count that is zero, so a Job that has succeeded has no `status.failed`.
                (Err(missing @ EvalError::Missing(_)), _) => {
                    format!("its health rule waits for `{quote}`, but {missing}")
                }
                (Err(fault), _) => {
                    return Availability::NotYet(format!(
                        "the expression {} of its health rule can't be evaluated: {fault}",
                        field.name()
                    ));
                }
            };
        }
        Availability::NotYet(why)
    }
}

fn group_of(rule: &HealthRule) -> Result<&str, String> {
    let of_version = rule
        .api_version
        .as_deref()
        .map(|text| match text.split_once('/') {
            Some((group, _)) => Ok(group),
            None if is_version(text) => Ok(""),
            None => Err(format!(
                "apiVersion: {text} has no version; add one, or use the field group"
            )),
        });
    match (rule.group.as_deref(), of_version.transpose()?) {
        (Some(group), _) if group.contains('/') => Err(format!(
            "group: {group} has a version; remove it, or use the field apiVersion"
        )),
        (Some(group), Some(other)) if group != other => Err(format!(
            "group: \"{group}\" differs from the group of apiVersion; remove one of the two fields"
        )),
        (group, other) => Ok(group.or(other).unwrap_or_default()),
    }
}

fn is_version(text: &str) -> bool {
    let number = text.strip_prefix('v');
    number.is_some_and(|it| {
        it.starts_with(|letter: char| letter.is_ascii_digit()) && !it.contains('.')
    })
}

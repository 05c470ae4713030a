//! Parses an expression, refuses what can't be evaluated or is too large, and divides the rest into steps.
//!
//! In the library's tree, each node is replaced by the call `@step(N)`. Only the parts with which a macro collects its
//! result stay, because the library recognises them, and then appends in place.

use std::collections::BTreeSet;
use std::mem::take;

use cel::IdedExpr;
use cel::common::ast::operators::{
    ADD, CONDITIONAL, IN, INDEX, LOGICAL_AND, LOGICAL_NOT, LOGICAL_OR, NEGATE, OPT_INDEX,
    OPT_SELECT, find_operator,
};
use cel::common::ast::{CallExpr, EntryExpr, Expr, LiteralValue};
use cel::common::types::{CelInt, CelString};
use cel::common::value::CowVal;
use windlass_api::text;

use crate::cost::EvalError;
use crate::escapes::{self, HAS, unescaped};
use crate::functions::{self, GETTERS, LIBRARY};
use crate::pattern::Pattern;

/// The function through which the library runs a step.
pub(crate) const STEP: &str = "@step";
/// The variable in which a macro collects its result.
const ACCUMULATOR: &str = "@result";

/// Maximum length of an expression, in characters. The CRD has the same limit.
const LENGTH: usize = 2048;
/// Maximum number of nested brackets and of operators or fields in a chain, together.
const DEPTH: u16 = 110;
/// Maximum number of regular expressions in a class. Each stays in memory.
const PATTERNS: usize = 128;
/// Their maximum size together. `\pL{1000}` takes half of it.
const PATTERN_MEMORY: usize = 32 << 20;
/// Maximum length of a field's path in a message, in bytes.
const LONGEST_PATH: usize = 120;
/// Enough for the longest expression in an unoptimised build. Only the pages that are used take memory.
const PARSER_STACK: usize = 64 << 20;

const TOO_DEEP: &str = "it is nested too deeply; use fewer brackets and shorter chains";
const SEE_FUNCTIONS: &str = "see docs/reference/health-rules.md#functions";

#[derive(Debug)]
pub(crate) struct Step {
    pub work: StepWork,
    pub usage: Usage,
    /// The field that the step reads, as the expression spells it. A computed key is left out, because it comes from
    /// the object.
    pub path: String,
}

/// What a step does. The numbers are other steps.
#[derive(Debug)]
pub(crate) enum StepWork {
    /// The library evaluates a node, or fails for this reason.
    Library(IdedExpr, EvalError),
    /// A field of the object, or the variable of a macro, but not a type of that name.
    Variable(String),
    Call(&'static str, Vec<usize>),
    /// `or` and `orValue` evaluate their second argument only if they need it.
    Fallback(&'static str, [usize; 2]),
    Matches(usize, Pattern),
}

/// What happens to the value of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Usage {
    /// It is passed on. Whoever reads it, pays.
    Passed,
    /// It is compared or copied as a whole.
    Read,
    /// It is on the right of `in`.
    Searched,
    Condition,
    /// A macro visits its items.
    Range,
    /// A field or an item is taken from it, and must be there.
    Container,
    /// The same with `.?`, `[?]` or `has`.
    OptionalContainer,
}

/// The steps of all expressions of a class.
#[derive(Debug, Default)]
pub(crate) struct Steps {
    pub all: Vec<Step>,
    patterns: usize,
    pattern_memory: usize,
}

/// A compiled expression.
#[derive(Debug)]
pub(crate) struct Program {
    pub step: usize,
    /// The names that may be top-level fields of the object.
    pub names: BTreeSet<String>,
}

impl Steps {
    pub(crate) fn add_expression(&mut self, source: &str) -> Result<Program, String> {
        if source.chars().count() > LENGTH {
            return Err(format!("it has more than {LENGTH} characters; shorten it"));
        }
        stacker::grow(PARSER_STACK, || {
            let mut divider = Divider {
                steps: self,
                names: BTreeSet::new(),
            };
            let step = divider.add(parse(source)?, Usage::Condition)?;
            Ok(Program {
                step,
                names: divider.names,
            })
        })
    }

    fn compile_pattern(&mut self, text: &str) -> Result<Pattern, String> {
        self.patterns += 1;
        if self.patterns > PATTERNS {
            return Err(format!(
                "the class has more than {PATTERNS} regular expressions; use fewer"
            ));
        }
        let pattern = Pattern::compile(text, PATTERN_MEMORY.saturating_sub(self.pattern_memory))
            .map_err(|why| {
                format!("the regular expression is invalid: {why}; correct or simplify it")
            })?;
        self.pattern_memory += pattern.size;
        Ok(pattern)
    }
}

fn parse(source: &str) -> Result<IdedExpr, String> {
    let parser = LIBRARY.parser().enable_ident_escape_syntax(true);
    let parsed = parser
        .max_recursion_depth(DEPTH)
        .error_recovery_limit(1)
        .parse(&escapes::escape(source));
    parsed.map_err(|all| {
        let first = all.errors.first().map(|it| {
            let why = match it.msg.contains("Recursion limit") {
                true => TOO_DEEP.to_owned(),
                false => text::shortened(&it.msg, 200),
            };
            format!("line {}, column {}: {why}", it.pos.0, it.pos.1)
        });
        first.unwrap_or_default()
    })
}

/// Divides one expression into steps.
struct Divider<'a> {
    steps: &'a mut Steps,
    names: BTreeSet<String>,
}

impl Divider<'_> {
    /// Adds the steps of a node, and returns the number of its own.
    fn add(&mut self, node: IdedExpr, usage: Usage) -> Result<usize, String> {
        let path = text::shortened(&path_of(&node), LONGEST_PATH);
        let work = self.work_of(node, usage)?;
        self.steps.all.push(Step { work, usage, path });
        Ok(self.steps.all.len() - 1)
    }

    fn work_of(&mut self, mut node: IdedExpr, usage: Usage) -> Result<StepWork, String> {
        let is_type = names_a_type(&node);
        if let Expr::Ident(name) = &node.expr {
            self.names.insert(name.clone());
            // A field hides a type, because Secrets and Events have the field `type`.
            if !is_type || !matches!(usage, Usage::Read | Usage::Searched) {
                return Ok(StepWork::Variable(name.clone()));
            }
        }
        match &mut node.expr {
            Expr::Call(call) if call.func_name == HAS && call.target.is_none() => {
                return self.presence_test(take(&mut call.args));
            }
            Expr::Call(call) if !is_operator(&call.func_name) => return self.function(take(call)),
            Expr::Call(call) if call.func_name == NEGATE => {
                return self.call("-", take(&mut call.args));
            }
            Expr::Select(_) if is_type => {}
            other => self.replace_parts(other)?,
        }
        let failure = failure_of(&node.expr);
        Ok(StepWork::Library(node, failure))
    }

    /// Replaces a node by the call of its step.
    fn replace(&mut self, node: &mut IdedExpr, usage: Usage) -> Result<(), String> {
        if uses_accumulator(node) {
            return self.replace_parts(&mut node.expr);
        }
        let step = self.add(take(node), usage)?;
        let number = Expr::Literal(LiteralValue::Int((step as i64).into()));
        node.expr = Expr::Call(CallExpr {
            func_name: STEP.to_owned(),
            target: None,
            args: vec![IdedExpr {
                id: 0,
                expr: number,
            }],
        });
        Ok(())
    }

    fn replace_parts(&mut self, node: &mut Expr) -> Result<(), String> {
        let parts = match node {
            Expr::Ident(_) | Expr::Literal(_) => Vec::new(),
            Expr::Select(select) if select.test => {
                vec![(&mut *select.operand, Usage::OptionalContainer)]
            }
            Expr::Select(select) => vec![(&mut *select.operand, Usage::Container)],
            Expr::List(list) => {
                Vec::from_iter(list.elements.iter_mut().map(|it| (it, Usage::Read)))
            }
            Expr::Map(map) => {
                let entries = map.entries.iter_mut().filter_map(|it| match &mut it.expr {
                    EntryExpr::MapEntry(entry) => Some([&mut entry.key, &mut entry.value]),
                    EntryExpr::StructField(_) => None,
                });
                entries.flatten().map(|it| (it, Usage::Read)).collect()
            }
            Expr::Comprehension(it) => vec![
                (&mut it.iter_range, Usage::Range),
                (&mut it.accu_init, Usage::Read),
                (&mut it.loop_step, Usage::Passed),
                (&mut it.result, Usage::Passed),
            ],
            Expr::Call(call) => match &mut call.args[..] {
                [
                    accumulator,
                    IdedExpr {
                        expr: appended @ Expr::List(_),
                        ..
                    },
                ] if call.func_name == ADD && uses_accumulator(accumulator) => {
                    return self.replace_parts(appended);
                }
                operands => operands.iter_mut().zip(usages(&call.func_name)).collect(),
            },
            Expr::Struct(_) | Expr::Unspecified => {
                return Err("a rule can't create a message; use a map".to_owned());
            }
        };
        parts
            .into_iter()
            .try_for_each(|(part, usage)| self.replace(part, usage))
    }

    /// The macro `has`.
    fn presence_test(&mut self, mut args: Vec<IdedExpr>) -> Result<StepWork, String> {
        const WRONG: &str = "has() needs one field, as in has(status.ready)";
        let mut field = args.pop().filter(|_| args.is_empty()).ok_or(WRONG)?;
        match &mut field.expr {
            Expr::Select(select) => select.test = true,
            Expr::Call(call) if call.func_name == INDEX => {
                OPT_INDEX.clone_into(&mut call.func_name);
                return self.call("hasValue", vec![field]);
            }
            _ => return Err(WRONG.to_owned()),
        }
        self.work_of(field, Usage::Passed)
    }

    fn function(&mut self, call: CallExpr) -> Result<StepWork, String> {
        let CallExpr {
            func_name: name,
            mut target,
            args,
        } = call;
        let qualified = target
            .as_ref()
            .and_then(|it| functions::find(&format!("{}.{name}", dotted_name(it)?)));
        target.take_if(|_| qualified.is_some());
        let (name, counts) = qualified
            .or_else(|| functions::find(&name))
            .ok_or_else(|| format!("function {name} is unknown, or has the wrong number of arguments; {SEE_FUNCTIONS}"))?;
        let mut args = Vec::from_iter(target.map(|it| *it).into_iter().chain(args));
        if !counts.contains(&args.len()) {
            return Err(format!(
                "{name} has the wrong number of arguments; {SEE_FUNCTIONS}"
            ));
        }
        let literal = args.get(1).and_then(string_literal);
        if literal.is_some_and(|zone| GETTERS.contains(&name) && !is_time_zone(zone)) {
            return Err(format!(
                "{name} got an unknown time zone; use one such as 'Europe/London' or '-05:00'"
            ));
        }
        if let Some(pattern) = literal.filter(|_| name == "matches") {
            let pattern = self.steps.compile_pattern(pattern)?;
            return Ok(StepWork::Matches(
                self.add(args.remove(0), Usage::Passed)?,
                pattern,
            ));
        }
        self.call(name, args)
    }

    fn call(&mut self, name: &'static str, args: Vec<IdedExpr>) -> Result<StepWork, String> {
        // Only the function `type` can do something with a type.
        let usage = if name == "type" && args.iter().all(names_a_type) {
            Usage::Read
        } else {
            Usage::Passed
        };
        let steps = args.into_iter().map(|it| self.add(it, usage));
        let steps = steps.collect::<Result<Vec<_>, _>>()?;
        Ok(match (name, &steps[..]) {
            ("or" | "orValue", &[first, second]) => StepWork::Fallback(name, [first, second]),
            _ => StepWork::Call(name, steps),
        })
    }
}

fn names_a_type(node: &IdedExpr) -> bool {
    dotted_name(node).is_some_and(|it| LIBRARY.types().find_type(&it).is_some())
}

fn is_operator(name: &str) -> bool {
    name.contains(|c: char| !c.is_alphanumeric() && !"_.".contains(c))
}

/// A name such as `sets` or `google.protobuf.Duration`.
fn dotted_name(node: &IdedExpr) -> Option<String> {
    match &node.expr {
        Expr::Ident(name) => Some(name.clone()),
        Expr::Select(select) if !select.test => Some(format!(
            "{}.{}",
            dotted_name(&select.operand)?,
            select.field
        )),
        _ => None,
    }
}

/// What an operator does with its operands.
fn usages(operator: &str) -> [Usage; 3] {
    use Usage::{Condition, Container, OptionalContainer, Passed, Read, Searched};
    match operator {
        CONDITIONAL => [Condition, Passed, Passed],
        LOGICAL_AND | LOGICAL_OR | LOGICAL_NOT => [Condition; 3],
        INDEX => [Container, Read, Read],
        OPT_INDEX | OPT_SELECT => [OptionalContainer, Read, Read],
        IN => [Read, Searched, Read],
        _ => [Read; 3],
    }
}

/// Why a node fails if its parts succeed, and no field is missing.
fn failure_of(node: &Expr) -> EvalError {
    const SIGNS: [&str; 10] = ["<=", ">=", "<", ">", "+", "-", "*", "/", "%", "in"];
    EvalError::Arguments(match node {
        Expr::Map(_) => return EvalError::Key,
        Expr::Comprehension(_) => "a macro",
        Expr::Call(call) => SIGNS
            .into_iter()
            .find(|it| find_operator(it) == Some(&call.func_name))
            .unwrap_or("an index"),
        _ => "a field access",
    })
}

fn uses_accumulator(node: &IdedExpr) -> bool {
    match &node.expr {
        Expr::Ident(name) => name == ACCUMULATOR,
        Expr::Call(call) => call.args.iter().any(uses_accumulator),
        _ => false,
    }
}

fn string_literal(node: &IdedExpr) -> Option<&str> {
    match &node.expr {
        Expr::Literal(LiteralValue::String(text)) => Some(text.inner()),
        _ => None,
    }
}

fn is_time_zone(name: &str) -> bool {
    let epoch = functions::call_library("timestamp", vec![CowVal::owned(CelInt::from(0))]);
    let arguments = epoch
        .into_iter()
        .chain([CowVal::owned(CelString::from(name))]);
    functions::call_library("getHours", arguments.collect()).is_some()
}

fn path_of(node: &IdedExpr) -> String {
    let (container, field) = match &node.expr {
        Expr::Ident(name) => return unescaped(name).to_owned(),
        Expr::Select(select) => (&*select.operand, Some(select.field.as_str())),
        Expr::Call(call) => match (call.func_name.as_str(), &call.args[..]) {
            (INDEX | OPT_INDEX | OPT_SELECT, [container, key]) => (container, string_literal(key)),
            _ => return String::new(),
        },
        _ => return String::new(),
    };
    match (path_of(container), field) {
        (start, Some(field)) if start.is_empty() => field.to_owned(),
        (start, Some(field)) => format!("{start}.{field}"),
        (start, None) => format!("{start}[...]"),
    }
}

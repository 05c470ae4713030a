//! Runs the steps of a rule for one object, within one budget.

use std::any::Any;
use std::collections::HashMap;
use std::mem::replace;
use std::sync::Arc;

use cel::common::types::{
    CelBool, CelDouble, CelDuration, CelInt, CelList, CelMap, CelMapKey, CelNull, CelOptional,
    CelString, DYN_TYPE, Type,
};
use cel::common::value::{CowVal, StaticVal, Val};
use cel::{Context, ExecutionError, FunctionContext};
use kube_core::DynamicObject;
use parking_lot::Mutex;
use serde_json::Value as Json;
use windlass_objects::manifest::ManifestId;

use crate::cost::{CostBudget, EvalError, price_of};
use crate::escapes::unescaped;
use crate::functions::{self, LIBRARY};
use crate::steps::{Program, STEP, Step, StepWork, Steps, Usage};

/// The variable with the [`StepRunner`]. No expression can name it.
const RUNNER: &str = "@runner";
/// The stack that one step may need in an unoptimised build, and what it gets if less is left.
const STACK_PER_STEP: usize = 1 << 20;
const MORE_STACK: usize = 8 << 20;

/// The price of a copy whose size we don't know.
const LARGE_COPY_STEPS: usize = 40_000;
/// The library copies what a macro visits, and what `.?` finds. These copies are soon dropped, so they cost less.
const COPIES_PER_STEP: usize = 8;

type EvalResult<'b, 'v> = Result<CowVal<'b, 'v>, EvalError>;

/// The evaluation of a rule for one object.
pub(crate) struct Evaluation<'a> {
    id: &'a ManifestId,
    object: &'a DynamicObject,
    context: Context<'a, 'static>,
}

impl<'a> Evaluation<'a> {
    pub(crate) fn new(steps: &Arc<Steps>, id: &'a ManifestId, object: &'a DynamicObject) -> Self {
        let mut context = Context::with_env(Arc::clone(&LIBRARY));
        let runner = StepRunner {
            steps: Arc::clone(steps),
            budget: CostBudget::new(),
            fault: Mutex::new(None),
        };
        context.add_variable_as_val(RUNNER, Box::new(runner));
        let callback: Callback = Box::new(call_back);
        // This fails only if the library has a function of that name.
        let _ = context.add_function(STEP, callback);
        Self {
            id,
            object,
            context,
        }
    }

    pub(crate) fn is_true(&mut self, program: &Program) -> Result<bool, EvalError> {
        for name in &program.names {
            if self.context.get_variable(name).is_none()
                && let Some(field) = self.top_level_field(unescaped(name))
            {
                self.context.add_variable_as_val(name, field);
            }
        }
        let runner = StepRunner::of(&self.context).ok_or(EvalError::NotBoolean)?;
        let value = runner.run(program.step, &self.context)?;
        Ok(value
            .downcast_ref::<CelBool>()
            .is_some_and(|it| *it.inner()))
    }

    fn top_level_field(&self, name: &str) -> Option<Box<dyn Val>> {
        Some(match name {
            // The items of a list have no type of their own.
            "apiVersion" => from_json(&self.id.api_version().into()),
            "kind" => from_json(&self.id.kind.as_str().into()),
            "metadata" => from_json(&serde_json::to_value(&self.object.metadata).ok()?),
            _ => from_json(self.object.data.get(name)?),
        })
    }
}

type Callback = Box<
    dyn for<'b, 'v> Fn(&mut FunctionContext<'b, 'v>) -> Result<CowVal<'b, 'v>, ExecutionError>
        + Send
        + Sync,
>;

/// The function [`STEP`]. The library's error only says that there is one, and the runner keeps what it is.
fn call_back<'b, 'v>(call: &mut FunctionContext<'b, 'v>) -> Result<CowVal<'b, 'v>, ExecutionError> {
    let step = call.args.first().and_then(|it| it.downcast_ref::<CelInt>());
    let (Some(runner), Some(step)) = (StepRunner::of(call.ptx), step) else {
        return Err(ExecutionError::Interrupted);
    };
    let result = runner.run(*step.inner() as usize, call.ptx);
    result.map_err(|new| {
        let error = match new {
            EvalError::TooExpensive => ExecutionError::Interrupted,
            _ => ExecutionError::InternalError(String::new()),
        };
        // A missing field counts least, because a rule may go on after it.
        let mut fault = runner.fault.lock();
        match (&*fault, &new) {
            (Some(_), EvalError::Missing(_)) => {}
            (None | Some(EvalError::Missing(_)), _) | (_, EvalError::TooExpensive) => {
                *fault = Some(new);
            }
            (Some(_), _) => {}
        }
        error
    })
}

#[derive(Debug)]
struct StepRunner {
    steps: Arc<Steps>,
    budget: CostBudget,
    /// The worst error among the parts of the node that the library is evaluating.
    fault: Mutex<Option<EvalError>>,
}

impl StepRunner {
    fn of<'b>(context: &'b Context<'_, '_>) -> Option<&'b Self> {
        match context.get_variable(RUNNER)? {
            CowVal::Borrowed(runner) => runner.downcast_ref(),
            CowVal::Owned(_) => None,
        }
    }

    fn run<'b, 'v>(&'b self, step: usize, context: &'b Context<'_, 'v>) -> EvalResult<'b, 'v> {
        let step = &self.steps.all[step];
        let value = stacker::maybe_grow(STACK_PER_STEP, MORE_STACK, || self.work(step, context))?;
        let is_map = value.downcast_ref::<CelMap>().is_some();
        self.budget.spend(match step.usage {
            Usage::Read => price_of(&*value),
            Usage::Searched if !is_map => price_of(&*value),
            Usage::Range if !is_map => price_of(&*value) / COPIES_PER_STEP,
            _ if value.is_owned() => price_of(&*value) / COPIES_PER_STEP,
            _ => 1,
        })?;
        match step.usage {
            Usage::Condition if value.downcast_ref::<CelBool>().is_none() => {
                Err(EvalError::NotBoolean)
            }
            Usage::Container | Usage::OptionalContainer => as_container(value, step.usage),
            Usage::Range if is_map => self.sorted_keys(&*value),
            _ => Ok(value),
        }
    }

    fn work<'b, 'v>(&'b self, step: &'b Step, context: &'b Context<'_, 'v>) -> EvalResult<'b, 'v> {
        self.budget.spend(1)?;
        let missing = || EvalError::Missing(step.path.clone());
        match &step.work {
            StepWork::Library(node, failure) => {
                let outer = self.fault.lock().take();
                let result = cel::Value::resolve_val(node, context);
                let of_part = replace(&mut *self.fault.lock(), outer);
                match (result, of_part) {
                    (Ok(value), _) if !is_overflow(&*value) => Ok(value),
                    (Err(_), Some(fault)) => Err(fault),
                    (Err(ExecutionError::NoSuchKey(_)), None) => Err(missing()),
                    // This error has a copy of the whole list.
                    (Err(ExecutionError::UnsupportedIndex(..)), None) => self
                        .budget
                        .spend(LARGE_COPY_STEPS)
                        .and(Err(failure.clone())),
                    _ => Err(failure.clone()),
                }
            }
            StepWork::Variable(name) => context.get_variable(name).ok_or_else(missing),
            StepWork::Call(name, arguments) => {
                let values = arguments.iter().map(|it| self.run(*it, context));
                functions::call(name, values.collect::<Result<_, _>>()?, &self.budget)
            }
            StepWork::Fallback(name, [first, second]) => {
                let first = self.run(*first, context)?;
                let optional = first.downcast_ref::<CelOptional>();
                match optional.ok_or(EvalError::Arguments(name))?.option() {
                    None => self.run(*second, context),
                    Some(_) if *name == "or" => Ok(first),
                    Some(_) => functions::call("value", vec![first], &self.budget),
                }
            }
            StepWork::Matches(text, pattern) => {
                let text = self.run(*text, context)?;
                let text = text
                    .downcast_ref::<CelString>()
                    .ok_or(EvalError::Arguments("matches"))?;
                Ok(CowVal::owned(CelBool::from(
                    pattern.is_match(text.inner(), &self.budget)?,
                )))
            }
        }
    }

    /// The library visits keys in random order. The same object must always have the same result.
    fn sorted_keys<'b, 'v>(&self, map: &(dyn Val + 'v)) -> EvalResult<'b, 'v> {
        let map = map.downcast_ref::<CelMap>();
        let mut keys = Vec::from_iter(map.into_iter().flat_map(|it| it.inner().keys()));
        self.budget
            .spend(keys.iter().map(|it| price_of(it.inner())).sum())?;
        keys.sort_unstable();
        Ok(functions::list(keys.into_iter().map(CelMapKey::inner)))
    }
}

/// As in Flux, a duration has 64 bits of nanoseconds. The library allows more.
fn is_overflow(value: &dyn Val) -> bool {
    let duration = value.downcast_ref::<CelDuration>();
    duration.is_some_and(|it| it.inner().num_nanoseconds().is_none())
}

/// In Kubernetes, a null stands for a missing field. So it counts as an empty map.
fn as_container<'b, 'v>(value: CowVal<'b, 'v>, usage: Usage) -> EvalResult<'b, 'v> {
    let inner = value.downcast_ref::<CelOptional>().map(CelOptional::option);
    match inner.unwrap_or(Some(&*value)) {
        Some(null) if null.downcast_ref::<CelNull>().is_some() => Ok(match usage {
            Usage::OptionalContainer => CowVal::owned(CelOptional::none()),
            _ => CowVal::owned(CelMap::from(HashMap::new())),
        }),
        Some(other) if other.as_indexer().is_none() => Err(EvalError::Arguments("a field access")),
        _ => Ok(value),
    }
}

// The runner is a value only so that a step can borrow it from the context.
impl StaticVal for StepRunner {}

impl Val for StepRunner {
    fn get_type(&self) -> &Type {
        Self::cel_type()
    }

    fn cel_type() -> &'static Type {
        &DYN_TYPE
    }

    fn clone_as_boxed<'v>(&self) -> Box<dyn Val + 'v> {
        Box::new(CelNull)
    }

    fn as_any(&self) -> Option<&dyn Any> {
        Some(self)
    }
}

/// Whole numbers become ints, as in Kubernetes.
fn from_json(json: &Json) -> Box<dyn Val> {
    match json {
        Json::Null => Box::new(CelNull),
        Json::Bool(value) => Box::new(CelBool::from(*value)),
        Json::Number(number) => match number.as_i64() {
            Some(whole) => Box::new(CelInt::from(whole)),
            None => Box::new(CelDouble::from(number.as_f64().unwrap_or(f64::NAN))),
        },
        Json::String(text) => Box::new(CelString::from(text.clone())),
        Json::Array(items) => Box::new(CelList::from(Vec::from_iter(items.iter().map(from_json)))),
        Json::Object(fields) => {
            let entries = fields
                .iter()
                .map(|(name, it)| (CelMapKey::from(name.clone()), from_json(it)));
            Box::new(CelMap::from(HashMap::from_iter(entries)))
        }
    }
}

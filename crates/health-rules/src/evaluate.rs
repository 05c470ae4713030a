//! Evaluates expressions for one object, within one budget.

use std::collections::HashMap;
use std::sync::Arc;

use kube_core::DynamicObject;
use serde_json::Value as Json;
use windlass_api::text;
use windlass_objects::manifest::ManifestId;

use crate::cost::{CostBudget, EvalError};
use crate::functions;
use crate::tree::{ComprehensionKind, FieldAccessMode, Node};
use crate::value::{CelMap, Value};

type EvalResult<T = Value> = Result<T, EvalError>;

/// The evaluation of a rule for one object.
pub(crate) struct Evaluation<'a> {
    id: &'a ManifestId,
    object: &'a DynamicObject,
    /// The top-level fields that have been read. The others are never converted.
    roots: HashMap<&'a str, Value>,
    variables: Vec<Value>,
    budget: CostBudget,
}

impl<'a> Evaluation<'a> {
    pub(crate) fn new(id: &'a ManifestId, object: &'a DynamicObject) -> Self {
        Self {
            id,
            object,
            roots: HashMap::new(),
            variables: Vec::new(),
            budget: CostBudget::new(),
        }
    }

    pub(crate) fn eval_bool(&mut self, node: &'a Node) -> EvalResult<bool> {
        match self.eval(node)? {
            Value::Bool(value) => Ok(value),
            _ => Err(EvalError::NotBoolean),
        }
    }

    fn eval(&mut self, node: &'a Node) -> EvalResult {
        self.budget.spend(1)?;
        match node {
            Node::Literal(value) => Ok(value.clone()),
            Node::Root(name, fallback) => self
                .eval_root_field(name)
                .or_else(|missing| fallback.clone().ok_or(missing)),
            Node::Variable(index) => Ok(self.variables[*index].clone()),
            Node::Get(parts, access) => self.eval_access(node, parts, *access),
            Node::Logic(sides, decisive) => {
                combine_logical_operands(*decisive, sides.iter().map(|side| self.eval_bool(side)))
            }
            Node::If(parts) => {
                let [condition, yes, no] = &**parts;
                let branch = if self.eval_bool(condition)? { yes } else { no };
                self.eval(branch)
            }
            Node::Fallback(parts, unwraps) => self.eval_optional_or(parts, *unwraps),
            Node::List(items) => self.eval_list(items),
            Node::Map(entries) => self.eval_map(entries),
            Node::Loop(parts, kind) => self.eval_loop(parts, *kind),
            Node::Matches(text, pattern) => match self.eval(text)? {
                Value::String(text) => pattern.is_match(&text, &mut self.budget).map(Value::Bool),
                _ => Err(EvalError::Arguments("matches")),
            },
            Node::Call(name, args) => {
                let args = args.iter().map(|arg| self.eval(arg));
                let args = args.collect::<EvalResult<Vec<_>>>()?;
                functions::call(name, &args, &mut self.budget)
            }
        }
    }

    fn eval_root_field(&mut self, name: &'a str) -> EvalResult {
        if let Some(known) = self.roots.get(name) {
            return Ok(known.clone());
        }
        let value = match name {
            // The items of a list have no type of their own.
            "apiVersion" => Some(self.id.api_version().into()),
            "kind" => Some(self.id.kind.as_str().into()),
            "metadata" => serde_json::to_value(&self.object.metadata)
                .ok()
                .as_ref()
                .map(from_json),
            _ => self.object.data.get(name).map(from_json),
        };
        let value = value.ok_or_else(|| EvalError::Missing(text::shortened(name, LONGEST_PATH)))?;
        self.roots.insert(name, value.clone());
        Ok(value)
    }

    fn eval_access(
        &mut self,
        node: &Node,
        [container, key]: &'a [Node; 2],
        access: FieldAccessMode,
    ) -> EvalResult {
        let (container, key) = (self.eval(container)?, self.eval(key)?);
        self.budget.charge_for_value(&key)?;
        // After one optional step, the rest of a path is optional, too.
        let inner = container.as_optional();
        let is_required = access == FieldAccessMode::Required && inner.is_none();
        let found = match (inner.unwrap_or(Some(&container)), &key) {
            (Some(_), _) if !is_required && !key.is_lookup_key() => {
                return Err(EvalError::Arguments("an index"));
            }
            (Some(Value::Map(map)), _) => map.get(&key),
            (Some(Value::List(items)), _) => {
                let index = key.as_integer().and_then(|it| i64::try_from(it).ok());
                let index = index.ok_or(EvalError::Arguments("an index"))?;
                let item = usize::try_from(index).ok().and_then(|it| items.get(it));
                if item.is_none() && is_required {
                    return Err(EvalError::Arguments("an index"));
                }
                item
            }
            // A null is present, so only `.?` and `has` get past it.
            (Some(Value::Null), _) if access == FieldAccessMode::Required => {
                return Err(missing_field_error(node));
            }
            (None | Some(Value::Null), _) => None,
            _ => return Err(EvalError::Arguments("a field access")),
        };
        match (access, found) {
            (FieldAccessMode::Test, _) => Ok(found.is_some().into()),
            _ if !is_required => Ok(Value::optional(found.cloned())),
            (_, Some(found)) => Ok(found.clone()),
            (_, None) => Err(missing_field_error(node)),
        }
    }

    fn eval_optional_or(&mut self, [first, second]: &'a [Node; 2], unwraps: bool) -> EvalResult {
        let first = self.eval(first)?;
        match first.as_optional() {
            Some(Some(value)) if unwraps => Ok(value.clone()),
            Some(Some(_)) => Ok(first),
            Some(None) => self.eval(second),
            None => Err(EvalError::Arguments(if unwraps { "orValue" } else { "or" })),
        }
    }

    /// The value of an item of a list or a map; none if it is optional and absent.
    fn eval_item(&mut self, node: &'a Node, is_optional: bool) -> EvalResult<Option<Value>> {
        let value = self.eval(node)?;
        match is_optional {
            true => Ok(value
                .as_optional()
                .ok_or(EvalError::Arguments("?"))?
                .cloned()),
            false => Ok(Some(value)),
        }
    }

    fn eval_list(&mut self, items: &'a [(Node, bool)]) -> EvalResult {
        let mut list = Vec::new();
        for (item, is_optional) in items {
            list.extend(self.eval_item(item, *is_optional)?);
        }
        Ok(Value::List(list.into()))
    }

    fn eval_map(&mut self, entries: &'a [(Node, Node, bool)]) -> EvalResult {
        let mut map = CelMap::default();
        for (key, value, is_optional) in entries {
            let key = self.eval(key)?;
            self.budget.charge_for_value(&key)?;
            if let Some(value) = self.eval_item(value, *is_optional)?
                && !map.insert(key, value)
            {
                return Err(EvalError::Key);
            }
        }
        Ok(Value::Map(map.into()))
    }

    /// The items that a macro visits. Keys are sorted, so that the same object always has the same result.
    fn eval_loop_range(
        &mut self,
        node: &'a Node,
        kind: ComprehensionKind,
    ) -> EvalResult<Arc<[Value]>> {
        let wrong = Err(EvalError::Arguments("a macro"));
        match (self.eval(node)?, kind) {
            (range, ComprehensionKind::OptMap | ComprehensionKind::OptFlatMap) => range
                .as_optional()
                .map_or(wrong, |inner| Ok(inner.into_iter().cloned().collect())),
            (Value::List(items), _) => Ok(items),
            (Value::Map(map), _) => {
                for (key, _) in map.entries() {
                    self.budget.charge_for_value(key)?;
                }
                Ok(map.sorted_keys().cloned().collect())
            }
            _ => wrong,
        }
    }

    fn eval_loop(&mut self, [range, body]: &'a [Node; 2], kind: ComprehensionKind) -> EvalResult {
        let items = self.eval_loop_range(range, kind)?;
        let mut results = items.iter().map(|item| {
            self.variables.push(item.clone());
            let result = self.eval(body);
            self.variables.pop();
            result
        });
        let boolean = |result: EvalResult| match result? {
            Value::Bool(value) => Ok(value),
            _ => Err(EvalError::NotBoolean),
        };
        match kind {
            ComprehensionKind::All | ComprehensionKind::Exists => {
                combine_logical_operands(kind == ComprehensionKind::Exists, results.map(boolean))
            }
            ComprehensionKind::ExistsOne => {
                let ones = results.map(|result| boolean(result).map(i64::from));
                ones.sum::<EvalResult<i64>>().map(|sum| (sum == 1).into())
            }
            ComprehensionKind::Concat => {
                let mut all = Vec::new();
                for result in results {
                    if let Value::List(items) = result? {
                        all.extend(items.iter().cloned());
                    }
                }
                Ok(Value::List(all.into()))
            }
            ComprehensionKind::OptMap => results.next().transpose().map(Value::optional),
            ComprehensionKind::OptFlatMap => {
                results.next().unwrap_or_else(|| Ok(Value::optional(None)))
            }
        }
    }
}

/// Combines the operands of `||` (`decisive` is true) or `&&`. In CEL, a decisive operand hides the errors of the
/// others. Among errors, a missing field counts least, because a rule may go on after it.
fn combine_logical_operands(
    decisive: bool,
    operands: impl Iterator<Item = EvalResult<bool>>,
) -> EvalResult {
    let mut fault = None;
    for operand in operands {
        match (operand, &fault) {
            (Ok(value), _) if value == decisive => return Ok(value.into()),
            (Err(EvalError::TooExpensive), _) => return Err(EvalError::TooExpensive),
            (Err(EvalError::Missing(_)), Some(_)) | (Ok(_), _) => {}
            (Err(new), None | Some(EvalError::Missing(_))) => fault = Some(new),
            (Err(_), Some(_)) => {}
        }
    }
    fault.map_or(Ok(Value::Bool(!decisive)), Err)
}

/// Maximum length of a field's path in a message, in bytes.
const LONGEST_PATH: usize = 120;

fn missing_field_error(field: &Node) -> EvalError {
    EvalError::Missing(text::shortened(&field_path(field), LONGEST_PATH))
}

/// The path of a field as the expression spells it. A computed key is left out, because it comes from the object.
fn field_path(node: &Node) -> String {
    match node {
        Node::Root(name, _) => name.clone(),
        Node::Get(parts, _) => match (field_path(&parts[0]), &parts[1]) {
            (start, Node::Literal(Value::String(field))) if start.is_empty() => field.to_string(),
            (start, Node::Literal(Value::String(field))) => format!("{start}.{field}"),
            (start, _) => format!("{start}[...]"),
        },
        _ => String::new(),
    }
}

/// Whole numbers become ints, as in Kubernetes.
fn from_json(json: &Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(value) => Value::Bool(*value),
        Json::Number(number) => match number.as_i64() {
            Some(whole) => Value::Int(whole),
            None => number.as_f64().map_or(Value::Null, Value::Double),
        },
        Json::String(text) => text.as_str().into(),
        Json::Array(items) => Value::List(items.iter().map(from_json).collect()),
        Json::Object(fields) => {
            let mut map = CelMap::default();
            for (name, field) in fields {
                map.insert(name.as_str().into(), from_json(field));
            }
            Value::Map(map.into())
        }
    }
}

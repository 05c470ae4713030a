//! Parses an expression, and refuses what can't be evaluated or is too large.

use crate::functions::{self, GETTERS};
use crate::pattern::{self, Pattern};
use crate::time;
use crate::tokens::{self, CelToken};
use crate::tree::{ComprehensionKind, FieldAccessMode, Node};
use crate::value::Value;

/// Maximum length of an expression, in characters. The CRD has the same limit.
const LENGTH: usize = 2048;
/// Maximum number of nested brackets and conditionals. It limits the stack of the parser.
const NESTING: usize = 40;
/// Maximum height of a tree. It limits the stack of an evaluation.
const HEIGHT: usize = 64;
/// Maximum number of regular expressions in a class. Each stays in memory.
const PATTERNS: usize = 128;

const TOO_DEEP: &str = "it is nested too deeply; use fewer brackets and shorter chains";
const SEE_FUNCTIONS: &str = "see docs/reference/health-rules.md#functions";
#[rustfmt::skip]
const MACROS: [&str; 8] = ["all", "exists", "exists_one", "existsOne", "map", "filter", "optMap", "optFlatMap"];
/// Binary operators, from the weakest to the strongest.
#[rustfmt::skip]
const LEVELS: [&[&str]; 5] = [&["||"], &["&&"], &["==", "!=", "<", "<=", ">", ">=", "in"], &["+", "-"], &["*", "/", "%"]];

type ParseResult<T = Node> = Result<T, String>;

/// Parses an expression. `patterns` counts the regular expressions of its class.
pub(crate) fn parse(source: &str, patterns: &mut usize) -> ParseResult {
    if source.chars().count() > LENGTH {
        return Err(format!("it has more than {LENGTH} characters; shorten it"));
    }
    let tokens = tokens::tokenize(source)?;
    let mut parser = Parser {
        rest: &tokens,
        nesting: 0,
        variables: Vec::new(),
        patterns,
    };
    let parsed = parser
        .parse_expression()
        .and_then(|node| match parser.rest {
            [] => Ok(node),
            _ => Err("expected an operator, or the end".to_owned()),
        });
    let offset = parser
        .rest
        .first()
        .map_or(source.len(), |(_, offset)| *offset);
    parsed.map_err(|why| tokens::message_with_position(source, offset, &why))
}

struct Parser<'a> {
    rest: &'a [(CelToken<'a>, usize)],
    nesting: usize,
    /// The variables of the enclosing macros.
    variables: Vec<&'a str>,
    patterns: &'a mut usize,
}

impl<'a> Parser<'a> {
    /// Takes the next token if it is one of these symbols.
    fn take_any(&mut self, symbols: &[&str]) -> Option<&'static str> {
        let [(CelToken::Symbol(symbol), _), rest @ ..] = self.rest else {
            return None;
        };
        symbols.contains(symbol).then(|| {
            self.rest = rest;
            *symbol
        })
    }

    fn take(&mut self, symbol: &str) -> bool {
        self.take_any(&[symbol]).is_some()
    }

    fn require(&mut self, symbol: &str) -> ParseResult<()> {
        self.take(symbol)
            .then_some(())
            .ok_or_else(|| format!("expected {symbol}"))
    }

    fn parse_identifier(&mut self) -> ParseResult<&'a str> {
        let [(CelToken::Name(name), _), rest @ ..] = self.rest else {
            return Err("expected a name".to_owned());
        };
        self.rest = rest;
        Ok(name)
    }

    /// Items that commas separate, and the closing bracket.
    fn parse_comma_separated<T>(
        &mut self,
        closer: &str,
        item: impl Fn(&mut Self) -> ParseResult<T>,
    ) -> ParseResult<Vec<T>> {
        let mut items = Vec::new();
        while !self.take(closer) {
            items.push(item(self)?);
            if !self.take(",") {
                self.require(closer)?;
                break;
            }
        }
        Ok(items)
    }

    fn parse_expression(&mut self) -> ParseResult {
        if self.nesting == NESTING {
            return Err(TOO_DEEP.to_owned());
        }
        self.nesting += 1;
        let mut node = self.parse_binary(0)?;
        if self.take("?") {
            let yes = self.parse_binary(0)?;
            self.require(":")?;
            node = Node::If([node, yes, self.parse_expression()?].into());
        }
        self.nesting -= 1;
        check_height(node)
    }

    fn parse_binary(&mut self, level: usize) -> ParseResult {
        let Some(operators) = LEVELS.get(level) else {
            return self.parse_unary();
        };
        let mut node = self.parse_binary(level + 1)?;
        while let Some(operator) = self.take_any(operators) {
            node = check_height(binary_node(node, operator, self.parse_binary(level + 1)?))?;
        }
        Ok(node)
    }

    fn parse_unary(&mut self) -> ParseResult {
        let mut operators: Vec<_> = std::iter::from_fn(|| self.take_any(&["!", "-"])).collect();
        let is_negative = matches!(self.rest, [(CelToken::Int(_), _), ..])
            && operators.pop_if(|it| *it == "-").is_some();
        let start = self.parse_primary(is_negative)?;
        let operand = self.parse_postfix(start)?;
        let apply = |node, operator| check_height(Node::Call(operator, vec![node]));
        operators.into_iter().rev().try_fold(operand, apply)
    }

    fn parse_primary(&mut self, is_negative: bool) -> ParseResult {
        let all = self.rest;
        let [(token, _), rest @ ..] = all else {
            return Err("expected a value".to_owned());
        };
        self.rest = rest;
        match token {
            CelToken::Literal(value) => Ok(Node::Literal(value.clone())),
            CelToken::Int(number) => int_literal(*number, is_negative),
            CelToken::Name(name) => self.parse_name_or_call(name),
            CelToken::Symbol("(") => self.parse_bracketed(")"),
            CelToken::Symbol("[") => self
                .parse_comma_separated("]", Self::parse_list_item)
                .map(Node::List),
            CelToken::Symbol("{") => self
                .parse_comma_separated("}", Self::parse_map_entry)
                .map(Node::Map),
            CelToken::Symbol(_) | CelToken::Quoted(_) => {
                self.rest = all;
                Err("expected a value".to_owned())
            }
        }
    }

    /// An expression, and the closing bracket.
    fn parse_bracketed(&mut self, closer: &str) -> ParseResult {
        let node = self.parse_expression()?;
        self.require(closer).map(|()| node)
    }

    fn parse_list_item(&mut self) -> ParseResult<(Node, bool)> {
        let is_optional = self.take("?");
        Ok((self.parse_expression()?, is_optional))
    }

    fn parse_map_entry(&mut self) -> ParseResult<(Node, Node, bool)> {
        let (key, is_optional) = self.parse_list_item()?;
        self.require(":")?;
        Ok((key, self.parse_expression()?, is_optional))
    }

    /// A variable, a type or a call of a function, such as `size` or `sets.contains`.
    fn parse_name_or_call(&mut self, name: &str) -> ParseResult {
        if self.take("(") {
            return self.parse_call(name, None);
        }
        if let [
            (CelToken::Symbol("."), _),
            (CelToken::Name(last), _),
            (CelToken::Symbol("("), _),
            rest @ ..,
        ] = self.rest
            && let Some((function, _)) = functions::find(&format!("{name}.{last}"))
        {
            self.rest = rest;
            return self.parse_call(function, None);
        }
        if let Some(index) = self.variables.iter().rposition(|known| *known == name) {
            return Ok(Node::Variable(index));
        }
        Ok(self
            .parse_qualified_type(name)
            .unwrap_or_else(|| self.resolve_root_name(name)))
    }

    /// A type such as `google.protobuf.Duration`, after the first part of its name.
    fn parse_qualified_type(&mut self, first: &str) -> Option<Node> {
        let [
            (CelToken::Symbol("."), _),
            (CelToken::Name(second), _),
            (CelToken::Symbol("."), _),
            (CelToken::Name(third), _),
            rest @ ..,
        ] = self.rest
        else {
            return None;
        };
        let found = Value::type_named(&format!("{first}.{second}.{third}"))?;
        self.rest = rest;
        Some(Node::Literal(found))
    }

    /// A field hides a type, because Secrets and Events have the field `type`. A type has no members, so a name
    /// with members is a field, even if it is missing.
    fn resolve_root_name(&self, name: &str) -> Node {
        let has_members = matches!(self.rest, [(CelToken::Symbol("." | "["), _), ..]);
        Node::Root(
            name.to_owned(),
            Value::type_named(name).filter(|_| !has_members),
        )
    }

    /// The fields, indexes and calls after a value.
    fn parse_postfix(&mut self, mut node: Node) -> ParseResult {
        while let Some(symbol) = self.take_any(&[".", "["]) {
            let access = match self.take("?") {
                true => FieldAccessMode::Optional,
                false => FieldAccessMode::Required,
            };
            node = check_height(match symbol {
                "[" => Node::Get([node, self.parse_bracketed("]")?].into(), access),
                _ => self.parse_field_or_method(node, access)?,
            })?;
        }
        Ok(node)
    }

    fn parse_field_or_method(&mut self, node: Node, access: FieldAccessMode) -> ParseResult {
        let field = |node, name: &str| Node::Get([node, Node::Literal(name.into())].into(), access);
        if let [(CelToken::Quoted(name), _), rest @ ..] = self.rest {
            self.rest = rest;
            return Ok(field(node, name));
        }
        let name = self.parse_identifier()?;
        if access == FieldAccessMode::Optional || !self.take("(") {
            Ok(field(node, name))
        } else if MACROS.contains(&name) {
            let (variable, item) = (
                self.parse_identifier()?,
                Node::Variable(self.variables.len()),
            );
            self.require(",")?;
            self.variables.push(variable);
            let bodies = self.parse_comma_separated(")", Self::parse_expression)?;
            self.variables.pop();
            expand_macro(name, node, item, bodies)
        } else {
            self.parse_call(name, Some(node))
        }
    }

    /// The arguments of a function. The value before the dot becomes the first one.
    fn parse_call(&mut self, name: &str, target: Option<Node>) -> ParseResult {
        let args = self.parse_comma_separated(")", Self::parse_expression)?;
        let mut args: Vec<Node> = target.into_iter().chain(args).collect();
        if let ("matches", [_, Node::Literal(pattern)]) = (name, &args[..]) {
            let pattern = compile_pattern(pattern, self.patterns)?;
            return Ok(Node::Matches(args.swap_remove(0).into(), pattern));
        }
        if let [_, Node::Literal(Value::String(zone))] = &args[..]
            && GETTERS.contains(&name)
            && time::parse_time_zone(zone).is_none()
        {
            return Err(format!(
                "{name} got an unknown time zone; use one such as 'Europe/London' or '-05:00'"
            ));
        }
        call_node(name, args)
    }
}

fn check_height(node: Node) -> ParseResult {
    (node.height() <= HEIGHT)
        .then_some(node)
        .ok_or_else(|| TOO_DEEP.to_owned())
}

fn int_literal(number: u64, is_negative: bool) -> ParseResult {
    let value = i128::from(number) * if is_negative { -1 } else { 1 };
    let value = i64::try_from(value).map_err(|_| "a number is too large".to_owned())?;
    Ok(Node::Literal(Value::Int(value)))
}

/// A chain of `&&` or of `||` is one node, so its length does not count as height.
fn binary_node(left: Node, operator: &'static str, right: Node) -> Node {
    let is_or = operator == "||";
    match left {
        _ if !is_or && operator != "&&" => Node::Call(operator, vec![left, right]),
        Node::Logic(mut operands, kind) if kind == is_or => {
            operands.push(right);
            Node::Logic(operands, is_or)
        }
        _ => Node::Logic(vec![left, right], is_or),
    }
}

fn compile_pattern(pattern: &Value, count: &mut usize) -> ParseResult<Pattern> {
    *count += 1;
    if *count > PATTERNS {
        return Err(format!(
            "the class has more than {PATTERNS} regular expressions; use fewer"
        ));
    }
    let pattern = match pattern {
        Value::String(text) => pattern::compile(text),
        _ => Err("is not a string"),
    };
    pattern.map_err(|why| {
        format!("the regular expression is invalid: it {why}; correct or simplify it")
    })
}

fn argument_count_error(name: &str) -> String {
    format!("{name} has the wrong number of arguments; {SEE_FUNCTIONS}")
}

fn call_node(name: &str, mut args: Vec<Node>) -> ParseResult {
    match (name, functions::find(name)) {
        ("has", _) => match args.pop() {
            Some(Node::Get(parts, FieldAccessMode::Required)) if args.is_empty() => {
                Ok(Node::Get(parts, FieldAccessMode::Test))
            }
            _ => Err("has() needs one field, as in has(status.ready)".to_owned()),
        },
        ("or" | "orValue", _) => {
            let parts = args.try_into().map_err(|_| argument_count_error(name))?;
            Ok(Node::Fallback(parts, name == "orValue"))
        }
        (_, Some((name, counts))) if counts.contains(&args.len()) => Ok(Node::Call(name, args)),
        (_, Some(_)) => Err(argument_count_error(name)),
        (_, None) => Err(format!("function {name} is unknown; {SEE_FUNCTIONS}")),
    }
}

/// The loop of a macro. `item` is its variable, and `bodies` are its other arguments.
fn expand_macro(name: &str, range: Node, item: Node, bodies: Vec<Node>) -> ParseResult {
    let one = |item| Node::List(vec![(item, false)]);
    let one_if = |test, item| Node::If([test, one(item), Node::List(Vec::new())].into());
    let mut bodies = bodies.into_iter();
    let (body, kind) = match (name, bodies.next(), bodies.next(), bodies.next()) {
        ("all", Some(test), None, None) => (test, ComprehensionKind::All),
        ("exists", Some(test), None, None) => (test, ComprehensionKind::Exists),
        ("exists_one" | "existsOne", Some(test), None, None) => {
            (test, ComprehensionKind::ExistsOne)
        }
        ("filter", Some(test), None, None) => (one_if(test, item), ComprehensionKind::Concat),
        ("map", Some(value), None, None) => (one(value), ComprehensionKind::Concat),
        ("map", Some(test), Some(value), None) => (one_if(test, value), ComprehensionKind::Concat),
        ("optMap", Some(value), None, None) => (value, ComprehensionKind::OptMap),
        ("optFlatMap", Some(value), None, None) => (value, ComprehensionKind::OptFlatMap),
        _ => return Err(argument_count_error(name)),
    };
    Ok(Node::Loop([range, body].into(), kind))
}

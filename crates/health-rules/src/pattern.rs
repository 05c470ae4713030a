//! Regular expressions. CEL demands the syntax of RE2, so a pattern is first rewritten in that of the library.
//!
//! | in RE2 | the library would |
//! |---|---|
//! | `\d`, `\s`, `\w` and `\b` are about ASCII | use Unicode |
//! | `\<`, a `{` without a count, and `[`, `&&`, `--` and `~~` in a class are plain characters | take them for operators |
//! | `\Q…\E`, `\p{^Greek}`, octal escapes, and two groups with one name | refuse them |

use std::sync::LazyLock;

use regex::{Captures, Regex};
use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::nfa::thompson::{Compiler, Config, WhichCaptures};
use regex_syntax::ast::ClassAsciiKind;
use regex_syntax::hir::{Hir, HirKind};

use crate::cost::{CostBudget, EvalError};

/// The maximum length of a pattern, in bytes.
const LONGEST: usize = 512;
/// The maximum size of a pattern that is compiled during an evaluation.
const COMPUTED_SIZE: usize = 8 << 20;
/// What a class counts as if case is ignored. The library may then visit every character of Unicode.
const FOLDED_CLASS_SIZE: usize = 256 << 10;
/// The price of compiling a pattern that may have large classes or many copies of a part.
const COSTLY_STEPS: usize = 40_000;
/// The price of compiling one byte of any other pattern.
const STEPS_PER_BYTE: usize = 32;
/// How many states a search can visit or allocate in one step.
const STATES_PER_STEP: usize = 32;

const ESCAPE: &str = r"\\(?:[pPx]\{[^}]*\}|[pP].|x..|0[0-7]{0,2}|[1-7][0-7]{1,2}|.)";
const NAMED_CLASS: &str = r"\[:\^?[a-z]+:\]";

/// The parts of a pattern that may need another form.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    constant(&format!(
        r"(?sx) \\Q(?<quoted>.*?)(?:\\E|$) | (?<open>\[\^?)(?<items>\]?(?:{NAMED_CLASS}|\\.|[^\]\\])*)\]
        | (?<group>\(\?P?<[0-9A-Za-z_]+>) | \{{(?:0|[1-9][0-9]*)(?:,(?:0|[1-9][0-9]*)?)?\}} | {ESCAPE} | \{{"
    ))
});
/// An item between square brackets.
static ITEM: LazyLock<Regex> = LazyLock::new(|| {
    constant(&format!(
        r"(?sx) {NAMED_CLASS} | \\[dswDSW] | \\[pP](?:\{{[^}}]*\}}|.) | (?<first>{ESCAPE}|.)(?:-(?<last>{ESCAPE}|.))?"
    ))
});

#[allow(clippy::expect_used, reason = "the tests compile every constant")]
pub(crate) fn constant(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is valid")
}

#[derive(Debug)]
pub(crate) struct Pattern {
    search: PikeVM,
    /// What it counts against a limit, in bytes.
    pub size: usize,
    /// The most places of the pattern at which a search can be at once.
    width: usize,
}

impl Pattern {
    /// An error doesn't quote the pattern, which may be from a Secret.
    pub(crate) fn compile(text: &str, largest: usize) -> Result<Self, String> {
        const TOO_LARGE: &str = "it is too large, alone or with the others of its class";
        if text.len() > LONGEST {
            return Err(TOO_LARGE.to_owned());
        }
        let text = TOKEN.replace_all(text, rewrite_token);
        let folding = folded_classes(&text) * FOLDED_CLASS_SIZE;
        let largest = largest.checked_sub(folding).ok_or(TOO_LARGE)?;
        let parsed = regex_syntax::Parser::new().parse(&text);
        let parsed = parsed.map_err(|error| match error {
            regex_syntax::Error::Parse(error) => error.kind().to_string(),
            regex_syntax::Error::Translate(error) => error.kind().to_string(),
            _ => "it can't be parsed".to_owned(),
        })?;
        let config = Config::new()
            .which_captures(WhichCaptures::None)
            .nfa_size_limit(Some(largest));
        let states = Compiler::new()
            .configure(config)
            .build_from_hir(&parsed)
            .or(Err(TOO_LARGE))?;
        Ok(Self {
            size: folding + states.memory_usage(),
            search: PikeVM::new_from_nfa(states).or(Err(TOO_LARGE))?,
            width: width(&parsed),
        })
    }

    /// Compiles a pattern during an evaluation.
    pub(crate) fn compile_within(text: &str, budget: &CostBudget) -> Result<Self, EvalError> {
        budget.spend(
            match [r"\p", r"\P", "(?", "{"].iter().any(|it| text.contains(it)) {
                true => COSTLY_STEPS,
                false => text.len().saturating_mul(STEPS_PER_BYTE).min(COSTLY_STEPS),
            },
        )?;
        Self::compile(text, COMPUTED_SIZE).or(Err(EvalError::Arguments("matches")))
    }

    pub(crate) fn is_match(&self, text: &str, budget: &CostBudget) -> Result<bool, EvalError> {
        let visited = self.width.saturating_mul(text.len());
        budget.spend(
            visited.saturating_add(self.search.get_nfa().states().len()) / STATES_PER_STEP,
        )?;
        Ok(self.search.is_match(&mut self.search.create_cache(), text))
    }
}

/// The number of classes, if any group has the flag `i`.
fn folded_classes(text: &str) -> usize {
    let mut flags = text
        .split("(?")
        .skip(1)
        .filter_map(|it| it.split([':', ')']).next());
    let classes = ["[", r"\p", r"\P"].map(|it| text.matches(it).count());
    if flags.any(|it| it.contains('i')) {
        classes.iter().sum()
    } else {
        0
    }
}

fn width(pattern: &Hir) -> usize {
    match pattern.kind() {
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Repetition(repeated) => {
            let copies = repeated.max.unwrap_or(repeated.min).max(1);
            width(&repeated.sub)
                .saturating_add(1)
                .saturating_mul(copies as usize)
        }
        other => other
            .subs()
            .iter()
            .map(width)
            .fold(1, usize::saturating_add),
    }
}

fn rewrite_token(token: &Captures<'_>) -> String {
    if let Some(quoted) = token.name("quoted") {
        regex_syntax::escape(quoted.as_str())
    } else if let Some(items) = token.name("items") {
        format!(
            "{}{}]",
            &token["open"],
            ITEM.replace_all(items.as_str(), rewrite_item)
        )
    } else if token.name("group").is_some() {
        "(".to_owned()
    } else {
        rewrite_letter(&token[0])
    }
}

fn rewrite_item(item: &Captures<'_>) -> String {
    let class = item[0]
        .strip_prefix("[:")
        .map(|it| it.trim_matches(['^', ':', ']']));
    match item.name("last") {
        // The library would take a misspelt name for its letters.
        _ if class.is_some_and(|it| ClassAsciiKind::from_name(it).is_none()) => {
            r"\p{misspelt}".to_owned()
        }
        Some(last) => format!(
            "{}-{}",
            rewrite_letter(&item["first"]),
            rewrite_letter(last.as_str())
        ),
        None => rewrite_letter(&item[0]),
    }
}

/// Rewrites a character or an escape. Anything else stays.
fn rewrite_letter(letter: &str) -> String {
    match letter.as_bytes() {
        br"\d" => "[0-9]".to_owned(),
        br"\D" => "[^0-9]".to_owned(),
        br"\s" => r"[\t\n\f\r ]".to_owned(),
        br"\S" => r"[^\t\n\f\r ]".to_owned(),
        br"\w" => "[0-9A-Za-z_]".to_owned(),
        br"\W" => "[^0-9A-Za-z_]".to_owned(),
        br"\b" | br"\B" => format!("(?-u:{letter})"),
        [b'\\', b'p', b'{', b'^', ..] => letter.replace("p{^", "P{"),
        [b'\\', b'P', b'{', b'^', ..] => letter.replace("P{^", "p{"),
        [b'\\', b'0', ..] | [b'\\', b'1'..=b'7', _, ..] => {
            format!(
                r"\x{{{:x}}}",
                u32::from_str_radix(&letter[1..], 8).unwrap_or_default()
            )
        }
        [plain] | [b'\\', plain] if !plain.is_ascii_alphanumeric() => format!(r"\x{plain:02x}"),
        _ => letter.to_owned(),
    }
}

//! Reads the structure of a pattern, and builds its program. Only whether a text matches counts, so groups capture
//! nothing, and a lazy repetition is the same as a greedy one.

use regex_syntax::hir::ClassUnicode;

use super::letters::{PatternReader, PatternResult};
use super::program::{Boundary, NfaState, Pattern};

/// Maximum length of a pattern, in bytes.
const LENGTH: usize = 512;
/// Maximum size of a compiled pattern, in bytes.
const SIZE: usize = 128 << 10;
/// Maximum number of nested groups. It limits the stack.
const NESTING: usize = 32;
/// RE2's maximum for a count, and for the product of nested counts.
const COUNT: usize = 1000;

const TOO_LARGE: &str = "is too large";
const UNKNOWN_GROUP: &str = "has a group or a flag that RE2 lacks, such as (?= or (?x";

/// Compiles a pattern. An error continues the word "it".
pub(crate) fn compile(text: &str) -> PatternResult<Pattern> {
    if text.len() > LENGTH {
        return Err(TOO_LARGE);
    }
    let mut compiler = Compiler {
        reader: PatternReader {
            rest: text,
            ignores_case: false,
        },
        is_multiline: false,
        dot_takes_newline: false,
        classes: Vec::new(),
    };
    let states = compiler.compile_alternation(0)?.states;
    if !compiler.reader.rest.is_empty() {
        return Err("has a ) without a (");
    }
    let classes = compiler.classes;
    let ranges = classes.iter().map(|class| size_of_val(class.ranges()));
    (size_of_val(&states[..]) + ranges.sum::<usize>() <= SIZE)
        .then_some(Pattern { states, classes })
        .ok_or(TOO_LARGE)
}

/// The program of a part of a pattern.
#[derive(Default)]
struct ProgramFragment {
    states: Vec<NfaState>,
    /// The largest product of nested counts in it; 0 if it has none.
    copies: usize,
}

impl ProgramFragment {
    fn of(state: NfaState) -> Self {
        Self {
            states: vec![state],
            copies: 0,
        }
    }

    fn append(&mut self, other: &Self) -> PatternResult<()> {
        self.states.extend(&other.states);
        self.copies = self.copies.max(other.copies);
        self.state_count().map(drop)
    }

    /// The number of states. It leaves room for a distance that also spans the states around this part.
    fn state_count(&self) -> PatternResult<i16> {
        let length = i16::try_from(self.states.len()).ok();
        length.filter(|it| *it < i16::MAX - 2).ok_or(TOO_LARGE)
    }

    fn alternate(&self, other: &Self) -> PatternResult<Self> {
        let mut either = Self::of(NfaState::Fork(self.state_count()? + 2));
        either.append(self)?;
        either.states.push(NfaState::Jump(other.state_count()? + 1));
        either.append(other)?;
        Ok(either)
    }

    fn repeat(&self, RepeatBounds { least, most }: RepeatBounds) -> PatternResult<Self> {
        let copies = most
            .unwrap_or(least.max(1))
            .saturating_mul(self.copies.max(1));
        if copies > COUNT {
            return Err("repeats a part more than 1000 times");
        }
        if most.is_some_and(|most| most < least) {
            return Err("has a repetition whose maximum is below its minimum");
        }
        let (mut all, length) = (Self::default(), self.state_count()?);
        (0..least).try_for_each(|_| all.append(self))?;
        match most {
            None if least > 0 => all.states.push(NfaState::Fork(-length)),
            None => {
                all.states.push(NfaState::Fork(length + 2));
                all.append(self)?;
                all.states.push(NfaState::Jump(-length - 1));
            }
            // Skipping a copy skips all later ones, so that few paths are alive at a time.
            Some(most) => {
                for left in (1..=most - least).rev() {
                    let distance = i16::try_from(left * (self.states.len() + 1));
                    all.states
                        .push(NfaState::Fork(distance.or(Err(TOO_LARGE))?));
                    all.append(self)?;
                }
            }
        }
        all.copies = copies;
        Ok(all)
    }
}

/// How often a part repeats.
#[derive(Clone, Copy)]
struct RepeatBounds {
    least: usize,
    most: Option<usize>,
}

/// The repetition at the start of a text, and the rest of it. A `{` that starts no repetition is a letter.
fn parse_repetition(text: &str) -> Option<(RepeatBounds, &str)> {
    let number = |digits: &str| {
        let is_plain = !digits.is_empty() && digits.bytes().all(|it| it.is_ascii_digit());
        (is_plain && (digits == "0" || !digits.starts_with('0')))
            .then(|| digits.parse().unwrap_or(usize::MAX))
    };
    let (least, most, rest) = match text.split_at_checked(1)? {
        ("*", rest) => (0, None, rest),
        ("+", rest) => (1, None, rest),
        ("?", rest) => (0, Some(1), rest),
        ("{", rest) => {
            let (counts, rest) = rest.split_once('}')?;
            match counts.split_once(',').unwrap_or((counts, counts)) {
                (least, "") => (number(least)?, None, rest),
                (least, most) => (number(least)?, Some(number(most)?), rest),
            }
        }
        _ => return None,
    };
    Some((
        RepeatBounds { least, most },
        rest.strip_prefix('?').unwrap_or(rest),
    ))
}

struct Compiler<'a> {
    reader: PatternReader<'a>,
    is_multiline: bool,
    dot_takes_newline: bool,
    classes: Vec<ClassUnicode>,
}

impl Compiler<'_> {
    /// Alternatives, up to a closing bracket or the end. `depth` is the number of groups around them.
    fn compile_alternation(&mut self, depth: usize) -> PatternResult<ProgramFragment> {
        if depth > NESTING {
            return Err("has groups that are nested too deeply");
        }
        let mut choice = self.compile_sequence(depth)?;
        while self.reader.take_prefix("|") {
            choice = choice.alternate(&self.compile_sequence(depth)?)?;
        }
        Ok(choice)
    }

    fn compile_sequence(&mut self, depth: usize) -> PatternResult<ProgramFragment> {
        // The last item stays apart, because a repetition may follow.
        let (mut all, mut last) = (ProgramFragment::default(), None::<ProgramFragment>);
        while !self.reader.rest.is_empty() && !self.reader.rest.starts_with(['|', ')']) {
            if let Some((counts, rest)) = parse_repetition(self.reader.rest) {
                if parse_repetition(rest).is_some() {
                    return Err("has two repetitions in a row");
                }
                self.reader.rest = rest;
                last = Some(last.ok_or("repeats nothing")?.repeat(counts)?);
                continue;
            }
            for item in self.compile_next_item(depth)? {
                all.append(&last.replace(item).unwrap_or_default())?;
            }
        }
        all.append(&last.unwrap_or_default())?;
        Ok(all)
    }

    /// The next item. A quotation has one for each letter, and a change of flags has none.
    fn compile_next_item(&mut self, depth: usize) -> PatternResult<Vec<ProgramFragment>> {
        if self.reader.take_prefix("(") {
            return Ok(self.compile_group(depth)?.into_iter().collect());
        }
        if self.reader.take_prefix(r"\Q") {
            let quoted = self.reader.take_until(r"\E");
            let quoted = quoted.unwrap_or_else(|| std::mem::take(&mut self.reader.rest));
            let letters = quoted.chars();
            return letters
                .map(|it| self.compile_class(self.reader.range_class(it, it)))
                .collect();
        }
        if let Some(boundary) = self.parse_boundary() {
            return Ok(vec![ProgramFragment::of(NfaState::Check(boundary))]);
        }
        let class = match self.reader.take_prefix(".") {
            true => self.dot_class(),
            false => self.reader.parse_class()?,
        };
        Ok(vec![self.compile_class(class)?])
    }

    fn dot_class(&self) -> ClassUnicode {
        let mut class = match self.dot_takes_newline {
            true => ClassUnicode::empty(),
            false => self.reader.range_class('\n', '\n'),
        };
        class.negate();
        class
    }

    fn compile_class(&mut self, class: ClassUnicode) -> PatternResult<ProgramFragment> {
        let known = self.classes.iter().position(|it| *it == class);
        let index = known.unwrap_or_else(|| {
            self.classes.push(class);
            self.classes.len() - 1
        });
        Ok(ProgramFragment::of(NfaState::Take(
            index.try_into().or(Err(TOO_LARGE))?,
        )))
    }

    fn parse_boundary(&mut self) -> Option<Boundary> {
        let (start, end) = match self.is_multiline {
            true => (Boundary::LineStart, Boundary::LineEnd),
            false => (Boundary::TextStart, Boundary::TextEnd),
        };
        let signs = [
            ("^", start),
            ("$", end),
            (r"\A", Boundary::TextStart),
            (r"\z", Boundary::TextEnd),
            (r"\b", Boundary::Word),
            (r"\B", Boundary::NotWord),
        ];
        let found = signs
            .into_iter()
            .find(|(sign, _)| self.reader.take_prefix(sign));
        found.map(|(_, boundary)| boundary)
    }

    /// What follows an opening bracket; none if it only sets flags, which then last to the end of the outer group.
    fn compile_group(&mut self, depth: usize) -> PatternResult<Option<ProgramFragment>> {
        let outer = (
            self.reader.ignores_case,
            self.is_multiline,
            self.dot_takes_newline,
        );
        if self.reader.take_prefix("?P<") || self.reader.take_prefix("?<") {
            let name = self.reader.take_until(">").unwrap_or_default();
            if name.is_empty() || name.contains(|it: char| !it.is_ascii_alphanumeric() && it != '_')
            {
                return Err(UNKNOWN_GROUP);
            }
        } else if self.reader.take_prefix("?") && self.parse_flags()? == ')' {
            return Ok(None);
        }
        let inner = self.compile_alternation(depth + 1)?;
        (
            self.reader.ignores_case,
            self.is_multiline,
            self.dot_takes_newline,
        ) = outer;
        match self.reader.take_prefix(")") {
            true => Ok(Some(inner)),
            false => Err("has a ( without a )"),
        }
    }

    /// Sets flags such as `i-s`, and returns the sign that ends them.
    fn parse_flags(&mut self) -> PatternResult<char> {
        let mut is_on = true;
        loop {
            match self.reader.take_char().ok_or(UNKNOWN_GROUP)? {
                'i' => self.reader.ignores_case = is_on,
                'm' => self.is_multiline = is_on,
                's' => self.dot_takes_newline = is_on,
                'U' => {}
                '-' if is_on && !self.reader.rest.starts_with([':', ')']) => is_on = false,
                end @ (':' | ')') => return Ok(end),
                _ => return Err(UNKNOWN_GROUP),
            }
        }
    }
}

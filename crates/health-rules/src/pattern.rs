//! Regular expressions in the syntax of RE2, as CEL demands.
//!
//! The crate `regex` reads some of these patterns differently, such as `\<` and `[a&&b]`. It also copies a class for
//! each repetition, so `\pL{1,63}` takes megabytes, and it does not tell how much work a search is.
//!
//! | module | job |
//! |---|---|
//! | `program` | the compiled form, and the search |
//! | `letters` | reads escapes and classes |
//! | `compile` | reads groups, repetitions and flags, and builds the program |

mod compile;
mod letters;
mod program;

pub(crate) use compile::compile;
pub(crate) use program::Pattern;

/// The price of compiling a pattern that may have large classes or many copies of a part.
const COSTLY_STEPS: usize = 40_000;
/// The price of compiling one byte of any other pattern.
const STEPS_PER_BYTE: usize = 32;

/// The price of compiling a pattern during an evaluation.
pub(crate) fn compile_cost(text: &str) -> usize {
    let may_be_costly = [r"\p", r"\P", "(?", "{"].iter().any(|it| text.contains(it));
    match may_be_costly {
        true => COSTLY_STEPS,
        false => text.len().saturating_mul(STEPS_PER_BYTE).min(COSTLY_STEPS),
    }
}

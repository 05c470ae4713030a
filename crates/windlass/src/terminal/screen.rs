//! Shows a watched object: redraws it on a terminal, and prints one line per change elsewhere.

use std::io::IsTerminal;

use jiff::Timestamp;
use windlass_api::text;
use windlass_frontend::Failure;
use windlass_frontend::stdio::{self, PipeState};

use super::output::{self, Output};

/// The default height, if the terminal does not report one.
const HEIGHT: usize = 24;
/// The maximum number of clusters in a table that is redrawn.
pub(crate) const ROWS: usize = 20;

/// The current state of a watched object.
pub(crate) trait ScreenContent {
    /// The full text, for a terminal.
    fn whole(&self, output: Output, now: Timestamp) -> String;
    /// A summary in one line.
    fn line(&self) -> String;
    /// The object's name for `--output name`.
    fn name(&self) -> String;
    /// The object's state as one line of JSON.
    ///
    /// # Errors
    /// Serialization fails.
    fn json(&self) -> Result<String, Failure>;
}

pub(crate) struct Screen {
    output: Output,
    is_terminal: bool,
    /// The text that was shown last.
    last: String,
    /// Returns the height of the terminal.
    height: fn() -> Option<usize>,
}

impl Screen {
    /// A screen for standard output.
    pub(crate) fn for_stdout(output: Output) -> Self {
        Self::new(output, std::io::stdout().is_terminal())
    }

    pub(crate) fn new(output: Output, is_terminal: bool) -> Self {
        Self {
            output,
            // Never redraw JSON, YAML or names, even on a terminal.
            is_terminal: is_terminal && output.is_text(),
            last: String::new(),
            height: || terminal_size::terminal_size().map(|(_, rows)| rows.0.into()),
        }
    }

    /// Shows the object, unless nothing has changed.
    ///
    /// # Errors
    /// Writing fails for another reason than a closed pipe.
    pub(crate) fn show(
        &mut self,
        shown: &dyn ScreenContent,
        now: Timestamp,
    ) -> Result<PipeState, Failure> {
        let Some(text) = self.next_output(shown, now)? else {
            return Ok(PipeState::Present);
        };
        stdio::write(&text)
    }

    /// The text to write, or `None` if nothing has changed.
    pub(crate) fn next_output(
        &mut self,
        of: &dyn ScreenContent,
        now: Timestamp,
    ) -> Result<Option<String>, Failure> {
        let lines = (self.height)().unwrap_or(HEIGHT).saturating_sub(1).max(2);
        let shown = match (self.is_terminal, self.output) {
            (true, _) => truncate_to_height(&of.whole(self.output, now), lines),
            (false, Output::Table | Output::Wide) => of.line(),
            (false, Output::Json) => of.json()?,
            (false, Output::Yaml) => output::json_to_yaml(&of.json()?)?,
            (false, Output::Name) => of.name(),
        };
        if shown == self.last {
            return Ok(None);
        }
        let text = match (self.is_terminal, self.output) {
            (true, _) => redraw_sequence(self.last.lines().count().min(lines), &shown),
            (false, Output::Table | Output::Wide) => {
                format!("{} {shown}\n", now.strftime("%H:%M:%S"))
            }
            (false, Output::Yaml) => format!("---\n{shown}"),
            (false, Output::Json | Output::Name) => format!("{shown}\n"),
        };
        self.last = shown;
        Ok(Some(text))
    }
}

/// Truncates a text to the terminal's height, because lines that scroll off can't be redrawn.
fn truncate_to_height(text: &str, lines: usize) -> String {
    let all = text.lines().count();
    if all <= lines {
        return text.to_owned();
    }
    let shown = lines.saturating_sub(1);
    let mut cut = String::new();
    for line in text.lines().take(shown) {
        cut.push_str(line);
        cut.push('\n');
    }
    cut + &format!(
        "... and {}; the terminal is too small\n",
        text::count(all - shown, "more line")
    )
}

/// Replaces the last `lines` lines with a text. Turns off line wrapping, so that the line count stays exact.
fn redraw_sequence(lines: usize, new: &str) -> String {
    let up = match lines {
        0 => String::new(),
        lines => format!("\x1b[{lines}A"),
    };
    format!("\x1b[?7l{up}\x1b[J{new}\x1b[?7h")
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Lines(usize, &'static str);

    impl ScreenContent for Lines {
        fn whole(&self, _: Output, _: Timestamp) -> String {
            (0..self.0).map(|n| format!("{} {n}\n", self.1)).collect()
        }

        fn line(&self) -> String {
            unreachable!("it is a terminal")
        }

        fn name(&self) -> String {
            self.line()
        }

        fn json(&self) -> Result<String, Failure> {
            unreachable!("it is a terminal")
        }
    }

    #[test]
    fn redrawn_text_fits_the_terminal_height() {
        // Columns: terminal height, (lines, lines drawn) for the first text, and (lines, lines drawn, lines moved up)
        // for the second text.
        for (height, first, second) in [
            (Some(10), (4, 4), (5, 5, 4)),
            (Some(10), (9, 9), (9, 9, 9)),
            (Some(10), (50, 9), (60, 9, 9)),
            (Some(10), (50, 9), (3, 3, 9)),
            (None, (50, 23), (50, 23, 23)),
            (Some(1), (50, 2), (50, 2, 2)),
        ] {
            let mut screen = Screen::new(Output::Table, true);
            screen.height = match height {
                Some(10) => || Some(10),
                Some(_) => || Some(1),
                None => || None,
            };
            let mut draw = |lines, word| {
                let text = screen
                    .next_output(&Lines(lines, word), Timestamp::UNIX_EPOCH)
                    .unwrap();
                text.unwrap()
            };
            let text = draw(first.0, "old");
            assert_eq!(text.lines().count() - 1, first.1, "{text:?}");
            assert!(!text.contains("A\x1b[J"), "{text:?}");
            assert_eq!(text.contains("more lines"), first.0 > first.1, "{text:?}");
            let text = draw(second.0, "new");
            assert_eq!(text.lines().count() - 1, second.1, "{text:?}");
            assert!(
                text.contains(&format!("\x1b[{}A\x1b[J", second.2)),
                "{text:?}"
            );
        }
    }
}

//! Human-readable text: counts, the order of names, and truncation that never splits a character.

use std::cmp::Ordering;
use std::fmt::Display;

mod dumps;

pub use self::dumps::drop_dumps;
use crate::gitops::LASTING_HINT;

const MARK: char = '…';

/// The longest prefix of a text that fits in `bytes`.
#[must_use]
pub fn start(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes)]
}

/// Truncates a text that is longer than `bytes`, and appends "…".
pub fn cut(text: &mut String, bytes: usize) {
    if text.len() > bytes {
        text.truncate(text.floor_char_boundary(bytes));
        text.push(MARK);
    }
}

/// Cuts a text like [`cut`], and adds the number of bytes that are left out.
pub fn cut_counted(text: &mut String, bytes: usize) {
    let omitted = text.len() - start(text, bytes).len();
    if omitted > 0 {
        cut(text, bytes);
        text.push_str(&format!(" ({omitted} more bytes)"));
    }
}

/// Like [`cut`], but the "…" counts towards `bytes`.
pub fn fit(text: &mut String, bytes: usize) {
    if text.len() > bytes {
        cut(text, bytes.saturating_sub(MARK.len_utf8()));
    }
}

/// The first `chars` characters of a text.
#[must_use]
pub fn start_chars(text: &str, chars: usize) -> &str {
    text.char_indices()
        .nth(chars)
        .map_or(text, |(end, _)| &text[..end])
}

/// Truncates a text that has more than `chars` characters, and appends "…".
#[must_use]
pub fn cut_chars(text: &str, chars: usize) -> String {
    let mut kept = start_chars(text, chars).to_owned();
    if kept.len() < text.len() {
        kept.push(MARK);
    }
    kept
}

/// Removes the middle of a text that is longer than `bytes`. The start names the object, and the end has the cause and
/// the advice. Long values and diffs that an API server has quoted are removed first, because a cause may lie between
/// them. So is the hint about Flux.
pub fn fit_middle(text: &mut String, bytes: usize) {
    if text.len() > bytes {
        drop_dumps(text);
    }
    if text.len() > bytes {
        dumps::drop_diff(text);
    }
    if text.len() > bytes {
        *text = text.replace(&format!(" {LASTING_HINT}"), "");
    }
    if text.len() <= bytes {
        return;
    }
    let room = bytes.saturating_sub(MARK.len_utf8());
    let head = text.floor_char_boundary(room / 2);
    let tail = text.ceil_char_boundary(text.len() - (room - head));
    text.replace_range(head..tail, MARK.encode_utf8(&mut [0; 4]));
}

/// A copy of a message that is shortened like [`fit_middle`].
#[must_use]
pub fn shortened(message: &str, bytes: usize) -> String {
    let mut message = message.to_owned();
    fit_middle(&mut message, bytes);
    message
}

/// "1 cluster" or "3 clusters", for a noun whose plural ends in "s".
#[must_use]
pub fn count(number: impl Display, noun: &str) -> String {
    format!("{number} {noun}{}", agree(&number, "", "s"))
}

/// The words that agree with a number: `one` for 1, otherwise `many`.
#[must_use]
pub fn agree<'a>(number: impl Display, one: &'a str, many: &'a str) -> &'a str {
    if number.to_string() == "1" { one } else { many }
}

/// "1 cluster is" or "3 clusters are".
#[must_use]
pub fn count_are(number: impl Display, noun: &str) -> String {
    format!("{} {}", count(&number, noun), agree(&number, "is", "are"))
}

/// "1 of 3 clusters is", "2 of 3 clusters are" or "0 of 1 cluster is".
#[must_use]
pub fn part_are(part: impl Display, total: impl Display, noun: &str) -> String {
    let verb = agree(&part, "is", agree(&total, "is", "are"));
    format!("{part} of {} {verb}", count(total, noun))
}

/// "a, b and 3 more": the first `most` names in [`natural_order`], and the number of the others.
#[must_use]
pub fn some_of(names: impl IntoIterator<Item = impl ToString>, most: usize) -> String {
    fn format_name_list(mut names: Vec<String>, most: usize) -> String {
        let more = names.len().saturating_sub(most);
        if more > 0 {
            names.select_nth_unstable_by(most, |a, b| natural_order(a, b));
            names.truncate(most);
        }
        names.sort_by(|a, b| natural_order(a, b));
        let named = names.join(", ");
        match more {
            0 => named,
            more => format!("{named} and {more} more"),
        }
    }
    format_name_list(
        names.into_iter().map(|name| name.to_string()).collect(),
        most,
    )
}

/// All names in [`natural_order`], with commas between them.
#[must_use]
pub fn list(names: impl IntoIterator<Item = impl ToString>) -> String {
    some_of(names, usize::MAX)
}

/// A key that sorts a name in [`natural_order`].
#[must_use]
pub fn natural(name: &str) -> impl Ord + use<> {
    #[derive(PartialEq, Eq)]
    struct NaturalOrderKey(String);
    impl Ord for NaturalOrderKey {
        fn cmp(&self, other: &Self) -> Ordering {
            natural_order(&self.0, &other.0)
        }
    }
    impl PartialOrd for NaturalOrderKey {
        fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
            Some(self.cmp(other))
        }
    }
    NaturalOrderKey(name.to_owned())
}

/// Orders names as people do: `member-2` comes before `member-10`. Only equal names compare as equal.
#[must_use]
pub fn natural_order(a: &str, b: &str) -> Ordering {
    /// Runs of digits compare by their value: first by length without leading zeros, then by digits.
    fn natural_sort_parts(name: &str) -> impl Iterator<Item = (u8, usize, &[u8])> {
        let runs = name
            .as_bytes()
            .chunk_by(|a, b| a.is_ascii_digit() && b.is_ascii_digit());
        runs.map(|run| {
            if !run[0].is_ascii_digit() {
                return (run[0], 0, run);
            }
            let digits = &run[run.iter().take_while(|digit| **digit == b'0').count()..];
            (b'0', digits.len(), digits)
        })
    }
    natural_sort_parts(a)
        .cmp(natural_sort_parts(b))
        .then_with(|| a.cmp(b))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn count_uses_the_singular_only_for_one() {
        let counts = [0, 1, 2, 11].map(|number| count(number, "cluster"));
        assert_eq!(
            counts,
            ["0 clusters", "1 cluster", "2 clusters", "11 clusters"]
        );
    }

    #[test]
    fn verbs_agree_with_their_numbers() {
        for (text, expected) in [
            (count_are(0, "object"), "0 objects are"),
            (count_are(1, "object"), "1 object is"),
            (count_are(21, "object"), "21 objects are"),
            (part_are(0, 1, "replica"), "0 of 1 replica is"),
            (part_are(1, 1, "replica"), "1 of 1 replica is"),
            (part_are(0, 3, "replica"), "0 of 3 replicas are"),
            (part_are(1, 3, "replica"), "1 of 3 replicas is"),
            (part_are(2, 3, "replica"), "2 of 3 replicas are"),
        ] {
            assert_eq!(text, expected);
        }
    }

    #[test]
    fn lists_are_sorted_before_they_are_truncated() {
        let names = ["m-10", "m-2", "m-1"];
        assert_eq!(some_of(names, 2), "m-1, m-2 and 1 more");
        assert_eq!(some_of(names, 3), "m-1, m-2, m-10");
        assert_eq!(list(names), "m-1, m-2, m-10");
        assert!(natural("m-2") < natural("m-10"));
    }

    #[test]
    fn numbers_in_names_sort_by_value() {
        let sorted = [
            "",
            "a",
            "a-0",
            "a-02",
            "a-2",
            "a-2-9",
            "a-2-10",
            "a-10",
            "a-99999999999999999999999",
            "a-b",
            "a1",
            "ab",
            "é",
        ];
        for (i, a) in sorted.iter().enumerate() {
            for (j, b) in sorted.iter().enumerate() {
                assert_eq!(natural_order(a, b), i.cmp(&j), "{a} {b}");
            }
        }
    }

    #[test]
    fn shortened_text_keeps_its_start_and_end() {
        for (text, bytes, expected) in [
            ("abcdefghij", 10, "abcdefghij"),
            ("abcdefghij", 9, "abc…hij"),
            ("abcdefghij", 8, "ab…hij"),
            ("éééééé", 9, "é…éé"),
            ("éééééé", 8, "é…é"),
            ("abcdef", 2, "…"),
            (&format!("set a {LASTING_HINT}, or b"), 20, "set a, or b"),
        ] {
            let mut fitted = text.to_owned();
            fit_middle(&mut fitted, bytes);
            assert_eq!(fitted, expected);
        }
    }

    #[test]
    fn character_truncation_counts_characters_not_bytes() {
        for (text, chars, at_start, after_cut) in [
            ("", 0, "", ""),
            ("abc", 0, "", "…"),
            ("abc", 4, "abc", "abc"),
            ("ééé", 3, "ééé", "ééé"),
            ("ééé", 2, "éé", "éé…"),
        ] {
            assert_eq!(start_chars(text, chars), at_start);
            assert_eq!(cut_chars(text, chars), after_cut);
        }
    }

    #[test]
    fn byte_truncation_never_splits_a_character() {
        for (text, bytes, at_start, after_cut, after_fit) in [
            ("abcdef", 6, "abcdef", "abcdef", "abcdef"),
            ("abcdef", 5, "abcde", "abcde…", "ab…"),
            ("abcdéf", 5, "abcd", "abcd…", "ab…"),
            ("éééé", 7, "ééé", "ééé…", "éé…"),
            ("abcdef", 2, "ab", "ab…", "…"),
        ] {
            assert_eq!(start(text, bytes), at_start);
            let (mut longer, mut fitting) = (text.to_owned(), text.to_owned());
            cut(&mut longer, bytes);
            fit(&mut fitting, bytes);
            assert_eq!((&*longer, &*fitting), (after_cut, after_fit));
        }
    }
}

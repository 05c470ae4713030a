//! Truncates text to a number of bytes or characters, never inside a character.

const MARK: char = '…';

/// The start of a text, in at most so many bytes.
#[must_use]
pub fn start(text: &str, bytes: usize) -> &str {
    &text[..text.floor_char_boundary(bytes)]
}

/// Keeps so many bytes of a longer text, and adds a "…" to them.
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

/// Cuts a text like [`cut`], but to so many bytes with the "…".
pub fn fit(text: &mut String, bytes: usize) {
    if text.len() > bytes {
        cut(text, bytes.saturating_sub(MARK.len_utf8()));
    }
}

/// The start of a text, in at most so many characters.
#[must_use]
pub fn start_chars(text: &str, chars: usize) -> &str {
    text.char_indices()
        .nth(chars)
        .map_or(text, |(end, _)| &text[..end])
}

/// Keeps so many characters of a longer text, and adds a "…" to them.
#[must_use]
pub fn cut_chars(text: &str, chars: usize) -> String {
    let mut kept = start_chars(text, chars).to_owned();
    if kept.len() < text.len() {
        kept.push(MARK);
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn characters_are_counted_instead_of_bytes() {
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
    fn no_character_is_split() {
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

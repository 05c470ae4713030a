//! JSON texts that are stored as their differences from a similar text.
//!
//! The copies of an object on different clusters differ only in a few values, and so do the bindings of a placement.
//! Texts of one family with the same number of quotation marks share a template. They are compared piece by piece, from
//! one quotation mark to the next.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;

/// The newest template of each family and shape.
static TEMPLATES: Mutex<BTreeMap<u64, Weak<Template>>> = Mutex::new(BTreeMap::new());

struct Template {
    key: u64,
    text: Box<[u8]>,
}

impl Drop for Template {
    fn drop(&mut self) {
        let mut templates = TEMPLATES.lock();
        if templates
            .get(&self.key)
            .is_some_and(|newest| newest.strong_count() == 0)
        {
            templates.remove(&self.key);
        }
    }
}

/// A text, stored as edits of a template. Each edit is three numbers and some bytes: how many bytes of the template to
/// keep, how many to skip, and how many follow.
pub struct DeltaText {
    template: Arc<Template>,
    edits: Box<[u8]>,
}

impl DeltaText {
    /// Encodes a text. Texts of one `family` are expected to be similar.
    #[must_use]
    pub fn new(text: &[u8], family: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        (family, text.iter().filter(|byte| **byte == b'"').count()).hash(&mut hasher);
        Self::with_key(text, hasher.finish())
    }

    fn with_key(text: &[u8], key: u64) -> Self {
        let known = TEMPLATES.lock().get(&key).and_then(Weak::upgrade);
        let similar = known.and_then(|template| {
            let edits = compute_edits(&template.text, text)
                .filter(|edits| edits.len() < text.len() * 3 / 4)?;
            Some(Self {
                template,
                edits: edits.as_slice().into(),
            })
        });
        similar.unwrap_or_else(|| {
            let template = Arc::new(Template {
                key,
                text: text.into(),
            });
            TEMPLATES.lock().insert(key, Arc::downgrade(&template));
            Self {
                template,
                edits: Box::default(),
            }
        })
    }

    /// The text as it was given.
    #[must_use]
    pub fn text(&self) -> Vec<u8> {
        let (mut template, mut edits) = (&*self.template.text, &*self.edits);
        let mut text = Vec::with_capacity(template.len() + edits.len());
        while let Some(([keep, skip, length], rest)) = split_edit_header(edits) {
            text.extend_from_slice(&template[..keep]);
            text.extend_from_slice(&rest[..length]);
            (template, edits) = (&template[keep + skip..], &rest[length..]);
        }
        text.extend_from_slice(template);
        text
    }
}

fn split_edit_header(edits: &[u8]) -> Option<([usize; 3], &[u8])> {
    let (head, rest) = edits.split_first_chunk::<12>()?;
    let (numbers, _) = head.as_chunks();
    Some((
        [0, 1, 2].map(|at| u32::from_le_bytes(numbers[at]) as usize),
        rest,
    ))
}

/// The edits that turn `template` into `text`; none if a length is too large to encode.
fn compute_edits(mut template: &[u8], mut text: &[u8]) -> Option<Vec<u8>> {
    let piece = |rest: &[u8]| {
        rest.iter()
            .position(|byte| *byte == b'"')
            .map_or(rest.len(), |at| at + 1)
    };
    let mut edits = Vec::new();
    loop {
        let keep = template
            .iter()
            .zip(text)
            .take_while(|(a, b)| a == b)
            .count();
        (template, text) = (&template[keep..], &text[keep..]);
        if template.is_empty() && text.is_empty() {
            return Some(edits);
        }
        let (skip, length) = (piece(template), piece(text));
        for number in [keep, skip, length] {
            edits.extend_from_slice(&u32::try_from(number).ok()?.to_le_bytes());
        }
        edits.extend_from_slice(&text[..length]);
        (template, text) = (&template[skip..], &text[length..]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delta_round_trips_with_any_template() {
        let letters = |number: usize| {
            (0..number % 5).map(move |at| b"ab\""[number / 5 / 3_usize.pow(at as u32) % 3])
        };
        let texts: Vec<Vec<u8>> = (0..405).map(|number| letters(number).collect()).collect();
        for template in &texts {
            let template = Arc::new(Template {
                key: 0,
                text: template.as_slice().into(),
            });
            for text in &texts {
                let edits = compute_edits(&template.text, text).unwrap().into();
                let template = Arc::clone(&template);
                assert_eq!(DeltaText { template, edits }.text(), *text);
            }
        }
    }

    #[test]
    fn similar_texts_share_a_template_until_the_last_one_is_dropped() {
        let text = |uid: &str, data: &str| {
            format!(r#"{{"uid":"{uid}","data":"{}"}}"#, data.repeat(1000)).into_bytes()
        };
        let first = DeltaText::new(&text("1", "a"), 7);
        let second = DeltaText::new(&text("22", "a"), 7);
        assert_eq!((second.edits.len(), second.text()), (15, text("22", "a")));
        let other = DeltaText::new(&text("3", "b"), 7);
        assert!(!Arc::ptr_eq(&other.template, &first.template));
        let key = first.template.key;
        drop((first, second));
        assert!(TEMPLATES.lock().contains_key(&key));
        drop(other);
        assert!(!TEMPLATES.lock().contains_key(&key));
    }
}

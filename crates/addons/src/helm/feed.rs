//! Parses a document into a stream of [`ParserEvent`]s. The document is JSON if it starts with `{`, and YAML otherwise.
//!
//! YAML aliases (`*name`) of scalars are resolved. Aliases of maps and lists are never expanded, so nested aliases
//! can't inflate a document.

use std::cell::Cell;
use std::collections::HashMap;
use std::fmt;
use std::io::{self, BufRead, BufReader, Read};
use std::rc::Rc;

use encoding_rs_io::DecodeReaderBytesBuilder;
use granit_parser::{ErrorKind, Event, InputIoError, Parser, ScalarStyle, ScanError};
use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use super::index::{IndexError, IndexParser, ParserEvent};

/// Maximum number of bytes between two parser events. A scalar has to fit in memory as a whole.
const LONGEST: usize = 1024 * 1024;
const BUFFER: usize = 64 * 1024;
/// The YAML parser's nesting limit. [`IndexParser`] has a lower one.
const DEEPEST: usize = 128;
/// Maximum number of aliases in one document.
const REFERENCES: usize = 1000;
/// Maximum total size of the anchored scalars that are stored for aliases, in bytes.
const REMEMBERED: usize = 256 * 1024;

pub(super) fn parse_index_document(
    document: impl Read,
    index: &mut IndexParser<'_>,
) -> Result<(), IndexError> {
    let text = DecodeReaderBytesBuilder::new()
        .utf8_passthru(true)
        .strip_bom(true)
        .build(document);
    let mut document = BufReader::with_capacity(BUFFER, text);
    let first =
        peek_first_byte(&mut document).map_err(|error| IndexError::no_index(error.to_string()))?;
    match first {
        None => Err(IndexError::no_index("it is empty")),
        Some(b'<') => Err(IndexError::no_index("it is a web page or XML")),
        Some(b'{') => parse_json(document, index),
        Some(_) => parse_yaml(document, index),
    }
}

/// Peeks at the first byte that is not whitespace. Whitespace in the same buffer is kept, because it may be
/// indentation.
fn peek_first_byte(document: &mut impl BufRead) -> io::Result<Option<u8>> {
    loop {
        let available = document.fill_buf()?;
        if available.is_empty() {
            return Ok(None);
        }
        let blank = available
            .iter()
            .take_while(|byte| matches!(byte, b' ' | b'\n' | b'\r' | b'\t'));
        let blank = blank.count();
        if let Some(byte) = available.get(blank) {
            return Ok(Some(*byte));
        }
        document.consume(blank);
    }
}

fn parse_yaml(document: impl Read, index: &mut IndexParser<'_>) -> Result<(), IndexError> {
    let stretch = Rc::new(Cell::new(0));
    let chars = Utf8Chars(EventSizeLimiter::new(document, &stretch));
    let options = granit_parser::options! {
        emit_comments: false,
        flow_nesting_limit: DEEPEST,
        block_nesting_limit: DEEPEST,
    };
    let parser = Parser::new_from_fallible_iter_with_options(chars, options);
    let mut scalars: HashMap<usize, (String, ScalarStyle)> = HashMap::new();
    let (mut references, mut remembered) = (0, 0);
    for event in parser {
        let (event, _) = event.map_err(|error| IndexError::NoIndex(scan_error_message(&error)))?;
        stretch.set(0);
        match &event {
            Event::MappingStart(..) => index.handle_event(ParserEvent::Map)?,
            Event::SequenceStart(..) => index.handle_event(ParserEvent::List)?,
            Event::MappingEnd | Event::SequenceEnd => index.handle_event(ParserEvent::End)?,
            Event::Scalar(text, style, anchor, _) => {
                index.handle_event(scalar_event(text, *style))?;
                let fits = remembered + text.len() <= REMEMBERED && scalars.len() < REFERENCES;
                if *anchor != 0 && fits {
                    remembered += text.len();
                    scalars.insert(*anchor, (text.to_string(), *style));
                }
            }
            Event::Alias(anchor) => {
                references += 1;
                if references > REFERENCES {
                    let message = format!("it has more than {REFERENCES} references");
                    return Err(IndexError::NoIndex(message));
                }
                let piece = scalars.get(anchor);
                let piece = piece.map(|(text, style)| scalar_event(text, *style));
                index.handle_event(piece.unwrap_or(ParserEvent::Unknown))?;
            }
            _ => {}
        }
    }
    Ok(())
}

fn scalar_event(text: &str, style: ScalarStyle) -> ParserEvent<'_> {
    let null = matches!(text, "" | "~" | "null" | "Null" | "NULL");
    if null && style == ScalarStyle::Plain {
        ParserEvent::Null
    } else {
        ParserEvent::Text(text)
    }
}

/// Returns the parser's error message, or the underlying message for an I/O error.
fn scan_error_message(error: &ScanError) -> String {
    match error.kind() {
        ErrorKind::InputIo { error } => error.message().to_owned(),
        _ => format!("{error}"),
    }
}

/// Decodes a document as UTF-8, one character at a time.
struct Utf8Chars<R>(EventSizeLimiter<R>);

impl<R: Read> Iterator for Utf8Chars<R> {
    type Item = Result<char, ErrorKind>;

    fn next(&mut self) -> Option<Self::Item> {
        let first = match self.0.read_byte()? {
            Ok(byte) => byte,
            Err(error) => return Some(Err(input_io_error(error))),
        };
        let length = match first {
            0..0x80 => return Some(Ok(char::from(first))),
            0xc0..0xe0 => 2,
            0xe0..0xf0 => 3,
            _ => 4,
        };
        let mut bytes = [first, 0, 0, 0];
        for byte in bytes.iter_mut().take(length).skip(1) {
            match self.0.read_byte() {
                Some(Ok(next)) => *byte = next,
                Some(Err(error)) => return Some(Err(input_io_error(error))),
                None => break,
            }
        }
        let text = bytes
            .get(..length)
            .and_then(|bytes| str::from_utf8(bytes).ok());
        let found = text.and_then(|text| text.chars().next());
        Some(found.ok_or_else(|| ErrorKind::InputDecoding {
            message: "it is not valid UTF-8".to_owned(),
        }))
    }
}

fn input_io_error(error: io::Error) -> ErrorKind {
    ErrorKind::InputIo {
        error: InputIoError::from(error),
    }
}

/// A reader that fails if more than [`LONGEST`] bytes are read between two parser events.
struct EventSizeLimiter<R> {
    document: R,
    stretch: Rc<Cell<usize>>,
}

impl<R> EventSizeLimiter<R> {
    fn new(document: R, stretch: &Rc<Cell<usize>>) -> Self {
        Self {
            document,
            stretch: Rc::clone(stretch),
        }
    }
}

impl<R: Read> EventSizeLimiter<R> {
    fn read_byte(&mut self) -> Option<io::Result<u8>> {
        let mut byte = [0];
        match self.read(&mut byte) {
            Ok(0) => None,
            Ok(_) => Some(Ok(byte[0])),
            Err(error) => Some(Err(error)),
        }
    }
}

impl<R: Read> Read for EventSizeLimiter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.document.read(buffer)?;
        let stretch = self.stretch.get() + length;
        self.stretch.set(stretch);
        if stretch > LONGEST {
            return Err(io::Error::other("it has a string of more than 1 MiB"));
        }
        Ok(length)
    }
}

fn parse_json(document: impl Read, index: &mut IndexParser<'_>) -> Result<(), IndexError> {
    let stretch = Rc::new(Cell::new(0));
    let document = EventSizeLimiter::new(document, &stretch);
    let mut deserializer = serde_json::Deserializer::from_reader(document);
    let mut index_error = None;
    let feeder = JsonEventVisitor {
        index,
        stretch: &stretch,
        index_error: &mut index_error,
    };
    let fed = feeder.deserialize(&mut deserializer);
    let fed = fed.and_then(|()| deserializer.end());
    match (index_error, fed) {
        (Some(index_error), _) => Err(index_error),
        (None, Err(error)) => Err(IndexError::no_index(error.to_string())),
        (None, Ok(())) => Ok(()),
    }
}

struct JsonEventVisitor<'f, 'i> {
    index: &'f mut IndexParser<'i>,
    stretch: &'f Cell<usize>,
    index_error: &'f mut Option<IndexError>,
}

impl<'i> JsonEventVisitor<'_, 'i> {
    fn emit_event<E: Error>(&mut self, piece: ParserEvent<'_>) -> Result<(), E> {
        self.stretch.set(0);
        self.index.handle_event(piece).map_err(|index_error| {
            *self.index_error = Some(index_error);
            E::custom("stopped")
        })
    }

    fn reborrow(&mut self) -> JsonEventVisitor<'_, 'i> {
        JsonEventVisitor {
            index: self.index,
            stretch: self.stretch,
            index_error: self.index_error,
        }
    }
}

impl<'de> DeserializeSeed<'de> for JsonEventVisitor<'_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for JsonEventVisitor<'_, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E: Error>(mut self) -> Result<(), E> {
        self.emit_event(ParserEvent::Null)
    }

    fn visit_bool<E: Error>(mut self, value: bool) -> Result<(), E> {
        self.emit_event(ParserEvent::Text(if value { "true" } else { "false" }))
    }

    fn visit_i64<E: Error>(mut self, value: i64) -> Result<(), E> {
        self.emit_event(ParserEvent::Text(&value.to_string()))
    }

    fn visit_u64<E: Error>(mut self, value: u64) -> Result<(), E> {
        self.emit_event(ParserEvent::Text(&value.to_string()))
    }

    fn visit_f64<E: Error>(mut self, value: f64) -> Result<(), E> {
        self.emit_event(ParserEvent::Text(&value.to_string()))
    }

    fn visit_str<E: Error>(mut self, value: &str) -> Result<(), E> {
        self.emit_event(ParserEvent::Text(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<(), A::Error> {
        self.emit_event(ParserEvent::List)?;
        while list.next_element_seed(self.reborrow())?.is_some() {}
        self.emit_event(ParserEvent::End)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<(), A::Error> {
        self.emit_event(ParserEvent::Map)?;
        while map.next_key_seed(self.reborrow())?.is_some() {
            map.next_value_seed(self.reborrow())?;
        }
        self.emit_event(ParserEvent::End)
    }
}

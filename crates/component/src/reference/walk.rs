//! Finds the references in a spec, with a serializer that records only them and their paths.

use std::fmt::Display;

use serde::ser::{
    SerializeMap, SerializeSeq, SerializeStruct, SerializeStructVariant, SerializeTuple,
    SerializeTupleStruct, SerializeTupleVariant,
};
use serde::{Serialize, Serializer};
use serde_json::Value;
use windlass_api::registry::keys;

use crate::error::Error;

/// Maximum nesting depth. The API server does not accept deeper objects either.
const MAX_DEPTH: usize = 512;

/// A reference and its location.
#[derive(Clone, Debug, PartialEq)]
pub struct Found {
    /// The reference's kind ([`crate::reference::Reference::KIND`], or a built-in kind).
    pub kind: &'static str,
    /// The path in the spec: field names, map keys and list indexes.
    pub path: Vec<String>,
    /// The reference as JSON.
    pub value: Value,
    /// Whether the referenced object may be missing while the component is being deleted.
    pub not_on_deletion: bool,
}

impl Found {
    /// The reference's path as a JSON list, for the digest.
    #[must_use]
    pub fn path_text(&self) -> String {
        Value::from(self.path.clone()).to_string()
    }

    /// The reference's path in readable form.
    #[must_use]
    pub fn place(&self) -> String {
        format!("spec.{}", self.path.join("."))
    }
}

/// Returns the references in a spec, in order of appearance.
///
/// # Errors
/// The spec can't be serialized. No client could have sent such a spec.
pub fn references(spec: &impl Serialize) -> Result<Vec<Found>, Error> {
    let mut walk = ReferenceCollector::default();
    spec.serialize(&mut walk)
        .map_err(|error| Error::Failed(format!("the spec can't be read: {error}")))?;
    Ok(walk.found)
}

#[derive(Default)]
struct ReferenceCollector {
    path: Vec<String>,
    found: Vec<Found>,
    not_on_deletion: bool,
    /// The next newtype names the kind of a reference.
    is_marked: bool,
    key: Option<String>,
}

/// Why a spec can't be traversed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct WalkError(String);

impl serde::ser::Error for WalkError {
    fn custom<T: Display>(message: T) -> Self {
        Self(message.to_string())
    }
}

impl ReferenceCollector {
    fn visit_child<T: Serialize + ?Sized>(
        &mut self,
        step: String,
        value: &T,
    ) -> Result<(), WalkError> {
        if self.path.len() >= MAX_DEPTH {
            return Err(WalkError(format!(
                "it is nested deeper than {MAX_DEPTH} levels"
            )));
        }
        self.path.push(step);
        let result = value.serialize(&mut *self);
        self.path.pop();
        result
    }
}

/// Traverses a list, with the indexes as path segments.
struct ListWalker<'a> {
    walk: &'a mut ReferenceCollector,
    position: usize,
}

impl ListWalker<'_> {
    fn visit_item<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), WalkError> {
        let step = self.position.to_string();
        self.position += 1;
        self.walk.visit_child(step, value)
    }
}

impl<'a> Serializer for &'a mut ReferenceCollector {
    type Ok = ();
    type Error = WalkError;
    type SerializeSeq = ListWalker<'a>;
    type SerializeTuple = ListWalker<'a>;
    type SerializeTupleStruct = ListWalker<'a>;
    type SerializeTupleVariant = ListWalker<'a>;
    type SerializeMap = &'a mut ReferenceCollector;
    type SerializeStruct = &'a mut ReferenceCollector;
    type SerializeStructVariant = &'a mut ReferenceCollector;

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        value: &T,
    ) -> Result<(), WalkError> {
        if name == keys::REFERENCE {
            self.is_marked = true;
            return value.serialize(self);
        }
        if name == keys::NOT_ON_DELETION {
            let before = std::mem::replace(&mut self.not_on_deletion, true);
            let result = value.serialize(&mut *self);
            self.not_on_deletion = before;
            return result;
        }
        if std::mem::take(&mut self.is_marked) {
            let value =
                serde_json::to_value(value).map_err(|error| WalkError(error.to_string()))?;
            self.found.push(Found {
                kind: name,
                path: self.path.clone(),
                value,
                not_on_deletion: self.not_on_deletion,
            });
            return Ok(());
        }
        value.serialize(self)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), WalkError> {
        value.serialize(self)
    }
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Result<(), WalkError> {
        self.visit_child(variant.to_owned(), value)
    }
    fn serialize_seq(self, _: Option<usize>) -> Result<ListWalker<'a>, WalkError> {
        Ok(ListWalker {
            walk: self,
            position: 0,
        })
    }
    fn serialize_tuple(self, _: usize) -> Result<ListWalker<'a>, WalkError> {
        self.serialize_seq(None)
    }
    fn serialize_tuple_struct(
        self,
        _: &'static str,
        _: usize,
    ) -> Result<ListWalker<'a>, WalkError> {
        self.serialize_seq(None)
    }
    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: usize,
    ) -> Result<ListWalker<'a>, WalkError> {
        self.serialize_seq(None)
    }
    fn serialize_map(self, _: Option<usize>) -> Result<Self, WalkError> {
        Ok(self)
    }
    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Self, WalkError> {
        Ok(self)
    }
    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: usize,
    ) -> Result<Self, WalkError> {
        Ok(self)
    }

    fn serialize_bool(self, _: bool) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_i8(self, _: i8) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_i16(self, _: i16) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_i32(self, _: i32) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_i64(self, _: i64) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_u8(self, _: u8) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_u16(self, _: u16) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_u32(self, _: u32) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_u64(self, _: u64) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_f32(self, _: f32) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_f64(self, _: f64) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_char(self, _: char) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_str(self, _: &str) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_bytes(self, _: &[u8]) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_none(self) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_unit(self) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_unit_struct(self, _: &'static str) -> Result<(), WalkError> {
        Ok(())
    }
    fn serialize_unit_variant(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
    ) -> Result<(), WalkError> {
        Ok(())
    }
}

impl SerializeSeq for ListWalker<'_> {
    type Ok = ();
    type Error = WalkError;
    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), WalkError> {
        self.visit_item(value)
    }
    fn end(self) -> Result<(), WalkError> {
        Ok(())
    }
}

impl SerializeTuple for ListWalker<'_> {
    type Ok = ();
    type Error = WalkError;
    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), WalkError> {
        self.visit_item(value)
    }
    fn end(self) -> Result<(), WalkError> {
        Ok(())
    }
}

impl SerializeTupleStruct for ListWalker<'_> {
    type Ok = ();
    type Error = WalkError;
    fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), WalkError> {
        self.visit_item(value)
    }
    fn end(self) -> Result<(), WalkError> {
        Ok(())
    }
}

impl SerializeTupleVariant for ListWalker<'_> {
    type Ok = ();
    type Error = WalkError;
    fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), WalkError> {
        self.visit_item(value)
    }
    fn end(self) -> Result<(), WalkError> {
        Ok(())
    }
}

impl SerializeMap for &mut ReferenceCollector {
    type Ok = ();
    type Error = WalkError;
    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), WalkError> {
        let key = serde_json::to_value(key).map_err(|error| WalkError(error.to_string()))?;
        self.key = Some(match key {
            Value::String(text) => text,
            other => other.to_string(),
        });
        Ok(())
    }
    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), WalkError> {
        let key = self.key.take().unwrap_or_default();
        self.visit_child(key, value)
    }
    fn end(self) -> Result<(), WalkError> {
        Ok(())
    }
}

impl SerializeStruct for &mut ReferenceCollector {
    type Ok = ();
    type Error = WalkError;
    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: &'static str,
        value: &T,
    ) -> Result<(), WalkError> {
        self.visit_child(name.to_owned(), value)
    }
    fn end(self) -> Result<(), WalkError> {
        Ok(())
    }
}

impl SerializeStructVariant for &mut ReferenceCollector {
    type Ok = ();
    type Error = WalkError;
    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: &'static str,
        value: &T,
    ) -> Result<(), WalkError> {
        self.visit_child(name.to_owned(), value)
    }
    fn end(self) -> Result<(), WalkError> {
        Ok(())
    }
}

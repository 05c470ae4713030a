//! Decodes two structs from one map, in one pass. `#[serde(flatten)]` would buffer the whole map first.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::StringDeserializer;
use serde::de::{DeserializeOwned, DeserializeSeed, Error, MapAccess, Visitor};
use serde::{Deserializer, forward_to_deserialize_any};
use serde_json::{Map, Value};

/// Decodes the struct `T`, and `E` from the entries for which `T` has no field.
pub(super) fn deserialize<'de, D: Deserializer<'de>, T: DeserializeOwned, E: DeserializeOwned>(
    deserializer: D,
) -> Result<(T, E), D::Error> {
    deserializer.deserialize_map(SplitVisitor(PhantomData))
}

struct SplitVisitor<T, E>(PhantomData<(T, E)>);

impl<'de, T: DeserializeOwned, E: DeserializeOwned> Visitor<'de> for SplitVisitor<T, E> {
    type Value = (T, E);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a status")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        let mut rest = Map::new();
        let first = T::deserialize(FieldFilter {
            map,
            fields: &[],
            rest: &mut rest,
        })?;
        let second = E::deserialize(Value::Object(rest)).map_err(A::Error::custom)?;
        Ok((first, second))
    }
}

/// Shows a struct the entries that it has fields for, and collects the rest.
struct FieldFilter<'a, A> {
    map: A,
    fields: &'static [&'static str],
    rest: &'a mut Map<String, Value>,
}

impl<'de, A: MapAccess<'de>> Deserializer<'de> for FieldFilter<'_, A> {
    type Error = A::Error;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, A::Error> {
        visitor.visit_map(Self { fields, ..self })
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, A::Error> {
        Err(A::Error::custom(
            "only a struct without flattened fields can be extended",
        ))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for FieldFilter<'_, A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, A::Error> {
        while let Some(key) = self.map.next_key::<String>()? {
            if self.fields.contains(&key.as_str()) {
                return seed.deserialize(StringDeserializer::new(key)).map(Some);
            }
            self.rest.insert(key, self.map.next_value()?);
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}

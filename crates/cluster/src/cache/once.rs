//! Reads objects once, without a watch. As in a cache, an object that can't be read does not affect the others.

use std::sync::Arc;

use kube::runtime::watcher;
use kube::{Api, Resource};
use serde::de::DeserializeOwned;

use super::object::{ObjectCodec, downcast_object};
use super::source::{ListWatchSource, ReceivedObject, describe_error};
use super::{CacheOptions, Unreadable};
use crate::decode::decode_object;
use crate::error::ApiError;

/// The objects that a server has sent.
#[derive(Debug)]
pub struct Found<K> {
    /// The objects that can be read, in the server's order.
    pub objects: Vec<K>,
    /// The objects that can't be read. They exist, so don't treat them as absent.
    pub unreadable: Vec<Unreadable>,
}

impl<K> Default for Found<K> {
    fn default() -> Self {
        Self {
            objects: Vec::new(),
            unreadable: Vec::new(),
        }
    }
}

impl<K> Found<K> {
    /// Adds the result of another request.
    pub fn extend(&mut self, other: Self) {
        self.objects.extend(other.objects);
        self.unreadable.extend(other.unreadable);
    }

    /// The objects, for a decision that needs all of them.
    ///
    /// # Errors
    /// `Rejected`, with the name of the first object that can't be read. A retry would not help.
    pub fn complete(self) -> Result<Vec<K>, ApiError> {
        match self.unreadable.first() {
            Some(first) => Err(ApiError::Rejected(first.to_string())),
            None => Ok(self.objects),
        }
    }
}

impl<K: Clone + Send + Sync + 'static> Found<K> {
    fn of(sent: Vec<ReceivedObject>) -> Self {
        let mut found = Self::default();
        for object in sent {
            match object {
                ReceivedObject::Object(object, _) => found
                    .objects
                    .extend(downcast_object(object).map(Arc::unwrap_or_clone)),
                ReceivedObject::Unreadable(object) => found.unreadable.push(object),
            }
        }
        found
    }
}

/// All objects that match a label selector, page by page.
///
/// # Errors
/// See [`ApiError`].
pub async fn list<K>(api: &Api<K>, label: Option<&str>) -> Result<Found<K>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    let sent = list_all_pages(&source(api, label), &CacheOptions::<K>::default()).await?;
    Ok(Found::of(sent))
}

/// The object with that name. The result is empty if there is none.
///
/// # Errors
/// See [`ApiError`].
pub async fn get<K>(api: &Api<K>, name: &str) -> Result<Found<K>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    match source(api, None)
        .get_object(name, &CacheOptions::<K>::default())
        .await
    {
        Ok(sent) => Ok(Found::of(vec![sent])),
        Err(ApiError::NotFound(_)) => Ok(Found::default()),
        Err(error) => Err(error),
    }
}

/// The object with that name, if there is one. Unlike [`get`], it keeps the managed fields.
///
/// # Errors
/// See [`ApiError`].
pub async fn get_opt<K>(api: &Api<K>, name: &str) -> Result<Option<K>, ApiError>
where
    K: Clone + DeserializeOwned + std::fmt::Debug + 'static,
{
    let mut found = api.get_opt(name).await.map_err(ApiError::from_kube)?;
    if let Some(object) = &mut found {
        windlass_migrate::upgrade(object);
    }
    Ok(found)
}

/// Decodes an object that is not a Secret.
///
/// # Errors
/// Which field can't be read, and why.
pub fn decode<K: DeserializeOwned + 'static>(text: &str) -> Result<K, String> {
    decode_object(text).map_err(|error| describe_error(text, &error, false))
}

fn source<K: Resource + Clone>(api: &Api<K>, label: Option<&str>) -> ListWatchSource {
    let config = watcher::Config {
        label_selector: label.map(str::to_owned),
        ..watcher::Config::default()
    };
    let url = api.resource_url().to_owned();
    ListWatchSource::new(api.clone().into_client(), url, config, false)
}

async fn list_all_pages(
    source: &ListWatchSource,
    kind: &dyn ObjectCodec,
) -> Result<Vec<ReceivedObject>, ApiError> {
    let (mut all, mut from) = (Vec::new(), None);
    loop {
        let page = source.list_page(from, kind).await;
        let page = page.map_err(|failure| failure.error)?;
        all.extend(page.objects);
        from = page.next;
        if from.is_none() {
            return Ok(all);
        }
    }
}

//! The generated values of single clusters ([`windlass_objects::generated::own`]), on their way from the Addon's actor
//! to delivery. This is safe to lose: a Secret has each render, and delivery asks again for what it lacks.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_objects::generated::own::{OwnRenders, OwnValuesNeed};

/// By binding, and then by Addon. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct OwnValues(Arc<Mutex<BTreeMap<ObjectKey, HashMap<String, OwnValuesEntry>>>>);

struct OwnValuesEntry {
    renders: Arc<OwnRenders>,
    asked: Option<OwnValuesNeed>,
    /// Why the last render has failed.
    failure: Option<String>,
}

/// A render that delivery waits for.
pub(crate) struct OwnRenderRequest {
    pub binding: ObjectKey,
    pub need: OwnValuesNeed,
    pub earlier: Arc<OwnRenders>,
}

impl OwnValues {
    /// None if the Secret has not been read yet.
    pub(crate) fn get(&self, binding: &ObjectKey, addon: &str) -> Option<Arc<OwnRenders>> {
        Some(Arc::clone(&self.0.lock().get(binding)?.get(addon)?.renders))
    }

    pub(crate) fn put(&self, binding: &ObjectKey, addon: &str, renders: Arc<OwnRenders>) {
        let entry = OwnValuesEntry {
            renders,
            asked: None,
            failure: None,
        };
        self.0
            .lock()
            .entry(binding.clone())
            .or_default()
            .insert(addon.to_owned(), entry);
    }

    /// Asks for a render, after [`Self::put`]. Returns why the last one has failed.
    pub(crate) fn request(&self, binding: &ObjectKey, need: &OwnValuesNeed) -> Option<String> {
        let mut all = self.0.lock();
        let entry = all.get_mut(binding)?.get_mut(&need.addon)?;
        entry.asked = entry.renders.get(need).is_none().then(|| need.clone());
        entry.failure.clone()
    }

    /// The first requests for an Addon.
    pub(crate) fn requests(&self, addon: &str, most: usize) -> Vec<OwnRenderRequest> {
        let all = self.0.lock();
        let requests = all.iter().filter_map(|(binding, entries)| {
            let entry = entries.get(addon)?;
            Some(OwnRenderRequest {
                need: entry.asked.clone()?,
                binding: binding.clone(),
                earlier: Arc::clone(&entry.renders),
            })
        });
        requests.take(most).collect()
    }

    /// Ends a request. Returns whether the failure is news to delivery, which retries with backoff from then on.
    pub(crate) fn fail(&self, request: &OwnRenderRequest, why: &str) -> bool {
        let mut all = self.0.lock();
        let entry = all
            .get_mut(&request.binding)
            .and_then(|it| it.get_mut(&request.need.addon));
        entry.is_some_and(|entry| {
            entry.asked = None;
            entry.failure.replace(why.to_owned()).is_none()
        })
    }

    pub(crate) fn forget(&self, binding: &ObjectKey) {
        self.0.lock().remove(binding);
    }
}

//! The renders of deleted Addons that run `pre-delete` hooks, on their way from the Addon's actor to delivery. They are
//! safe to lose: a cluster records the hooks when it starts them, and until then its removal waits for a new render.

use std::collections::HashMap;
use std::sync::Arc;

use kube::ResourceExt;
use parking_lot::Mutex;
use windlass_api::addon::Addon;
use windlass_plan::content::Content;

/// The objects of all variants, or why there are none.
pub(crate) type LastRender = Result<Arc<Content>, String>;

/// Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct LastRenders(Arc<Mutex<HashMap<String, RenderOfSpec>>>);

struct RenderOfSpec {
    uid: Option<String>,
    generation: Option<i64>,
    render: LastRender,
}

impl LastRenders {
    /// The render for the Addon's current spec.
    pub(crate) fn get(&self, addon: &Addon) -> Option<LastRender> {
        let (all, metadata) = (self.0.lock(), &addon.metadata);
        let found = all.get(&addon.name_any())?;
        (found.uid == metadata.uid && found.generation == metadata.generation)
            .then(|| found.render.clone())
    }

    pub(crate) fn put(&self, addon: &Addon, render: LastRender) {
        let entry = RenderOfSpec {
            uid: addon.uid(),
            generation: addon.metadata.generation,
            render,
        };
        self.0.lock().insert(addon.name_any(), entry);
    }

    /// Returns whether there was a render.
    pub(crate) fn forget(&self, addon: &str) -> bool {
        self.0.lock().remove(addon).is_some()
    }
}

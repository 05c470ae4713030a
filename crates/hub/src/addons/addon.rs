//! The state of the actor of Addons.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use windlass_addons::placed::Why;
use windlass_addons::render::Renderer;
use windlass_cluster::{Discovery, Writer};
use windlass_plan::selection::rules::ApiFilter;
use windlass_status::digest::Digest;

use super::download_limiter::DownloadLimiter;
use crate::contents::Contents;
use crate::select::Resources;
use crate::world::World;

/// Reconciles Addons. Clones share their state.
#[derive(Clone)]
pub(crate) struct AddonActor {
    pub(super) world: World,
    pub(super) writer: Writer,
    pub(super) resources: Resources,
    pub(super) contents: Contents,
    pub(super) discovery: Discovery,
    pub(super) filter: Arc<ApiFilter>,
    pub(super) renderer: Arc<Renderer>,
    /// Digests of the current envelopes, by resourceVersion. This cache is safe to lose.
    pub(super) seen: crate::addons::envelope_digests::EnvelopeDigestCache,
    /// Limits parallel downloads per repository.
    pub(super) limiter: DownloadLimiter,
    /// Rejected renders. They are remembered because a retry would have the same result.
    pub(super) refused: Arc<Mutex<HashMap<String, (Digest, Why)>>>,
    /// What each Addon has lacked since its last render. Failed variants are tried again when that changes.
    pub(super) tried: Arc<Mutex<HashMap<String, Digest>>>,
}

impl AddonActor {
    /// Creates the actor without starting it.
    #[must_use]
    pub(crate) fn new(
        world: World,
        writer: Writer,
        resources: Resources,
        contents: Contents,
        discovery: Discovery,
        filter: Arc<ApiFilter>,
        renderer: Arc<Renderer>,
    ) -> Self {
        Self {
            limiter: DownloadLimiter::new(world.queues.addons.clone()),
            world,
            writer,
            resources,
            contents,
            discovery,
            filter,
            renderer,
            seen: crate::addons::envelope_digests::EnvelopeDigestCache::default(),
            refused: Arc::default(),
            tried: Arc::default(),
        }
    }
}

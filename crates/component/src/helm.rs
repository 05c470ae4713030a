//! A [`Generator`] for Helm charts. It uses the add-on renderer, which runs Helm. Requires the feature `helm`.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::ResourceExt;
use parking_lot::Mutex;
use serde_json::Value;
use windlass_addons::manifests::{ScopeOf, Scopes};
use windlass_addons::render::{RenderError, RenderRequest, Renderer};
use windlass_api::ObjectKey;
use windlass_cluster::Discovery;
use windlass_status::Digest;

use crate::component::{Component, Context, Generator};
use crate::error::Error;

/// Maximum number of cached renders, one per component. An unchanged component runs Helm again only if there are more
/// components than this.
const MAX_CACHED: usize = 1024;

/// Renders a chart with values derived from the component. Objects without a namespace get the component's default
/// namespace. Chart hooks are skipped, as with Addons.
pub struct HelmGenerator<V> {
    renderer: Arc<Renderer>,
    archive: Arc<[u8]>,
    chart: Digest,
    values: V,
    helm: Mutex<String>,
    discovery: OnceLock<Discovery>,
    cache: Mutex<HashMap<ObjectKey, (Digest, Vec<Value>)>>,
}

impl<V> HelmGenerator<V> {
    /// Creates a generator. `archive` is the packaged chart (`helm package`). `values` computes values from the
    /// component's context, and they override the chart's defaults.
    ///
    /// # Errors
    /// No usable Helm is available.
    pub async fn new(
        renderer: Arc<Renderer>,
        archive: impl Into<Arc<[u8]>>,
        values: V,
    ) -> Result<Self, RenderError> {
        let archive = archive.into();
        Ok(Self {
            helm: Mutex::new(renderer.version().await?),
            renderer,
            chart: Digest::of_bytes(&archive),
            archive,
            values,
            discovery: OnceLock::new(),
            cache: Mutex::default(),
        })
    }
}

impl<C, V> Generator<C> for HelmGenerator<V>
where
    C: Component,
    V: for<'a> Fn(&'a Context<'a, C>) -> Result<Value, Error> + Send + Sync + 'static,
{
    fn generate<'a>(
        &'a self,
        context: &'a Context<'a, C>,
    ) -> BoxFuture<'a, Result<Vec<Value>, Error>> {
        async move {
            let key = ObjectKey::namespaced(
                context.component.namespace().unwrap_or_default(),
                context.component.name_any(),
            );
            if let Some((digest, objects)) = self.cache.lock().get(&key)
                && Some(*digest) == context.digest
            {
                return Ok(objects.clone());
            }
            let request = RenderRequest {
                chart_digest: self.chart.to_string(),
                release: context.name.to_owned(),
                namespace: context.namespace.to_owned(),
                values: (self.values)(context)?,
                ..RenderRequest::default()
            };
            let discovery = Discovery::new(context.client.clone());
            let discovery = self.discovery.get_or_init(|| discovery);
            let scopes = Scopes::of(discovery.preferred().await?);
            let scope_of: &ScopeOf<'_> = &|group, kind| scopes.get(group, kind);
            let rendered = self
                .renderer
                .render(&request, &self.archive, scope_of)
                .await;
            let rendered = rendered.map_err(|error| classify(&error))?;
            self.helm.lock().clone_from(&rendered.helm_version);
            let mut objects = rendered.content.objects;
            // The component's own namespace can't be one of its objects.
            let home = context.component.namespace();
            let namespace = rendered.content.namespace;
            objects.extend(namespace.filter(|_| home.as_deref() != Some(context.namespace)));
            if let Some(digest) = context.digest {
                let mut cache = self.cache.lock();
                let other = cache.keys().find(|other| **other != key).cloned();
                if let Some(other) = other.filter(|_| cache.len() >= MAX_CACHED) {
                    cache.remove(&other);
                }
                cache.insert(key, (digest, objects.clone()));
            }
            Ok(objects)
        }
        .boxed()
    }

    fn version(&self) -> Option<String> {
        Some(format!("helm {}, chart {}", self.helm.lock(), self.chart))
    }
}

fn classify(error: &RenderError) -> Error {
    let message = format!("{}: {}", error.fault.reason(), error.message);
    if error.fault.is_terminal() {
        Error::Failed(message)
    } else {
        Error::retriable(message, None)
    }
}

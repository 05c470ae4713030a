//! One reconcile of one component. It can stop safely after any write: it adds the finalizer before the objects that
//! the finalizer guards, and writes the inventory before the objects that it lists.

use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use futures::FutureExt;
use kube::ResourceExt;
use kube::core::{ApiResource, DeserializeGuard, ObjectMeta};
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::finalizers;
use windlass_cluster::{ApiError, clock};
use windlass_status::Digest;

use crate::component::{Component, Context, Moment, REQUEUE, Settings};
use crate::controller::ComponentReconciler;
use crate::controller::resources::write_status;
use crate::dependent::{Parsed, ProvidedType, Reading, id_of};
use crate::digest::{self, Inputs};
use crate::engine::{ComponentApplyOutcome, EngineContext};
use crate::error::Error;
use crate::inventory::planned;
use crate::owner::Owner;
use crate::reference::Referrer;
use crate::reference::load::{Loaded, load_for};
use crate::reference::walk::references;
use crate::state::{Decision, Deletion, Next, Outcome, Timing, View, close, open};
use crate::status::{ComponentStatus, InventoryItem};

/// Timeout for each part of a reconcile that could hang.
const STEP_TIMEOUT: Duration = Duration::from_secs(600);

/// The state of one reconcile.
struct ComponentReconcile<C: Component> {
    key: ObjectKey,
    /// The component as it was read. Writes update its metadata.
    object: C,
    /// The library's part of the status, as it was read.
    previous: ComponentStatus,
    /// The author's status, including changes by hooks.
    status: C::Status,
    settings: Settings,
    owner: Owner,
    now: jiff::Timestamp,
    digest: Option<Digest>,
}

impl<C: Component> ComponentReconciler<C> {
    /// Reconciles a component. Returns `None` if it needs no requeue.
    ///
    /// # Errors
    /// The status can't be written. The status reports all other errors.
    pub(super) async fn reconcile_component(
        &self,
        key: &ObjectKey,
    ) -> Result<Option<Next>, ApiError> {
        let Some(component) = self.components.get(key) else {
            self.engine.forget(key).await;
            self.references.claim(key, &[]);
            self.backoffs.remove(key);
            return Ok(None);
        };
        let object = match &component.0 {
            Ok(object) => object.clone(),
            Err(why) => return self.report_unreadable(key, why).await,
        };
        let status = object.status().cloned().unwrap_or_default();
        let mut reconcile = ComponentReconcile {
            key: key.clone(),
            previous: status.as_ref().clone(),
            status,
            settings: object.settings(),
            owner: Owner::new(self.reconciler, &self.cluster, key),
            now: clock::now(),
            digest: None,
            object,
        };
        if reconcile.object.meta().deletion_timestamp.is_some() {
            return self.delete(reconcile).await;
        }
        if reconcile.settings.is_suspended {
            let decision = close(&reconcile.status_view(), &Outcome::Suspended);
            return self.publish_status(reconcile, decision).await.map(Some);
        }
        let known = catch_panic_or_timeout(async {
            let loaded = self.load_references(&reconcile, false).await?;
            let digest = self.digest(&reconcile, &loaded)?;
            Ok((loaded, digest))
        });
        let known = known.await;
        let digest = known.as_ref().map(|(_, digest)| *digest);
        let digest = digest.map_err(Clone::clone);
        reconcile.digest = digest.as_ref().ok().copied();
        if let Some(decision) = open(&reconcile.status_view(), &digest) {
            return self.publish_status(reconcile, decision).await.map(Some);
        }
        let Ok((loaded, _)) = known else {
            // `open` has already ended the reconcile if loading failed.
            return Ok(Some(Next::Backoff(None)));
        };
        let outcome = catch_panic_or_timeout(self.reconcile_objects(&mut reconcile, &loaded)).await;
        let outcome = outcome.unwrap_or_else(|error| Outcome::Failed(loaded.redact_secrets(error)));
        let decision = close(&reconcile.status_view(), &outcome);
        self.publish_status(reconcile, decision).await.map(Some)
    }

    async fn load_references(
        &self,
        reconcile: &ComponentReconcile<C>,
        is_deleting: bool,
    ) -> Result<Loaded, Error> {
        let found = references(reconcile.object.spec())?;
        let is_watched = self.references.claim(&reconcile.key, &found);
        let referrer = Referrer {
            namespace: &reconcile.key.namespace,
            component: &reconcile.object,
        };
        let loaded = load_for(&found, &self.loaders, &self.writer, referrer, is_deleting).await;
        // If a watch has not synced yet, keep waiting: only its initial list shows changes since this read.
        if loaded.is_ok() && is_watched {
            self.references.waits(&reconcile.key, false);
        }
        loaded
    }

    fn digest(&self, reconcile: &ComponentReconcile<C>, loaded: &Loaded) -> Result<Digest, Error> {
        let spec = serde_json::to_value(reconcile.object.spec())
            .map_err(|error| Error::Failed(format!("the spec can't be read: {error}")))?;
        let renderer = self.generator.version();
        Ok(digest::of_component(&Inputs {
            annotations: reconcile.object.meta().annotations.as_ref(),
            generation: reconcile.object.meta().generation.unwrap_or(0),
            spec: &spec,
            references: loaded.digests(),
            renderer: renderer.as_deref(),
        }))
    }

    /// The steps between loading the references and computing the status.
    async fn reconcile_objects(
        &self,
        reconcile: &mut ComponentReconcile<C>,
        loaded: &Loaded,
    ) -> Result<Outcome, Error> {
        self.run_hooks(Moment::PostRead, reconcile, loaded).await?;
        if self.add_finalizer(reconcile).await? {
            return Ok(Outcome::FinalizerAdded);
        }
        self.run_hooks(Moment::PreReconcile, reconcile, loaded)
            .await?;
        let context = self.context(reconcile, loaded);
        let objects = self.generator.generate(&context).await?;
        let before = reconcile.previous.items().to_vec();
        let applied = self.apply(reconcile, objects).await;
        let progress = reconcile.inventory() != before;
        match applied? {
            ComponentApplyOutcome::Ready => {
                self.run_hooks(Moment::PostReconcile, reconcile, loaded)
                    .await?;
                Ok(Outcome::Ready)
            }
            ComponentApplyOutcome::Waits(waits_for) => Ok(Outcome::NotReady {
                waits_for,
                progress,
            }),
        }
    }

    async fn apply(
        &self,
        reconcile: &mut ComponentReconcile<C>,
        objects: Vec<Value>,
    ) -> Result<ComponentApplyOutcome, Error> {
        let parsed = Parsed::of(objects)?;
        let leaving: Vec<_> = reconcile.previous.items().iter().map(id_of).collect();
        let kinds = self
            .engine
            .discover_kinds(parsed.ids().chain(&leaving))
            .await?;
        let context_namespace = reconcile.namespace().to_owned();
        let reading = Reading {
            reconciler: self.reconciler,
            namespace: &context_namespace,
            policies: reconcile.settings.policies,
            component: reconcile.digest.unwrap_or_else(|| Digest::of_bytes(b"")),
            home: &reconcile.key.namespace,
            own: &ProvidedType {
                group: C::group(&()).into_owned(),
                kind: C::kind(&()).into_owned(),
            },
            managed: &reconcile.settings.managed_types,
        };
        let wanted = parsed.finish(&kinds, &reading)?;
        self.engine.register_kinds(&reconcile.key, &kinds).await;
        let inventory = planned(&wanted, reconcile.previous.items())?;
        if inventory != reconcile.previous.items() {
            self.persist_inventory(reconcile, inventory.clone()).await?;
        }
        let mut work = reconcile.engine_context(inventory);
        let result = self.engine.apply(&mut work, &wanted, &kinds).await;
        let inventory = work.inventory;
        reconcile.set_inventory(inventory);
        result
    }

    async fn delete(&self, mut reconcile: ComponentReconcile<C>) -> Result<Option<Next>, ApiError> {
        if !finalizers::has(&reconcile.object, &self.finalizer_name()) {
            return Ok(None);
        }
        let deletion = match catch_panic_or_timeout(self.delete_objects(&mut reconcile)).await {
            Ok(None) => {
                self.remove_finalizer(&reconcile).await?;
                return Ok(None);
            }
            Ok(Some(deletion)) => deletion,
            Err(error) => Deletion::Failed(error),
        };
        let decision = close(&reconcile.status_view(), &Outcome::Deletion(deletion));
        self.publish_status(reconcile, decision).await.map(Some)
    }

    /// Returns what the deletion waits for, or `None` if all objects are gone. Loads references only if there are
    /// delete hooks. Without such hooks, it does no harm that deleting a namespace also deletes the referenced objects.
    async fn delete_objects(
        &self,
        reconcile: &mut ComponentReconcile<C>,
    ) -> Result<Option<Deletion>, Error> {
        let is_delete_hook =
            |moment: &Moment| matches!(moment, Moment::PreDelete | Moment::PostDelete);
        let loaded = match self.hooks.iter().any(|(moment, _)| is_delete_hook(moment)) {
            true => self.load_references(reconcile, true).await?,
            false => Loaded::default(),
        };
        let deletion = self.delete_with_hooks(reconcile, &loaded).await;
        deletion.map_err(|error| loaded.redact_secrets(error))
    }

    async fn delete_with_hooks(
        &self,
        reconcile: &mut ComponentReconcile<C>,
        loaded: &Loaded,
    ) -> Result<Option<Deletion>, Error> {
        self.run_hooks(Moment::PreDelete, reconcile, loaded).await?;
        let items = reconcile.previous.items();
        // An orphaned kind remains available to its users.
        let to_delete = items
            .iter()
            .filter(|item| item.delete_policy.deletes_in_the_end());
        let mut types: Vec<_> = to_delete.flat_map(InventoryItem::provided).collect();
        types.extend(reconcile.settings.managed_types.iter().cloned());
        if let Some(how) = self
            .engine
            .describe_foreign_usage(&types, &reconcile.owner)
            .await?
        {
            return Ok(Some(Deletion::Blocked(format!("its kinds are {how}"))));
        }
        let own = self.finalizer_name();
        let foreign = reconcile
            .object
            .finalizers()
            .iter()
            .find(|finalizer| **finalizer != own);
        if let Some(finalizer) = foreign {
            let message =
                format!("the controller that set the finalizer {finalizer} must remove it first");
            return Ok(Some(Deletion::Blocked(message)));
        }
        let before = reconcile.previous.items().to_vec();
        let kinds = before.iter().map(id_of).collect::<Vec<_>>();
        let kinds = self.engine.discover_kinds(kinds.iter()).await?;
        self.engine.register_kinds(&reconcile.key, &kinds).await;
        let mut work = reconcile.engine_context(before.clone());
        let left = self.engine.remove_all(&mut work).await;
        let inventory = work.inventory;
        let progress = inventory != before;
        reconcile.set_inventory(inventory);
        match left? {
            Some(waits_for) => Ok(Some(Deletion::Processing {
                waits_for,
                progress,
            })),
            None => {
                self.run_hooks(Moment::PostDelete, reconcile, loaded)
                    .await?;
                Ok(None)
            }
        }
    }

    fn context<'a>(
        &'a self,
        reconcile: &'a ComponentReconcile<C>,
        loaded: &'a Loaded,
    ) -> Context<'a, C> {
        Context {
            component: &reconcile.object,
            namespace: reconcile.namespace(),
            name: reconcile
                .settings
                .name
                .as_deref()
                .unwrap_or(&reconcile.key.name),
            digest: reconcile.digest,
            revision: reconcile.previous.revision.unwrap_or(0),
            reconciler: self.reconciler,
            loaded,
            client: self.writer.client(),
        }
    }

    async fn run_hooks(
        &self,
        at: Moment,
        reconcile: &mut ComponentReconcile<C>,
        loaded: &Loaded,
    ) -> Result<(), Error> {
        for (_, hook) in self.hooks.iter().filter(|(moment, _)| *moment == at) {
            let mut status = reconcile.status.clone();
            let result = hook(&self.context(reconcile, loaded), &mut status).await;
            // Hooks can't change the library's part of the status.
            *status.as_mut() = reconcile.status.as_ref().clone();
            reconcile.status = status;
            result?;
        }
        Ok(())
    }

    fn finalizer_name(&self) -> String {
        format!("{}/finalizer", self.reconciler)
    }

    /// Adds the finalizer. Returns whether it was missing.
    async fn add_finalizer(&self, reconcile: &mut ComponentReconcile<C>) -> Result<bool, Error> {
        if finalizers::has(&reconcile.object, &self.finalizer_name()) {
            return Ok(false);
        }
        let mut changed = reconcile.object.clone();
        finalizers::add(&mut changed, &self.finalizer_name());
        let meta = self
            .patch_finalizers(reconcile, changed.finalizers())
            .await?;
        *reconcile.object.meta_mut() = meta;
        Ok(true)
    }

    async fn remove_finalizer(&self, reconcile: &ComponentReconcile<C>) -> Result<(), ApiError> {
        let mut changed = reconcile.object.clone();
        finalizers::remove(&mut changed, &[&self.finalizer_name()]);
        match self.patch_finalizers(reconcile, changed.finalizers()).await {
            Err(ApiError::NotFound(_)) => Ok(()),
            other => other.map(drop),
        }
    }

    /// Uses a patch instead of an update, to preserve spec fields that this operator does not know.
    async fn patch_finalizers(
        &self,
        reconcile: &ComponentReconcile<C>,
        all: &[String],
    ) -> Result<ObjectMeta, ApiError> {
        let meta = reconcile.object.meta();
        let steps = json!([
            {"op": "test", "path": "/metadata/resourceVersion", "value": meta.resource_version},
            {"op": "add", "path": "/metadata/finalizers", "value": all},
        ]);
        let patch =
            serde_json::from_value(steps).map_err(|error| ApiError::Rejected(error.to_string()))?;
        let kind = ApiResource::erase::<C>(&());
        let namespace = Some(reconcile.key.namespace.as_str());
        let written = self
            .writer
            .json_patch_dyn(&kind, namespace, &reconcile.key.name, &patch)
            .await?;
        let meta = written.metadata.clone();
        if let Ok(written) = serde_json::to_value(written).and_then(serde_json::from_value::<C>) {
            self.components.observe(DeserializeGuard(Ok(written)));
        }
        Ok(meta)
    }

    /// Writes the inventory, before any change to the objects in it.
    async fn persist_inventory(
        &self,
        reconcile: &mut ComponentReconcile<C>,
        inventory: Vec<InventoryItem>,
    ) -> Result<(), Error> {
        let mut status = reconcile.status.clone();
        *status.as_mut() = ComponentStatus {
            inventory: Some(inventory).filter(|all| !all.is_empty()),
            ..reconcile.previous.clone()
        };
        let meta = self.write_status(&reconcile.object, status.clone()).await?;
        // Keep the inventory only after the write. A rejected one must not block the status that reports the error.
        reconcile.status = status;
        *reconcile.object.meta_mut() = meta;
        Ok(())
    }

    /// Writes a status and returns the object's new metadata.
    async fn write_status(&self, object: &C, status: C::Status) -> Result<ObjectMeta, ApiError> {
        let mut object = object.clone();
        *object.status_mut() = Some(status);
        let written = write_status(&self.writer, &self.components, &object).await?;
        Ok(written.meta().clone())
    }

    /// Writes the status if it has changed, and reports the transition.
    async fn publish_status(
        &self,
        reconcile: ComponentReconcile<C>,
        decision: Decision,
    ) -> Result<Next, ApiError> {
        let mut status = reconcile.status.clone();
        *status.as_mut() = decision.status;
        if reconcile.object.status() != Some(&status) {
            self.write_status(&reconcile.object, status.clone()).await?;
            self.report_transition(
                &reconcile.object,
                &reconcile.previous,
                status.as_ref(),
                reconcile.digest,
            );
        }
        // Also requeue at the deadline, to report a timeout on time.
        let deadline = status.as_ref().processing_deadline.as_ref();
        let left = deadline.map(|deadline| deadline.0.duration_since(reconcile.now));
        if let Some(left) = left.and_then(|left| Duration::try_from(left).ok())
            && !left.is_zero()
        {
            self.queue.add_after(reconcile.key.clone(), left);
        }
        Ok(decision.next)
    }
}

impl<C: Component> ComponentReconcile<C> {
    fn status_view(&self) -> View<'_> {
        View {
            // Use the current inventory, because the decision copies it.
            previous: self.status.as_ref(),
            generation: self.object.meta().generation.unwrap_or(0),
            timing: timing(&self.settings),
            now: self.now,
        }
    }

    fn namespace(&self) -> &str {
        self.settings
            .namespace
            .as_deref()
            .unwrap_or(&self.key.namespace)
    }

    fn engine_context(&self, inventory: Vec<InventoryItem>) -> EngineContext<'_> {
        EngineContext {
            key: &self.key,
            owner: &self.owner,
            now: self.now,
            managed: &self.settings.managed_types,
            inventory,
        }
    }

    fn inventory(&self) -> &[InventoryItem] {
        self.status.as_ref().items()
    }

    fn set_inventory(&mut self, inventory: Vec<InventoryItem>) {
        self.status.as_mut().inventory = Some(inventory).filter(|all| !all.is_empty());
    }
}

/// Turns a panic or a hang in the author's code into an error, so that it affects only one component.
async fn catch_panic_or_timeout<T>(
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let caught = tokio::time::timeout(STEP_TIMEOUT, AssertUnwindSafe(work).catch_unwind()).await;
    let Ok(caught) = caught else {
        return Err(Error::Outage {
            message: "it took too long; will retry".to_owned(),
            after: None,
        });
    };
    caught.unwrap_or_else(|_| {
        let message = "the operator's own code panicked; see the operator's log";
        Err(Error::Failed(message.to_owned()))
    })
}

pub(super) fn timing(settings: &Settings) -> Timing {
    let requeue = settings
        .requeue
        .filter(|time| !time.is_zero())
        .unwrap_or(REQUEUE);
    let given = |time: Option<Duration>| time.filter(|time| !time.is_zero()).unwrap_or(requeue);
    Timing {
        timeout: given(settings.timeout),
        requeue,
        retry: given(settings.retry),
    }
}

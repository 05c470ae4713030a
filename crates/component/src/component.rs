//! The traits and settings that an operator author provides for a kind.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::core::NamespaceResourceScope;
use kube::core::object::{HasSpec, HasStatus};
use kube::{Client, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use windlass_status::Digest;

use crate::dependent::ProvidedType;
use crate::error::Error;
use crate::policy::Policies;
use crate::reference::load::Loaded;
use crate::status::ComponentStatus;

/// Default interval between reconciles of a ready component.
pub const REQUEUE: Duration = Duration::from_secs(10 * 60);

/// A kind whose objects are components. It has a spec, and a status that is or contains a [`ComponentStatus`].
///
/// A type that derives `kube_derive::CustomResource` meets all bounds, so `impl Component for Site {}` is enough. A
/// custom status embeds the [`ComponentStatus`] with `#[serde(flatten)]` and exposes it through `AsRef` and `AsMut`.
pub trait Component:
    Resource<DynamicType = (), Scope = NamespaceResourceScope>
    + HasSpec<Spec: Serialize>
    + HasStatus<
        Status: AsRef<ComponentStatus>
                    + AsMut<ComponentStatus>
                    + Default
                    + PartialEq
                    + Clone
                    + Send
                    + Sync,
    > + Clone
    + Debug
    + Serialize
    + DeserializeOwned
    + Send
    + Sync
    + 'static
{
    /// Returns the settings of this component.
    fn settings(&self) -> Settings {
        Settings::default()
    }
}

/// The settings of a component.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Settings {
    /// Default namespace of the generated objects. Defaults to the component's namespace.
    pub namespace: Option<String>,
    /// Name passed to the generator. Defaults to the component's name.
    pub name: Option<String>,
    /// How long the component may take to become ready. `None` or zero means the requeue interval.
    pub timeout: Option<Duration>,
    /// Interval between reconciles while the component is ready. Defaults to [`REQUEUE`].
    pub requeue: Option<Duration>,
    /// Delay before a retry after a transient error. Defaults to the requeue interval.
    pub retry: Option<Duration>,
    /// Default policies of the generated objects.
    pub policies: Policies,
    /// Kinds that the component provides besides those of its CRDs. Its deletion waits while others use these kinds.
    pub managed_types: Vec<ProvidedType>,
    /// Suspends reconciliation. Deletion still works.
    pub is_suspended: bool,
}

/// The input of generators and hooks.
pub struct Context<'a, C> {
    /// The component.
    pub component: &'a C,
    /// Default namespace of the generated objects.
    pub namespace: &'a str,
    /// Name for the generated objects.
    pub name: &'a str,
    /// Digest of all inputs to the desired state. `None` during deletion, or before it is computed.
    pub digest: Option<Digest>,
    /// How many times the digest has changed.
    pub revision: i64,
    /// Name of the reconciler.
    pub reconciler: &'static str,
    /// The loaded references of the component's spec.
    pub loaded: &'a Loaded,
    /// A client for reads.
    pub client: &'a Client,
}

/// Generates the objects of a component. The same context must produce the same objects.
pub trait Generator<C>: Send + Sync + 'static {
    /// Generates the objects.
    ///
    /// # Errors
    /// The message should explain the problem and how to fix it.
    fn generate<'a>(
        &'a self,
        context: &'a Context<'a, C>,
    ) -> BoxFuture<'a, Result<Vec<Value>, Error>>;

    /// Version of the generator. A new version counts as a change of every component. Return `None` if the generator is
    /// compiled in and its output does not change.
    fn version(&self) -> Option<String> {
        None
    }
}

impl<C, F> Generator<C> for F
where
    C: Sync,
    F: for<'a> Fn(&'a Context<'a, C>) -> Result<Vec<Value>, Error> + Send + Sync + 'static,
{
    fn generate<'a>(
        &'a self,
        context: &'a Context<'a, C>,
    ) -> BoxFuture<'a, Result<Vec<Value>, Error>> {
        async move { self(context) }.boxed()
    }
}

/// A custom step in a reconcile. It may change your fields of the status. The library sets its own fields afterwards.
pub type Hook<C> = Arc<
    dyn for<'a> Fn(
            &'a Context<'a, C>,
            &'a mut <C as HasStatus>::Status,
        ) -> BoxFuture<'a, Result<(), Error>>
        + Send
        + Sync,
>;

/// When hooks run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Moment {
    /// After the references of the spec are loaded.
    PostRead,
    /// Before objects are applied.
    PreReconcile,
    /// After all objects are applied and ready.
    PostReconcile,
    /// Before objects are deleted, in each reconcile of a deletion.
    PreDelete,
    /// After all objects are gone.
    PostDelete,
}

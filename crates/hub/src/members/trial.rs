//! Tests a cluster's credential provider for `join`, which can't run it. The request and the answer are annotations of
//! the cluster's Secret, so an answer is always about the credentials beside it.

use std::sync::Arc;

use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview};
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use windlass_api::PLACEMENT_GROUP;
use windlass_api::registry::keys;
use windlass_cluster::{ApiError, Writer};
use windlass_member::object::FIELD_MANAGER;

use super::{Members, PushConnection};

impl Members {
    /// The Secret of a cluster, if `join` waits for a test. Call this before connecting.
    pub(super) fn pending_provider_test(&self, name: &str) -> Option<Arc<Secret>> {
        let secret = self.secret_of(name);
        secret.filter(|it| it.annotations().contains_key(keys::TEST_REQUESTED))
    }

    /// Tells `join` the result of the probe that followed its request. The write fails if the Secret has changed since.
    pub(super) async fn write_provider_test_result(
        &self,
        request: &Secret,
        connection: Option<&PushConnection>,
        failure: Option<String>,
    ) -> Result<(), ApiError> {
        let failure = match (connection, failure) {
            (Some(connection), _) if connection.state.lock().awaits_token => return Ok(()),
            (Some(connection), None) => connection.find_missing_permission().await,
            (_, failure) => failure,
        };
        let mut answered = request.clone();
        let annotations = answered.annotations_mut();
        annotations.remove(keys::TEST_REQUESTED);
        annotations.insert(keys::TEST_FAILURE.to_owned(), failure.unwrap_or_default());
        self.world
            .secrets
            .observe(self.writer.replace(&answered).await?);
        Ok(())
    }
}

impl PushConnection {
    /// Keeps the next probe from relying on what was known before the request.
    pub(super) fn begin_provider_test(&self, request: &Secret) {
        let mut state = self.state.lock();
        if state.test != request.metadata.resource_version {
            (state.test, state.had_rights) = (request.resource_version(), None);
            if let Some(tokens) = &self.tokens {
                tokens.reset_backoff();
            }
        }
    }

    /// A probe only reads, which a user may be allowed to do without the hub's role.
    async fn find_missing_permission(&self) -> Option<String> {
        let mut review = SelfSubjectAccessReview::default();
        review.spec.resource_attributes = Some(ResourceAttributes {
            group: Some(PLACEMENT_GROUP.to_owned()),
            resource: Some("appliedworks".to_owned()),
            verb: Some("create".to_owned()),
            ..ResourceAttributes::default()
        });
        let answer = Writer::new(self.client.clone(), FIELD_MANAGER)
            .create(&review)
            .await;
        let is_denied = answer.ok()?.status.is_some_and(|status| !status.allowed);
        is_denied.then(|| {
            "its user may read the cluster, but does not have the hub's rights; check --subject"
                .to_owned()
        })
    }
}

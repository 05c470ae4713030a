//! Sends a binding's status without its lists if the API server rejects it with them.

use std::future::Future;

use windlass_api::binding::BindingStatus;
use windlass_cluster::ApiError;
use windlass_plan::lists::bare;

/// Sends a status. If it is rejected, sends it once more without the lists, unless the server already has that.
/// Returns the result, if anything was written.
///
/// # Errors
///
/// The second attempt failed, too.
pub(crate) async fn send_status_with_fallback<T, F: Future<Output = Result<T, ApiError>>>(
    status: BindingStatus,
    is_stored: impl Fn(&BindingStatus) -> bool,
    write: impl Fn(BindingStatus) -> F,
) -> Result<Option<T>, ApiError> {
    match write(status.clone()).await {
        Ok(live) => Ok(Some(live)),
        Err(error @ ApiError::Rejected(_)) => {
            let Some(bare) = bare(status, error.message()) else {
                return Err(error);
            };

            if is_stored(&bare) {
                return Ok(None);
            }
            write(bare).await.map(Some)
        }
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use serde_json::json;
    use windlass_cluster::clock;

    use super::*;

    #[tokio::test]
    async fn rejected_status_is_retried_once_without_lists() {
        let condition = |type_: &str, message: &str| {
            json!({"type": type_, "status": "False", "reason": "R", "message": message,
                   "lastTransitionTime": "2026-01-01T00:00:00Z"})
        };
        let failed = json!({"version": "v1", "kind": "ConfigMap", "name": "c", "condition": condition("Applied", "m")});
        let full: BindingStatus = serde_json::from_value(json!({
            "conditions": [condition("Applied", "m"), condition("StatusReportedBack", "b")],
            "failedPlacements": [failed],
        }))
        .unwrap();
        let refused = bare(full.clone(), "too large").unwrap();
        let messages = refused.conditions.as_ref().unwrap();
        let said = "m; the lists of objects are omitted because the API server rejected the status with them: too \
                    large";
        assert_eq!(messages[0].message, said);
        assert_eq!(messages[1].message, "b");
        let none = BindingStatus::default();
        for (about, given, previous, with_lists, without, expected, tries) in [
            ("taken", &full, &none, true, true, Some(Some(&full)), 1),
            (
                "refused",
                &full,
                &none,
                false,
                true,
                Some(Some(&refused)),
                2,
            ),
            (
                "it is said already",
                &full,
                &refused,
                false,
                true,
                Some(None),
                1,
            ),
            ("also without", &full, &none, false, false, None, 2),
            ("there is no list", &none, &full, false, false, None, 1),
        ] {
            let sent = RefCell::new(Vec::new());
            let write = |status: BindingStatus| {
                let has_lists = status.failed_placements.is_some();
                let taken = if has_lists { with_lists } else { without };
                sent.borrow_mut().push(status.clone());
                async move {
                    clock::sleep(std::time::Duration::ZERO).await;
                    match taken {
                        true => Ok(status),
                        false => Err(ApiError::Rejected("too large".to_owned())),
                    }
                }
            };
            let result = send_status_with_fallback(given.clone(), |it| it == previous, write).await;
            match expected {
                Some(expected) => assert_eq!(result.unwrap().as_ref(), expected, "{about}"),
                None => assert!(matches!(result, Err(ApiError::Rejected(_))), "{about}"),
            }
            assert_eq!(sent.borrow().len(), tries, "{about}");
        }
    }
}

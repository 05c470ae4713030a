//! Reads what earlier releases stored only in messages. Never change these words.

use windlass_api::Condition;

/// The UID that a member had when its condition `Discovered` got the reason `ClusterChanged`.
pub fn uid_before_change(discovered: &Condition) -> Option<&str> {
    let (_, rest) = discovered.message.split_once("kube-system has the UID ")?;
    Some(rest.split_once(';')?.0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn uid_is_read_from_the_message_of_an_earlier_release() {
        let message = "Cluster a/east leads to another cluster than east, whose namespace kube-system has the UID 1-2; \
            nothing was changed";
        let condition = json!({"type": "Discovered", "status": "False", "reason": "ClusterChanged", "message": message,
            "lastTransitionTime": "2026-01-01T00:00:00Z"});
        let condition = serde_json::from_value(condition).unwrap();
        assert_eq!(super::uid_before_change(&condition), Some("1-2"));
    }
}

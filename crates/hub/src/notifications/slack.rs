//! What Slack's API needs beyond a webhook. It answers 200 also if it refuses a message.

use serde_json::Value;
use url::Url;

use crate::endpoint::EndpointClient;

/// Errors after which Slack's documentation advises another attempt.
const TEMPORARY: [&str; 6] = [
    "ratelimited",
    "rate_limited",
    "internal_error",
    "fatal_error",
    "service_unavailable",
    "request_timeout",
];

/// An answer with `ok: false`.
pub(super) struct Refusal {
    pub why: String,
    pub is_temporary: bool,
}

pub(crate) fn is_api(url: &Url) -> bool {
    url.path()
        .trim_end_matches('/')
        .ends_with("/chat.postMessage")
}

/// Adds the Secret's `channel` and `username` to a message. The class's channel takes precedence.
pub(crate) fn add_channel_and_username(
    json: &str,
    access: &EndpointClient,
    url: &Url,
) -> Result<String, &'static str> {
    let mut message: Value = serde_json::from_str(json).unwrap_or_default();
    // With a password, the name is for logging in.
    let name = access
        .secret_text("username")
        .filter(|_| access.secret_value("password").is_none());
    for (key, value) in [
        ("channel", access.secret_text("channel")),
        ("username", name),
    ] {
        if let Some(value) = value.filter(|_| message[key].is_null()) {
            message[key] = value.into();
        }
    }
    let has_channel =
        !message["channel"].is_null() || url.query_pairs().any(|(key, _)| key == "channel");
    match has_channel || !is_api(url) {
        true => Ok(message.to_string()),
        false => Err("Slack's API needs a channel; set channel in the class or in the Secret"),
    }
}

/// Reads an answer. It is an error if the answer has no field `ok`.
pub(crate) fn parse_api_error(answer: &[u8]) -> Result<Option<Refusal>, &'static str> {
    let answer: Value = serde_json::from_slice(answer).unwrap_or_default();
    if answer["ok"]
        .as_bool()
        .ok_or("the answer is not from Slack's API; check the URL")?
    {
        return Ok(None);
    }
    // Only a code is quoted. Other text might repeat the URL or a token.
    let is_code = |code: &&str| {
        (1..=40).contains(&code.len()) && code.bytes().all(|it| matches!(it, b'a'..=b'z' | b'_'))
    };
    let code = answer["error"].as_str().filter(is_code);
    let advice = match code.unwrap_or_default() {
        "not_in_channel" => "; invite the app to the channel",
        "channel_not_found" | "is_archived" => {
            "; check the channel, and invite the app if it is private"
        }
        "not_authed" | "invalid_auth" | "token_revoked" | "token_expired" | "account_inactive" => {
            "; check the Secret's token"
        }
        "missing_scope" => "; give the app the scope chat:write",
        _ => "",
    };
    let cause = code
        .map(|code| format!(" with the error {code}"))
        .unwrap_or_default();
    Ok(Some(Refusal {
        why: format!("the server answered ok: false{cause}{advice}"),
        is_temporary: code.is_some_and(|code| TEMPORARY.contains(&code)),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ok_false_is_a_failure_that_quotes_only_a_code() {
        for (answer, expected) in [
            (r#"{"ok": true, "warning": "a"}"#, "sent"),
            (
                r#"{"ok": false, "error": "not_in_channel"}"#,
                "false: the server answered ok: false with the error not_in_channel; invite the app to the channel",
            ),
            (
                r#"{"ok": false, "error": "ratelimited"}"#,
                "true: the server answered ok: false with the error ratelimited",
            ),
            (
                r#"{"ok": false, "error": "bad token xoxb-1"}"#,
                "false: the server answered ok: false",
            ),
            (
                "<html>",
                "the answer is not from Slack's API; check the URL",
            ),
        ] {
            let found = match parse_api_error(answer.as_bytes()) {
                Ok(None) => "sent".to_owned(),
                Ok(Some(it)) => format!("{}: {}", it.is_temporary, it.why),
                Err(why) => why.to_owned(),
            };
            assert_eq!(found, expected);
        }
    }
}

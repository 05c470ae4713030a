//! API errors, with the same codes and messages as a real API server.

use std::fmt::Display;

use serde_json::{Map, Value, json};

use crate::action::RequestAttributes;
use crate::kinds::Kind;

/// An error response.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct StatusError {
    pub(crate) code: u16,
    reason: &'static str,
    message: String,
    details: Value,
}

/// A validation error in one field.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct FieldError {
    pub(crate) reason: &'static str,
    pub(crate) field: String,
    pub(crate) message: String,
}

impl FieldError {
    pub(crate) fn new(
        reason: &'static str,
        field: impl Into<String>,
        message: impl Into<String>,
    ) -> Self {
        Self {
            reason,
            field: field.into(),
            message: message.into(),
        }
    }

    pub(crate) fn required(field: impl Into<String>, why: &str) -> Self {
        let message = match why {
            "" => "Required value".to_owned(),
            why => format!("Required value: {why}"),
        };
        Self::new("FieldValueRequired", field, message)
    }

    pub(crate) fn invalid(field: impl Into<String>, value: &Value, why: &str) -> Self {
        Self::new(
            "FieldValueInvalid",
            field,
            format!("Invalid value: {value}: {why}"),
        )
    }

    pub(crate) fn not_supported(
        field: impl Into<String>,
        value: impl Display,
        supported: &[impl AsRef<str>],
    ) -> Self {
        let supported: Vec<String> = supported
            .iter()
            .map(|value| format!("{:?}", value.as_ref()))
            .collect();
        let supported = supported.join(", ");
        let message = format!("Unsupported value: {value}: supported values: {supported}");
        Self::new("FieldValueNotSupported", field, message)
    }

    pub(crate) fn forbidden(field: impl Into<String>, why: &str) -> Self {
        Self::new("FieldValueForbidden", field, format!("Forbidden: {why}"))
    }

    fn to_json(&self) -> Value {
        json!({ "reason": self.reason, "message": self.message, "field": self.field })
    }
}

impl StatusError {
    fn new(code: u16, reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            code,
            reason,
            message: message.into(),
            details: Value::Null,
        }
    }

    fn with_details(self, details: Value) -> Self {
        Self { details, ..self }
    }

    fn object_details(kind: &Kind, name: &str) -> Value {
        let mut details = Map::new();
        for (key, value) in [
            ("name", name),
            ("group", &kind.group),
            ("kind", &kind.plural),
        ] {
            if !value.is_empty() {
                details.insert(key.to_owned(), json!(value));
            }
        }
        Value::Object(details)
    }

    /// The group version is not served. The response is plain text, not a Status.
    pub(crate) fn page_not_found() -> Self {
        Self::new(404, "", "404 page not found")
    }

    /// Returns the response body.
    pub(crate) fn response_body(&self) -> String {
        match (self.code, self.reason) {
            (404, "") => format!("{}\n", self.message),
            _ => self.to_status().to_string(),
        }
    }

    /// The resource or path does not exist.
    pub(crate) fn resource_not_found() -> Self {
        let message = "the server could not find the requested resource";
        Self::new(404, "NotFound", message).with_details(json!({}))
    }

    pub(crate) fn not_found(kind: &Kind, name: &str) -> Self {
        let message = format!("{} {name:?} not found", kind.resource());
        Self::new(404, "NotFound", message).with_details(Self::object_details(kind, name))
    }

    pub(crate) fn already_exists(kind: &Kind, name: &str) -> Self {
        let message = format!("{} {name:?} already exists", kind.resource());
        Self::new(409, "AlreadyExists", message).with_details(Self::object_details(kind, name))
    }

    pub(crate) fn conflict(kind: &Kind, name: &str, why: &str) -> Self {
        let message = format!(
            "Operation cannot be fulfilled on {} {name:?}: {why}",
            kind.resource()
        );
        Self::new(409, "Conflict", message).with_details(Self::object_details(kind, name))
    }

    /// The object has changed since it was read.
    pub(crate) fn stale_object_conflict(kind: &Kind, name: &str) -> Self {
        let why = "the object has been modified; please apply your changes to the latest version and try again";
        Self::conflict(kind, name, why)
    }

    /// A server-side apply conflicts with other field managers.
    pub(crate) fn apply_conflict(message: String, causes: &[FieldError]) -> Self {
        let causes: Value = causes.iter().map(FieldError::to_json).collect();
        Self::new(409, "Conflict", message).with_details(json!({ "causes": causes }))
    }

    pub(crate) fn forbidden(kind: &Kind, name: &str, why: &str, causes: &[FieldError]) -> Self {
        let message = format!("{} {name:?} is forbidden: {why}", kind.resource());
        let mut details = Self::object_details(kind, name);
        if !causes.is_empty() {
            details["causes"] = causes.iter().map(FieldError::to_json).collect();
        }
        Self::new(403, "Forbidden", message).with_details(details)
    }

    /// RBAC does not allow the user's action.
    pub(crate) fn denied_by_rbac(user: &str, action: &RequestAttributes) -> Self {
        let RequestAttributes {
            verb,
            group,
            resource,
            namespace,
            name,
        } = action;
        let kind = resource.split('/').next().unwrap_or_default();
        let what = match group.is_empty() {
            true => kind.to_owned(),
            false => format!("{kind}.{group}"),
        };
        let which = match name.is_empty() {
            true => String::new(),
            false => format!(" {name:?}"),
        };
        let place = match namespace.is_empty() {
            true => "at the cluster scope".to_owned(),
            false => format!("in the namespace {namespace:?}"),
        };
        let message = format!(
            "{what}{which} is forbidden: User {user:?} cannot {verb} resource {resource:?} in API group {group:?} {place}"
        );
        let mut details = json!({ "kind": kind });
        for (field, value) in [("name", name), ("group", group)] {
            if !value.is_empty() {
                details[field] = json!(value);
            }
        }
        Self::new(403, "Forbidden", message).with_details(details)
    }

    /// A ValidatingAdmissionPolicy denied the request.
    pub(crate) fn denied_by_policy(kind: &Kind, name: &str, why: &str) -> Self {
        Self {
            code: 422,
            reason: "Invalid",
            ..Self::forbidden(kind, name, why, &[])
        }
    }

    pub(crate) fn invalid(kind: &Kind, name: &str, causes: &[FieldError]) -> Self {
        let of = kind.full_name();
        let mut messages: Vec<String> = Vec::new();
        for cause in causes {
            let text = match &*cause.field {
                "" => cause.message.clone(),
                field => format!("{field}: {}", cause.message),
            };
            if !messages.contains(&text) {
                messages.push(text);
            }
        }
        let messages = match messages.as_slice() {
            [one] => one.clone(),
            all => format!("[{}]", all.join(", ")),
        };
        let mut details = Self::object_details(kind, name);
        details["kind"] = json!(kind.kind);
        details["causes"] = causes.iter().map(FieldError::to_json).collect();
        Self::new(
            422,
            "Invalid",
            format!("{of} {name:?} is invalid: {messages}"),
        )
        .with_details(details)
    }

    pub(crate) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(400, "BadRequest", message)
    }

    /// An internal server error, which has no `reason`.
    pub(crate) fn internal_error(message: impl Into<String>) -> Self {
        Self::new(500, "", message)
    }

    /// A server-side apply lacks the `fieldManager` parameter.
    pub(crate) fn missing_field_manager() -> Self {
        let cause = FieldError::required("fieldManager", "is required for apply patch");
        let why = &cause.message;
        let message = format!("PatchOptions.meta.k8s.io \"\" is invalid: fieldManager: {why}");
        let details =
            json!({ "group": "meta.k8s.io", "kind": "PatchOptions", "causes": [cause.to_json()] });
        Self::new(422, "Invalid", message).with_details(details)
    }

    /// An update of a custom resource lacks a resourceVersion.
    pub(crate) fn missing_resource_version(kind: &Kind, name: &str) -> Self {
        let why = "must be specified for an update";
        let cause = FieldError::invalid("metadata.resourceVersion", &json!(0), why);
        let text = format!("{}: {}", cause.field, cause.message);
        let mut details = Self::object_details(kind, name);
        details["causes"] = json!([cause.to_json()]);
        let message = format!("{} {name:?} is invalid: {text}", kind.resource());
        Self::new(422, "Invalid", message).with_details(details)
    }

    /// The UID or resourceVersion precondition of a delete does not match.
    pub(crate) fn precondition_failed(kind: &Kind, name: &str, why: &str) -> Self {
        let message = format!(
            "Operation cannot be fulfilled on {} {name:?}: {why}",
            kind.full_name()
        );
        let mut details = Self::object_details(kind, name);
        details["kind"] = json!(kind.kind);
        Self::new(409, "Conflict", message).with_details(details)
    }

    /// A JSON patch can't be applied to the object.
    pub(crate) fn inapplicable_patch() -> Self {
        let message = "the server rejected our request due to an error in our request";
        Self::new(422, "Invalid", message).with_details(json!({}))
    }

    pub(crate) fn method_not_allowed() -> Self {
        let message = "the server does not allow this method on the requested resource";
        Self::new(405, "MethodNotAllowed", message).with_details(json!({}))
    }

    pub(crate) fn unsupported_media(of: &str) -> Self {
        Self::new(
            415,
            "UnsupportedMediaType",
            format!(
                "the body of the request was in an unknown format - accepted media types include: {of}"
            ),
        )
    }

    pub(crate) fn unauthorized() -> Self {
        Self::new(401, "Unauthorized", "Unauthorized")
    }

    /// The requested resourceVersion has been compacted.
    pub(crate) fn expired(message: impl Into<String>) -> Self {
        Self::new(410, "Expired", message)
    }

    pub(crate) fn unavailable() -> Self {
        Self::new(
            503,
            "ServiceUnavailable",
            "the server is currently unable to handle the request",
        )
    }

    /// Returns the error as a Status object.
    pub(crate) fn to_status(&self) -> Value {
        let mut status = json!({
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
            "message": self.message, "code": self.code,
        });
        if !self.reason.is_empty() {
            status["reason"] = json!(self.reason);
        }
        if !self.details.is_null() {
            status["details"] = self.details.clone();
        }
        status
    }
}

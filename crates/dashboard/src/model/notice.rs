//! Why a page, or a part of it, can't be shown or may be outdated.

use std::fmt;

use jiff::Timestamp;
use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_views::naming;

/// Why a page, or a part of it, can't be shown.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Problem {
    /// The viewer lacks these verbs on the resource. The message is the API server's.
    Forbidden {
        resource: String,
        verbs: &'static str,
        message: String,
    },
    /// The first list of this resource is not complete yet.
    Loading(String),
    /// The API server does not answer.
    Outage(String),
    /// There is no such page or object.
    Absent(String),
    /// A form has more than this many bytes.
    TooLarge(usize),
    /// A form does not carry the viewer's form token.
    ForeignForm,
    Failed(String),
}

impl Problem {
    /// Converts the error of a list or a watch.
    pub(crate) fn of(resource: String, error: &ApiError) -> Self {
        let message = root_cause_message(error);
        match error {
            ApiError::Rejected(_) => Self::Forbidden {
                resource,
                verbs: "list and watch",
                message,
            },
            ApiError::NotFound(_) => Self::Absent(format!(
                "The API server has no resource {resource}. To install it, apply the output of windlass crds."
            )),
            ApiError::Unauthorized(_) => {
                Self::Outage("The API server does not accept your credentials.".to_owned())
            }
            _ => Self::Outage(format!("Reading {resource} failed: {message}")),
        }
    }

    pub(crate) fn failed(error: impl fmt::Display) -> Self {
        Self::Failed(error.to_string())
    }

    pub(crate) fn page_not_found() -> Self {
        Self::Absent("There is no such page.".to_owned())
    }

    pub(crate) fn placement_not_found(key: &ObjectKey) -> Self {
        Self::Absent(format!("There is no {}.", naming::placement_text(key)))
    }

    pub(crate) fn internal_error() -> Self {
        Self::Failed("The dashboard has a bug. Its log has the details.".to_owned())
    }

    pub(crate) const fn title(&self) -> &'static str {
        match self {
            Self::Forbidden { .. } => "Missing permission",
            Self::Loading(_) => "Loading",
            Self::Outage(_) => "No answer from the API server",
            Self::Absent(_) => "Not found",
            Self::TooLarge(_) => "Too large",
            Self::ForeignForm => "Form refused",
            Self::Failed(_) => "Not possible",
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Forbidden {
                resource,
                verbs,
                message,
            } => {
                write!(
                    f,
                    "Ask an administrator for permission to {verbs} {resource}. The API server says: {message}"
                )
            }
            Self::Loading(resource) => write!(f, "The dashboard is still reading {resource}."),
            Self::TooLarge(limit) => write!(f, "This form can have at most {} KiB.", limit / 1024),
            Self::ForeignForm => f.write_str(
                "The form is outdated, or comes from another site. Reload its page and try again.",
            ),
            Self::Outage(text) | Self::Absent(text) | Self::Failed(text) => f.write_str(text),
        }
    }
}

/// An error's message, without the prefix that each nested client adds.
pub(crate) fn root_cause_message(error: &ApiError) -> String {
    error.message().replace("ServiceError: ", "")
}

/// A warning above a page.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Notice {
    /// The named part of the page is not shown.
    Missing(&'static str, Problem),
    /// A watch is failing for this reason, so the page may be outdated.
    Stale(String),
    /// This object can't be decoded, so it is omitted or outdated.
    Unreadable(String),
    /// No hub has renewed the lease since this time.
    NoHub(Timestamp),
}

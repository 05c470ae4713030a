//! The attributes of a request that RBAC rules are matched against.

use serde_json::Value;

use crate::call::{Path, Query};
use crate::kinds::text;

#[derive(Clone, Debug, Default)]
pub(crate) struct RequestAttributes {
    pub(crate) verb: String,
    pub(crate) group: String,
    /// The resource name, with any subresource, as in `pods/log`.
    pub(crate) resource: String,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl RequestAttributes {
    /// Builds the attributes of a request. `verb` is a letter from [`crate::call::verb_letter`].
    pub(crate) fn of(verb: char, path: &Path) -> Self {
        let verb = match verb {
            'g' => "get",
            'l' => "list",
            'w' => "watch",
            'c' => "create",
            'u' => "update",
            'p' => "patch",
            'd' => "delete",
            _ => "deletecollection",
        };
        let resource = match &*path.subresource {
            "" => path.resource.clone(),
            part => format!("{}/{part}", path.resource),
        };
        // RBAC treats a Namespace object as being in that namespace.
        let namespace = match path.group.is_empty() && path.resource == "namespaces" {
            true => path.name.clone(),
            false => path.namespace.clone(),
        };
        Self {
            verb: verb.to_owned(),
            group: path.group.clone(),
            resource,
            namespace,
            name: path.name.clone(),
        }
    }

    /// A list or watch that selects one name is authorized for that name.
    pub(crate) fn with_selected_name(mut self, query: &Query) -> Self {
        let mut terms = query.text("fieldSelector").split(',');
        let name = terms.find_map(|term| term.strip_prefix("metadata.name="));
        if let Some(name) = name.filter(|_| matches!(&*self.verb, "list" | "watch")) {
            name.trim_start_matches('=').clone_into(&mut self.name);
        }
        self
    }

    /// Reads the `resourceAttributes` of a SubjectAccessReview.
    pub(crate) fn from_access_review(attributes: &Value) -> Self {
        let word = |field: &str| text(attributes, field).to_owned();
        Self {
            verb: word("/verb"),
            group: word("/group"),
            resource: match text(attributes, "/subresource") {
                "" => word("/resource"),
                part => format!("{}/{part}", word("/resource")),
            },
            namespace: word("/namespace"),
            name: word("/name"),
        }
    }
}

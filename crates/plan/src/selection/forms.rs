//! Turns an object on the hub into the form that a snapshot stores.

use serde_json::Value;
use windlass_migrate::snapshot::{Former, SelectionSteps};
use windlass_objects::manifest::Manifest;

use super::left_out::{LeftOut, Reason};
use super::rules::asks_for_token;
use super::written::Written;
use super::{admitted, authored, local};

/// A selected object in its stored forms.
pub struct Forms {
    /// The object as it is placed.
    pub manifest: Manifest,
    /// The object's forms in snapshots with other rules, if they differ.
    pub former: Option<Former>,
    /// The fields that people have written into the object or its contents, and that are not placed.
    pub left_out: Vec<LeftOut>,
}

/// The forms of a `live` object. `sanitised` is the same object after [`super::sanitise::selected`].
#[must_use]
pub fn forms(written: &Written, live: &Value, sanitised: &Value) -> Forms {
    let mut portable = sanitised.clone();
    written.keep(&mut portable);
    if local::has_any(&portable, written) {
        local::forget(&mut portable, written);
    }
    let mut restored = portable.clone();
    let fields = authored::restore(written, live, &mut restored);
    let mut placed = restored.clone();
    if admitted::may_have_admission_values(live) {
        admitted::strip_admission_values(written, live, &mut placed);
    }
    let former = Former::of(&SelectionSteps {
        sanitised,
        portable: &portable,
        authored: &restored,
        placed: &placed,
        is_sanitised_incomplete: restored != portable
            && lacks_authored_fields(written, live, sanitised),
        asks_for_token: asks_for_token(&portable),
    });
    let manifest = Manifest::of_snapshot(placed);
    let field = |(field, reason): (String, Reason)| LeftOut {
        reason,
        id: manifest.id.clone(),
        field: Some(field),
    };
    let mut left_out: Vec<LeftOut> = fields.into_iter().map(field).collect();
    left_out.extend(authored::left_out_of_envelope(&manifest));
    Forms {
        manifest,
        former,
        left_out,
    }
}

fn lacks_authored_fields(written: &Written, live: &Value, form: &Value) -> bool {
    let mut complete = form.clone();
    authored::restore(written, live, &mut complete);
    complete != *form
}

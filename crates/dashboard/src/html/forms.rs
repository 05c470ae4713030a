//! The forms for signing in and for confirming an action.

use http::StatusCode;
use maud::html;

use super::PageContent;
use crate::model::run::Confirmation;
use crate::route::PageRoute;

pub(crate) fn sign_in_form(next: &PageRoute, error: Option<&str>, form_token: &str) -> PageContent {
    let body = html! {
        form.card.narrow method="post" action="/sign-in" {
            h1 { "Sign in" }
            @if let Some(error) = error { p.notice.warning role="alert" { (error) } }
            p { "Paste a bearer token for the hub's API server. The dashboard shows and does only what that token permits." }
            p { "For a ServiceAccount, run " code { "kubectl create token NAME -n NAMESPACE" } "." }
            input type="hidden" name="form-token" value=(form_token);
            input type="hidden" name="next" value=(next);
            label { "Token" input type="password" name="token" required autocomplete="off"; }
            p { button.primary { "Sign in" } }
        }
    };
    PageContent {
        status: StatusCode::UNAUTHORIZED,
        ..PageContent::new("Sign in", body)
    }
}

pub(crate) fn confirmation_form(
    route: &PageRoute,
    question: &Confirmation,
    form_token: &str,
) -> PageContent {
    let body = html! {
        form.card.narrow method="post" action=(route) {
            h1 { (question.title) }
            @for effect in &question.effects { p { (effect) } }
            @if question.asks_for_reason { label { "Reason" input name="reason" maxlength="200" autocomplete="off"; } }
            input type="hidden" name="form-token" value=(form_token);
            input type="hidden" name="question" value=(question.digest());
            p.actions { button.primary #confirm { (question.button) } a.button href=[route.subject()] { "Cancel" } }
        }
    };
    PageContent::new(&question.title, body)
}

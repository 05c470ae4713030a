//! Who may use a dashboard that acts with its owner's kubeconfig: whoever has the token from its address.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::HeaderMap;
use windlass_cluster::clock::{self, Instant};
use windlass_status::digest::Digest;

use crate::guard::{self, is_same_token};
use crate::route::UrlEncodedFields;

/// The parameter of an address that has the token.
const PARAMETER: &str = "token";
/// How long a browser may take to start.
const BROWSER_START: Duration = Duration::from_secs(120);

/// The secrets of one run of the dashboard.
pub(crate) struct EntryTokens {
    /// In the printed address, and in the cookie.
    pub token: String,
    /// In the address that the browser is started with. Other users can read a command line, so this works only once.
    for_browser: String,
    is_browser_admitted: AtomicBool,
    started: Instant,
}

/// What happens with a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryVerdict {
    Serve,
    /// Set the cookie, and redirect to the address without the token.
    Redirect,
    Refuse,
}

impl EntryTokens {
    /// None if the system has no source of randomness.
    pub(crate) fn new() -> Option<Self> {
        let random = || clock::secret().map(|bytes| Digest::of_bytes(&bytes).short(32));
        Some(Self {
            token: random()?,
            for_browser: random()?,
            is_browser_admitted: AtomicBool::new(false),
            started: clock::monotonic(),
        })
    }

    /// Decides about a request. That uses up the browser's token, if the request has it.
    pub(crate) fn admit(&self, headers: &HeaderMap, query: &str, now: Instant) -> EntryVerdict {
        let fields = UrlEncodedFields::parse(query.as_bytes());
        let given = fields.get(PARAMETER);
        let is_browser = is_same_token(&self.for_browser, given)
            && now < self.started + BROWSER_START
            && !self.is_browser_admitted.swap(true, Ordering::SeqCst);
        let cookie = guard::cookie(headers, &cookie_name(headers)).unwrap_or_default();
        let has_token = [given, cookie]
            .iter()
            .any(|it| is_same_token(&self.token, it));
        match (is_browser || has_token, given.is_empty()) {
            (false, _) => EntryVerdict::Refuse,
            (true, true) => EntryVerdict::Serve,
            (true, false) => EntryVerdict::Redirect,
        }
    }
}

/// Browsers share cookies among the ports of a host, so each port has its own name. It is the port that the browser
/// sees, because two tunnels may end at the same port of different machines.
pub(crate) fn cookie_name(headers: &HeaderMap) -> String {
    let port = guard::authority(headers).and_then(|it| it.port_u16());
    format!("windlass-dashboard-{}", port.unwrap_or(80))
}

/// Makes the addresses that let their holder in.
pub struct DashboardLinks {
    pub(crate) address: SocketAddr,
    pub(crate) tokens: Arc<EntryTokens>,
}

impl DashboardLinks {
    /// The address of a page, to be printed.
    #[must_use]
    pub fn to(&self, page: &str) -> String {
        self.with_token(page, &self.tokens.token)
    }

    /// The address of a page, for the command line of a browser. It works only once.
    #[must_use]
    pub fn for_browser(&self, page: &str) -> String {
        self.with_token(page, &self.tokens.for_browser)
    }

    fn with_token(&self, page: &str, token: &str) -> String {
        let separator = if page.contains('?') { '&' } else { '?' };
        format!(
            "http://{}{page}{separator}{PARAMETER}={token}",
            self.address
        )
    }
}

#[cfg(test)]
mod tests {
    use super::EntryVerdict::{Redirect, Refuse, Serve};
    use super::*;

    fn tokens() -> EntryTokens {
        EntryTokens {
            token: "right".to_owned(),
            for_browser: "once".to_owned(),
            ..EntryTokens::new().unwrap()
        }
    }

    fn headers(cookie: &str) -> HeaderMap {
        let pairs = [("host", "127.0.0.1:8082"), ("cookie", cookie)];
        HeaderMap::from_iter(
            pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())),
        )
    }

    #[test]
    fn a_request_needs_the_token_in_its_address_or_in_the_cookie_of_its_port() {
        #[rustfmt::skip]
        let rows = [
            ("", "", Refuse),
            ("token=", "windlass-dashboard-8082=", Refuse),
            ("token=righ", "", Refuse),
            ("token=right", "", Redirect),
            ("namespace=shop&token=right", "", Redirect),
            ("", "windlass-dashboard-8082=right", Serve),
            ("", "windlass-dashboard-8082=once", Refuse),
            ("", "windlass-dashboard-9000=right", Refuse),
            ("", "windlass-dashboard-9000=other; windlass-dashboard-8082=right", Serve),
            ("", "windlass-dashboard-8082=stale", Refuse),
            ("token=right", "windlass-dashboard-8082=stale", Redirect),
            ("token=stale", "windlass-dashboard-8082=right", Redirect),
        ];
        for (query, cookie, expected) in rows {
            let tokens = tokens();
            let verdict = tokens.admit(&headers(cookie), query, tokens.started);
            assert_eq!(verdict, expected, "{query} {cookie}");
        }
    }

    #[test]
    fn the_browsers_token_works_once_and_only_at_the_start() {
        for (seconds, expected) in [([1, 2], [Redirect, Refuse]), ([120, 121], [Refuse, Refuse])] {
            let tokens = tokens();
            let at = |second| tokens.started + Duration::from_secs(second);
            let verdicts = seconds.map(|it| tokens.admit(&headers(""), "token=once", at(it)));
            assert_eq!(verdicts, expected, "{seconds:?}");
        }
    }
}

//! Stand-ins for other programs. The suites and the simulation share them, so they work in real and in virtual time.

pub mod agent;
pub mod paths;
pub mod prometheus;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use kube::client::DynBody;

/// The body of a response on a simulated connection.
#[must_use]
pub fn body(text: String) -> Box<DynBody> {
    Box::new(Full::new(Bytes::from(text)).map_err(Into::into))
}

//! A response body in transit. A watch stays open until the network is cut.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body::Frame;
use kube::client::DynBody;
use windlass_cluster::clock;

use super::{Error, Net};

struct Cable {
    net: Arc<Net>,
    name: &'static str,
    uri: http::Uri,
    body: Box<DynBody>,
    lag: Option<BoxFuture<'static, ()>>,
}

impl Net {
    pub(super) fn cable(
        self: &Arc<Self>,
        name: &'static str,
        uri: http::Uri,
        body: Box<DynBody>,
    ) -> Box<DynBody> {
        Box::new(Cable {
            net: Arc::clone(self),
            name,
            uri,
            body,
            lag: None,
        })
    }
}

impl http_body::Body for Cable {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        if self.net.is_apart(self.name) {
            return Poll::Ready(Some(Err("the network is cut".into())));
        }
        if let Some(until) = self.net.lag_of(self.name, &self.uri) {
            let sleep = || clock::sleep_until(until).boxed();
            ready!(self.lag.get_or_insert_with(sleep).poll_unpin(context));
        }
        self.lag = None;
        Pin::new(&mut self.body).poll_frame(context)
    }
}

//! Counts the reconciles of the hubs in this thread. Their metrics would also count those of other tests.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use futures::FutureExt;
use tracing::Dispatch;
use tracing::field::Field;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing_subscriber::Registry;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};

/// The reconciles by actor, while a future runs.
pub(crate) async fn during(future: impl Future) -> BTreeMap<&'static str, usize> {
    // While there is only one subscriber, the first thread that reaches a span decides for all threads whether it is
    // enabled. With a second one, each thread decides for itself.
    let _second = Dispatch::new(Registry::default().with(LevelFilter::OFF));
    let counts = Arc::<Mutex<Counts>>::default();
    let subscriber = Registry::default().with(Counter(Arc::clone(&counts)));
    let _default = tracing::subscriber::set_default(subscriber);
    future.await;
    std::mem::take(&mut counts.lock().unwrap().by_actor)
}

#[derive(Default)]
struct Counts {
    /// A reconcile has begun. The first field that its span records names the actor.
    is_unnamed: bool,
    by_actor: BTreeMap<&'static str, usize>,
}

struct Counter(Arc<Mutex<Counts>>);

impl Layer<Registry> for Counter {
    fn on_new_span(&self, span: &Attributes<'_>, _: &Id, _: Context<'_, Registry>) {
        self.0.lock().unwrap().is_unnamed = span.metadata().name() == "work";
    }

    fn on_record(&self, _: &Id, values: &Record<'_>, _: Context<'_, Registry>) {
        let mut counts = self.0.lock().unwrap();
        values.record(&mut |field: &Field, _: &dyn Debug| {
            if std::mem::take(&mut counts.is_unnamed) {
                *counts.by_actor.entry(field.name()).or_default() += 1;
            }
        });
    }
}

#[test]
fn reconcile_is_counted_even_if_another_thread_reaches_its_span_first() {
    let reconcile = || {
        tracing::error_span!("work", binding = tracing::field::Empty).record("binding", "web");
    };
    let counts = during(async {
        std::thread::spawn(reconcile).join().unwrap();
        reconcile();
    });
    assert_eq!(counts.now_or_never(), Some([("binding", 1)].into()));
}

//! `windlass hub`: runs the hub until it gets a signal.

use futures::FutureExt;
use futures::future::BoxFuture;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::signals::shutdown_signal;
use windlass_frontend::Failure;

pub(crate) use crate::serve::hub::HubArgs;
use crate::serve::hub::options;
use crate::serve::{log, otlp};

pub(crate) async fn run(args: HubArgs) -> Result<(), Failure> {
    log::start(args.log.log_format, &args.log.log_level)?;
    serve(args, shutdown_signal()?.boxed()).await
}

/// Runs the hub until `shutdown` is done.
pub(crate) async fn serve(args: HubArgs, shutdown: BoxFuture<'static, ()>) -> Result<(), Failure> {
    for warning in args.without_effect.warnings() {
        tracing::warn!("{warning}");
    }
    let collector = args.otlp_endpoint.as_ref();
    let collector = collector.filter(|_| !otlp::is_turned_off(|name| std::env::var(name).ok()));
    let _exporter = collector.map(otlp::export).transpose()?;
    let (dashboard, providers) = (args.dashboard.clone(), args.providers.read()?);
    let options = options(args, providers)?;
    let files = Files::of_process(options.kubeconfig.as_deref(), options.context.as_deref());
    let dashboard = dashboard.listen(&files, options.filter.clone()).await?;
    let hub = windlass_hub::run(options, shutdown);
    tokio::select! {
        biased;
        ended = hub => Ok(ended?),
        never = dashboard => match never {},
    }
}

//! `windlass hub`: runs the hub until it gets a signal.

use futures::FutureExt;
use futures::future::BoxFuture;
use windlass_client::Failure;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::signals::shutdown_signal;
use windlass_hub::run::{ExtraHubOptions, run_with_settings};

pub use crate::serve::hub::HubArgs;
use crate::serve::hub::options;
use crate::serve::{log, otlp};

pub async fn run(args: HubArgs) -> Result<(), Failure> {
    log::start(args.log.log_format, &args.log.log_level)?;
    serve(args, shutdown_signal()?.boxed()).await
}

/// Runs the hub until `shutdown` is done.
pub async fn serve(args: HubArgs, shutdown: BoxFuture<'static, ()>) -> Result<(), Failure> {
    for warning in args.without_effect.warnings() {
        tracing::warn!("{warning}");
    }
    let collector = args.otlp_endpoint.as_ref();
    let collector = collector.filter(|_| !otlp::is_turned_off(|name| std::env::var(name).ok()));
    let _exporter = collector.map(otlp::export).transpose()?;
    let (context, dashboard) = (args.context.clone(), args.dashboard.clone());
    let settings = ExtraHubOptions {
        context: context.clone(),
        data_retention: args.data_retention,
        etcd_quota: args.etcd_quota,
        providers: args.providers.read()?,
    };
    let options = options(args)?;
    let files = Files::of_process(options.kubeconfig.as_deref(), context.as_deref());
    let dashboard = dashboard.listen(&files, options.filter.clone()).await?;
    let hub = run_with_settings(options, settings, shutdown);
    tokio::select! {
        biased;
        ended = hub => Ok(ended?),
        never = dashboard => match never {},
    }
}

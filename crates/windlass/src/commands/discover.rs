//! `windlass discover`: joins the clusters that Cluster API, Argo CD, ClusterProfiles or a kubeconfig list.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::builder::NonEmptyStringValueParser;
use windlass_api::{names, text};
use windlass_cluster::kubeconfig::Files;
use windlass_frontend::Failure;
use windlass_lifecycle::discover::once::{self, SourceRow};
use windlass_lifecycle::discover::{
    CopiedValue, DiscoverMode, ProcessCredentials, Settings, SourceKind, SourceState, watch,
};
use windlass_views::table;

use crate::exit::ExitError;
use crate::flags::connection;
use crate::flags::join::marks;
use crate::flags::join::unattended::UnattendedJoinFlags;
use crate::flags::providers::ProvidersFile;
use crate::serve::election::LeaderElectionFlags;
use crate::serve::listen::{self, ListenAddress};
use crate::serve::log::{self, LogFlags};
use crate::terminal::output::Output;

/// Leaves room for the prefix of the Lease's name.
const LONGEST_ID: usize = 40;

#[derive(clap::Args)]
pub(crate) struct DiscoverArgs {
    /// With --once, import only the objects or contexts with these names; * stands for any text.
    #[arg(value_name = "SOURCE", requires = "once")]
    patterns: Vec<String>,
    /// Where the clusters are listed.
    #[arg(long)]
    from: SourceFlag,
    /// Namespaces of the sources. Repeat the flag, or separate them with commas. Default for Argo CD:
    /// argocd.
    #[arg(long = "namespace", short, value_name = "NAMESPACE", value_delimiter = ',', value_parser = parse_namespace)]
    namespaces: Vec<String>,
    /// Label selector for the sources, such as fleet=true. Default: all in the namespaces.
    #[arg(long, short = 'l', value_parser = NonEmptyStringValueParser::new())]
    selector: Option<String>,
    /// Keep this label of a MemberCluster equal to that of its source. Repeat the flag, or separate keys with commas.
    #[arg(long = "copy-label", value_name = "KEY", value_delimiter = ',', value_parser = marks::parse_label_key)]
    copied: Vec<String>,
    /// Keep a value of a MemberCluster equal to an annotation of its source: KEY=ANNOTATION, or KEY if both have the
    /// same name. Repeat the flag, or separate entries with commas.
    #[arg(
        long = "copy-value", value_name = "KEY[=ANNOTATION]", value_delimiter = ',', value_parser = parse_copied_value
    )]
    copied_values: Vec<CopiedValue>,
    /// Kubeconfig of the cluster that has the sources, or the one to import. Default: the hub's.
    #[arg(long, value_name = "FILE")]
    source_kubeconfig: Option<PathBuf>,
    /// Context of the cluster that has the sources.
    #[arg(long, value_name = "CONTEXT", value_parser = NonEmptyStringValueParser::new())]
    source_context: Option<String>,
    /// Name of this inventory. If several processes watch the same kind for one hub, give each its own. Default: the
    /// value of --from.
    #[arg(long, value_parser = parse_id)]
    id: Option<String>,
    /// Import the clusters that are listed now, print the results and exit. This runs the credential plugins and reads
    /// the files that the sources name.
    #[arg(long)]
    once: bool,
    /// With --once, check each cluster and change nothing.
    #[arg(long, requires = "once")]
    dry_run: bool,
    /// With --once, the output format.
    #[arg(long, short, requires = "once")]
    output: Option<Output>,
    #[command(flatten)]
    providers: ProvidersFile,
    /// Address of /metrics, /healthz and /readyz, such as 127.0.0.1:8080 or :8080; 0 turns it off. Default: :8080 in
    /// a Pod, 127.0.0.1:8080 outside of one.
    #[arg(long, env = "WINDLASS_METRICS_BIND_ADDRESS", value_parser = ListenAddress::parse)]
    metrics_bind_address: Option<ListenAddress>,
    #[command(flatten)]
    election: LeaderElectionFlags,
    #[command(flatten)]
    log: LogFlags,
    #[command(flatten)]
    join: UnattendedJoinFlags,
}

/// Where clusters are listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum SourceFlag {
    /// The Clusters of Cluster API.
    ClusterApi,
    /// The cluster Secrets of Argo CD.
    ArgoCd,
    /// The ClusterProfiles of SIG Multicluster.
    ClusterProfile,
    /// The contexts of a kubeconfig. Needs --once.
    Kubeconfig,
}

fn parse_copied_value(text: &str) -> Result<CopiedValue, String> {
    let (key, annotation) = text.split_once('=').unwrap_or((text, text));
    Ok(CopiedValue {
        key: marks::parse_value_key(key.trim())?,
        annotation: marks::parse_label_key(annotation)?,
    })
}

fn is_dns_label(text: &str, longest: usize) -> bool {
    text.len() <= longest && !text.contains('.') && names::is_object_name(text)
}

fn parse_namespace(text: &str) -> Result<String, String> {
    match is_dns_label(text.trim(), 63) {
        true => Ok(text.trim().to_owned()),
        false => Err("use the name of a namespace, such as argocd".into()),
    }
}

fn parse_id(text: &str) -> Result<String, String> {
    match is_dns_label(text, LONGEST_ID) {
        true => Ok(text.to_owned()),
        false => Err(format!(
            "use 1 to {LONGEST_ID} characters (a-z, 0-9 and -) that begin and end with a letter or digit"
        )),
    }
}

impl DiscoverArgs {
    pub(crate) fn check(&self) -> Result<(), Failure> {
        let has_object_flags = !self.namespaces.is_empty()
            || !self.copied.is_empty()
            || !self.copied_values.is_empty()
            || self.selector.is_some()
            || self.source_context.is_some();
        let problem = match self.from {
            SourceFlag::ClusterApi if self.namespaces.is_empty() => {
                "--from cluster-api needs the namespaces of the Clusters in --namespace"
            }
            SourceFlag::ClusterProfile if self.namespaces.is_empty() => {
                "--from cluster-profile needs the namespaces of the ClusterProfiles in --namespace"
            }
            SourceFlag::Kubeconfig if !self.once => "--from kubeconfig needs --once",
            SourceFlag::Kubeconfig if has_object_flags => {
                "--namespace, --selector, --copy-label, --copy-value and --source-context don't apply to a kubeconfig; choose \
                 contexts by giving their names as arguments, and set labels with --label"
            }
            _ => {
                let values = Vec::from_iter(self.copied_values.iter().map(|it| it.key.clone()));
                return self.join.check(&self.copied, &values);
            }
        };
        Err(ExitError::usage(problem).into())
    }

    fn settings(&self) -> Settings {
        let mut namespaces: BTreeSet<String> = self.namespaces.iter().cloned().collect();
        if namespaces.is_empty() && self.from == SourceFlag::ArgoCd {
            namespaces.insert("argocd".to_owned());
        }
        let kind = match self.from {
            SourceFlag::ClusterApi => SourceKind::ClusterApi,
            SourceFlag::ArgoCd => SourceKind::ArgoCd,
            SourceFlag::ClusterProfile => SourceKind::ClusterProfile,
            SourceFlag::Kubeconfig => SourceKind::Kubeconfig,
        };
        Settings {
            id: self.id.as_deref().unwrap_or(kind.as_str()).to_owned(),
            kind,
            mode: match (self.once, self.dry_run) {
                (false, _) => DiscoverMode::Watch,
                (true, false) => DiscoverMode::Once,
                (true, true) => DiscoverMode::DryRun,
            },
            namespaces: namespaces.into_iter().collect(),
            selector: self.selector.clone(),
            labels: self.copied.clone(),
            values: self.copied_values.clone(),
            has_agents: self.join.pull,
        }
    }

    /// The kubeconfig that the sources come from, unless it is the hub's.
    fn source_files(&self) -> Option<Files> {
        let (file, context) = (&self.source_kubeconfig, &self.source_context);
        connection::member_kubeconfig_files(
            &self.join.hub.files(),
            file.as_deref(),
            context.as_deref(),
        )
    }
}

pub(crate) async fn run(args: DiscoverArgs) -> Result<(), Failure> {
    let join = args.join.options();
    join.check_files()?;
    args.join.check_hub_server()?;
    let (settings, source) = (args.settings(), args.source_files());
    let keys = ProcessCredentials {
        providers: args.providers.read()?,
        chosen: args.join.method.credential_provider.clone(),
        own: args
            .once
            .then(|| args.join.hub.files().read().ok())
            .flatten(),
    };
    if args.once {
        let rows = Box::pin(once::run(settings, join, source, keys, &args.patterns)).await?;
        return print(&rows, args.output.unwrap_or(Output::Table));
    }
    log::start(args.log.log_format, &args.log.log_level)?;
    let options = watch::Options {
        source,
        keys,
        metrics: listen::address_or_default(args.metrics_bind_address, 8080, Some(8080)),
        election: args.election.timing()?,
    };
    Box::pin(watch::run(settings, join, options)).await
}

fn print(rows: &[SourceRow], output: Output) -> Result<(), Failure> {
    let mut cells = vec![table::cells(["SOURCE", "NAME", "RESULT", "MESSAGE"])];
    for row in rows {
        let name = row.name.as_deref().unwrap_or("-");
        cells.push(
            [&row.source, name, row.result, &row.message]
                .map(table::line)
                .into(),
        );
        for warning in &row.warnings {
            eprintln!("warning: {}: {warning}", table::line(&row.source));
        }
    }
    let text = match rows {
        [] => "No clusters found\n".to_owned(),
        _ => table::table(&cells),
    };
    let members = rows.iter().filter(|row| row.state == SourceState::Joined);
    let names = members.filter_map(|row| row.name.as_ref());
    let names = names.map(|name| format!("membercluster.cluster.kubernetes-fleet.io/{name}"));
    output.print(&text, &rows, names)?;
    let failed: Vec<&SourceRow> = rows.iter().filter(|row| row.state.is_problem()).collect();
    if failed.is_empty() {
        return Ok(());
    }
    let sources = failed.iter().map(|row| table::line(&row.source));
    Err(format!("can't import {}", text::some_of(sources, 10)).into())
}

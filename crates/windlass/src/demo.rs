//! `windlass demo`: a hub and simulated clusters in one process, an app placed on them, and changes that roll through.

mod scene;

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Parser;
use clap::builder::FalseyValueParser;
use futures::{StreamExt, TryStreamExt};
use kube::{Api, Client};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use windlass_api::member::MemberCluster;
use windlass_api::scoped::Placement;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::signals::shutdown_signal;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_status::conditions::is_true;

use self::scene::Scene;
use crate::cli::{self, Failure, api_failure, print_line};
use crate::log::{self, LogFormat};
use crate::{hub, join, status};

/// Users go on with `kubectl apply --server-side`, and own what the demo has applied.
const FIELD_MANAGER: &str = "kubectl";
/// How long any step may take, on a slow machine.
const STEP_TIMEOUT: Duration = Duration::from_secs(300);
/// Clusters that join at once.
const AT_ONCE: usize = 16;

#[derive(clap::Args)]
pub struct Args {
    /// Number of clusters to start.
    #[arg(long, env = "WINDLASS_CLUSTERS", default_value_t = 5, value_parser = clap::value_parser!(u16).range(2..=1000))]
    clusters: u16,
    /// Folder for the kubeconfigs. By default, the demo creates one and deletes it when it ends.
    #[arg(long, env = "WINDLASS_DIR")]
    dir: Option<PathBuf>,
    /// Exit after the last step.
    #[arg(long, env = "WINDLASS_DEMO_ONCE", value_parser = FalseyValueParser::new())]
    once: bool,
}

#[derive(Parser)]
struct Hub {
    #[command(flatten)]
    args: hub::Args,
}

#[derive(Parser)]
struct Join {
    #[command(flatten)]
    args: join::Args,
}

/// The folder of the kubeconfigs. One that nobody asked for goes with this.
struct Folder {
    path: PathBuf,
    is_temporary: bool,
}

impl Drop for Folder {
    fn drop(&mut self) {
        if self.is_temporary {
            drop(std::fs::remove_dir_all(&self.path));
        }
    }
}

fn folder(given: Option<PathBuf>) -> Result<Folder, Failure> {
    let is_temporary = given.is_none();
    let path = given.unwrap_or_else(|| {
        std::env::temp_dir().join(format!("windlass-demo-{}", std::process::id()))
    });
    // Kubeconfigs with tokens come into it. A temporary one of that name may be somebody else's.
    let mut builder = DirBuilder::new();
    let builder = builder.mode(0o700).recursive(!is_temporary);
    let made = builder.create(&path);
    made.map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(Folder { path, is_temporary })
}

/// A heading.
fn head(text: &str) {
    print_line(&format!("\n== {text}"));
}

pub async fn run(args: Args) -> Result<(), Failure> {
    log::start(LogFormat::Text, "error")?;
    let end = shutdown_signal()?;
    let folder = folder(args.dir)?;
    let shown = async {
        head(&format!(
            "Starting a hub and {} simulated clusters in this process",
            args.clusters
        ));
        print_line("API servers and workloads are simulated; the hub is the real one.");
        allow_many_connections();
        let scene = Scene::start(&folder.path, args.clusters).await?;
        let mut hub = run_hub(&scene.kubeconfig("hub"))?;
        tokio::select! {
            biased;
            shown = show(&scene, args.clusters) => shown?,
            ended = &mut hub => return ended?,
        }
        if args.once {
            return Ok(());
        }
        print_line("\nPress Ctrl-C to stop the demo.");
        hub.await?
    };
    tokio::select! {
        biased;
        shown = shown => shown,
        () = end => Ok(()),
    }
}

/// Both ends of every connection are in this process: as many as the system lets it have.
fn allow_many_connections() {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit {
        current: limit.maximum,
        ..limit
    };
    // If the system refuses, a few clusters do without.
    let _ = setrlimit(Resource::Nofile, raised);
}

/// Shows everything.
async fn show(scene: &Scene, clusters: u16) -> Result<(), Failure> {
    let kubeconfig = scene.kubeconfig("hub");
    let client = cli::client(Files::from(&kubeconfig).read()?).await?;
    let writer = Writer::new(client.clone(), FIELD_MANAGER);

    head("Joining the clusters");
    join_all(scene).await?;
    joined(&client, clusters.into()).await?;
    print_line(&format!("{clusters} clusters have joined."));

    head("Placing an app: a Namespace with a ConfigMap, a Deployment and a Service");
    scene::place(&writer, "example/web:1").await?;
    status::follow(&client, "web", STEP_TIMEOUT).await?;

    head("A change rolls through, a fifth of the clusters at a time");
    scene::place(&writer, "example/web:2").await?;
    status::follow(&client, "web", STEP_TIMEOUT).await?;

    let broken = scene.break_image("example/web:3");
    let who = match broken.as_slice() {
        [one] => one.clone(),
        several => format!("{} clusters", several.len()),
    };
    head(&format!(
        "The next change has an image that {who} can't pull: the rollout stops there"
    ));
    scene::place(&writer, "example/web:3").await?;
    stopped(&client, &broken).await?;
    status::show(&client, "web").await?;

    suggest_commands(scene);
    Ok(())
}

/// Commands to try.
fn suggest_commands(scene: &Scene) {
    let itself = std::env::current_exe().unwrap_or_else(|_| "windlass".into());
    let (windlass, hub) = (itself.display(), scene.kubeconfig("hub"));
    head("Look around (another terminal)");
    for (command, note) in [
        (format!("export KUBECONFIG={}", hub.display()), ""),
        ("kubectl get crp,cluster".to_owned(), ""),
        (format!("{windlass} dashboard"), ""),
        (format!("{windlass} status web"), ""),
        (
            "kubectl --namespace web set image deployment/app web=example/web:4".to_owned(),
            "  # every cluster can pull this one",
        ),
        (format!("{windlass} status web --watch"), ""),
        (
            format!(
                "kubectl --kubeconfig {} --namespace web get all",
                scene.kubeconfig("member-1").display()
            ),
            "",
        ),
    ] {
        print_line(&format!("  {command}{note}"));
    }
}

fn run_hub(kubeconfig: &Path) -> Result<tokio::task::JoinHandle<Result<(), Failure>>, Failure> {
    let kubeconfig = kubeconfig.to_string_lossy();
    let flags = [
        "hub",
        "--kubeconfig",
        &kubeconfig,
        "--metrics-bind-address=0",
        "--health-probe-bind-address=0",
        "--leader-elect=false",
    ];
    let options = hub::options(Hub::try_parse_from(flags)?.args)?;
    Ok(clock::spawn("hub", async move {
        Ok(windlass_hub::run(options, std::future::pending()).await?)
    }))
}

async fn join_all(scene: &Scene) -> Result<(), Failure> {
    let hub = scene.kubeconfig("hub");
    let join = |name: &String| {
        let (hub, member) = (hub.clone(), scene.kubeconfig(name));
        let name = name.clone();
        async move {
            let (hub, member) = (hub.to_string_lossy(), member.to_string_lossy());
            let flags = [
                "join",
                &name,
                "--quiet",
                "--hub-kubeconfig",
                &hub,
                "--member-kubeconfig",
                &member,
            ];
            join::run(Join::try_parse_from(flags)?.args).await
        }
    };
    let all = futures::stream::iter(scene.members().map(join).collect::<Vec<_>>());
    all.buffer_unordered(AT_ONCE).try_collect().await
}

/// Waits until a look finds what it looks for.
async fn until<F: Future<Output = Result<bool, ApiError>>>(
    what: &str,
    check: impl Fn() -> F,
) -> Result<(), Failure> {
    let deadline = clock::monotonic() + STEP_TIMEOUT;
    loop {
        match check().await {
            Ok(true) => return Ok(()),
            Err(error) if clock::monotonic() > deadline => return Err(api_failure(what, &error)),
            _ if clock::monotonic() > deadline => {
                return Err(format!("{what} takes too long").into());
            }
            _ => clock::sleep(Duration::from_millis(200)).await,
        }
    }
}

async fn joined(hub: &Client, count: usize) -> Result<(), Failure> {
    let api: &Api<MemberCluster> = &Api::all(hub.clone());
    let is_joined = |cluster: &&MemberCluster| {
        let status = cluster.status.as_ref();
        let conditions = status.and_then(|status| status.conditions.as_deref());
        is_true(conditions.unwrap_or_default(), "Joined")
    };
    until("joining the clusters", || async move {
        let list = api
            .list(&Default::default())
            .await
            .map_err(ApiError::from_kube)?;
        Ok(list.items.iter().filter(is_joined).count() == count)
    })
    .await
}

/// Waits until clusters have the latest version, and it is not available there.
async fn stopped(hub: &Client, clusters: &[String]) -> Result<(), Failure> {
    let api: &Api<Placement> = &windlass_hub::caches::scoped::api_in(hub.clone(), "");
    until("the rollout", || async move {
        let placement = api.get("web").await.map_err(ApiError::from_kube)?;
        let mut clusters = clusters.iter();
        Ok(clusters.all(|cluster| status::is_held_up(&placement, cluster)))
    })
    .await
}

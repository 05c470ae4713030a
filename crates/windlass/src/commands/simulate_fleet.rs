//! `windlass simulate-fleet`: the API servers of a hub and its members for `hack/bench`, without a hub.
//!
//! The members have the labels `group`, with 100 in each, and `flaky`, which is true for every tenth one. The command
//! prints `ready` when they have joined, and after each line of its input:
//!
//! | line | effect |
//! |---|---|
//! | `delay N` | each request to a member waits for N milliseconds |
//! | `hang true`, `hang false` | the flaky members stop answering, or continue |
//!
//! It ends with its input.

use std::path::PathBuf;
use std::time::Duration;

use windlass_frontend::Failure;
use windlass_frontend::stdio::print_line;
use windlass_simulator::Certificate;

use crate::simulated::{SimulatedFleet, create_kubeconfig_folder, join_all, raise_open_file_limit};

#[derive(clap::Args)]
pub(crate) struct SimulateFleetArgs {
    /// Number of clusters to start.
    #[arg(long)]
    clusters: u16,
    /// Folder for the kubeconfigs.
    #[arg(long)]
    dir: PathBuf,
}

const fn is_flaky(position: usize) -> bool {
    position % 10 == 9
}

pub(crate) async fn run(args: SimulateFleetArgs) -> Result<(), Failure> {
    let folder = create_kubeconfig_folder(Some(args.dir))?;
    raise_open_file_limit();
    let fleet = SimulatedFleet::start(
        &folder.path,
        args.clusters,
        Certificate::new()?.with_http2(),
    )
    .await?;
    let labels = |at| {
        [
            format!("group=g{}", at / 100),
            format!("flaky={}", is_flaky(at)),
        ]
    };
    join_all(&fleet, labels).await?;
    loop {
        print_line("ready");
        // The servers run on other threads.
        let Some(line) = std::io::stdin().lines().next().transpose()? else {
            return Ok(());
        };
        for (position, server) in fleet.servers().enumerate() {
            match line.split_once(' ') {
                Some(("delay", millis)) => server.set_delay(Duration::from_millis(millis.parse()?)),
                Some(("hang", yes)) => server.set_frozen(yes.parse()? && is_flaky(position)),
                _ => return Err(format!("{line:?} is neither delay N nor hang BOOL").into()),
            }
        }
    }
}

//! Commits that must lose no data, with the real Argo CD and with Flux's requests; see
//! docs/development/gitops-suite.md. It needs root.

mod argo_cd;
mod argo_cd_cases;
mod cases;
mod flux;
mod flux_cases;
mod guide;
mod row;
mod tool;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;

use parking_lot::Mutex;
use windlass_tests::nodes::NetworkGuard;
use windlass_tests::place::App;
use windlass_tests::{Concurrent, Fleet, Group, Scenarios, fleets, programs, root};

use self::argo_cd::ArgoCd;
use self::guide::Guide;
use self::row::{Case, Form, MEMBERS, Row};
use self::tool::Tool;

const HEADER: &str = "| case | tool | form | claims lost | versions made | sync ended | result |
|---|---|---|--:|--:|---|---|";

/// The lines of the table. They outlive a fleet, because a failure replaces that.
static FIGURES: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Each row holds one of these. With more rows at once, their deadlines would measure Argo CD's queue.
static LANES: [Mutex<()>; 13] = [const { Mutex::new(()) }; 13];

pub(crate) fn tests() -> Vec<Group> {
    let all = Scenarios::new(module_path!(), Bed::up)
        .together(rows("argo", |bed| &bed.argo_cd, argo_cd_cases::CASES))
        .together(rows("flux", |bed| bed.flux.as_ref(), flux_cases::CASES))
        .together(guide_rows());
    vec![all.build()]
}

/// The shared cases and a tool's own, in both forms.
fn rows(
    tool_name: &str,
    tool: fn(&Bed) -> &dyn Tool,
    own: &[Case],
) -> Vec<(&'static str, Concurrent<Bed>)> {
    let mut rows = Vec::new();
    for (number, &(case, steps)) in cases::CASES.iter().chain(own).enumerate() {
        for (form_name, form) in [("plain", Form::Plain), ("printed", Form::Printed)] {
            let app = format!("{tool_name}-{form_name}-{number:02}");
            let cells = format!("{} | {tool_name} | {form_name}", case.replace('_', " "));
            let lane = &LANES[rows.len() % LANES.len()];
            let body: Concurrent<Bed> = Box::new(move |bed: &Bed| {
                let _turn = lane.lock();
                let row = Row::new(App::new(&bed.fleet, &app), tool(bed), form);
                run(row, steps, &cells);
            });
            rows.push((&*format!("{tool_name}_{form_name}_{case}").leak(), body));
        }
    }
    rows
}

/// The examples of the guide.
fn guide_rows() -> Vec<(&'static str, Concurrent<Bed>)> {
    let row = |(number, &(case, steps)): (usize, &guide::Example)| {
        let body: Concurrent<Bed> = Box::new(move |bed: &Bed| {
            let app = format!("guide-{number}");
            let mut guide = Guide {
                row: Row::new(App::new(&bed.fleet, &app), bed.flux.as_ref(), Form::Printed),
                flux: &bed.flux_programs,
            };
            steps(&mut guide);
            assert_eq!(guide.row.claims_lost(), 0, "{app} has lost claims");
        });
        (&*format!("guide_{case}").leak(), body)
    };
    guide::EXAMPLES.iter().enumerate().map(row).collect()
}

/// Records a row's figures even if it fails.
fn run(mut row: Row, steps: fn(&mut Row), first_cells: &str) {
    let outcome = catch_unwind(AssertUnwindSafe(|| {
        steps(&mut row);
        assert_eq!(row.claims_lost(), 0, "{} has lost claims", row.app.name);
    }));
    let result = if outcome.is_ok() { "passed" } else { "FAILED" };
    let line = format!("| {first_cells} | {} | {result} |", row.figures());
    FIGURES.lock().push(line);
    if let Err(panic) = outcome {
        resume_unwind(panic);
    }
}

/// The fields end in this order.
struct Bed {
    argo_cd: ArgoCd,
    flux: Box<dyn Tool>,
    flux_programs: String,
    fleet: Fleet,
    _network: NetworkGuard,
}

impl Bed {
    fn up() -> Self {
        // Nothing can be downloaded in the new network.
        let argo_cd = download("lib/argo-cd", &[]);
        let [flux_programs, kustomize] =
            ["flux", "kustomize"].map(|it| download("lib/conda-package", &[it]));
        programs::run(root().join("hack/fleet"), &["build"], "").unwrap();
        download("fleet", &["tools"]);
        let network = NetworkGuard::only_loopback();
        let mut fleet = fleets::install_crds(Fleet::with_hub_controllers("gitops", MEMBERS.len()));
        fleet.start_hub();
        fleets::join(&fleet, &MEMBERS);
        fleet.kubectl("hub", "label membercluster member-1 stage=canary");
        Self {
            flux: flux::start(&fleet),
            flux_programs,
            argo_cd: ArgoCd::start(&fleet, &argo_cd, &kustomize),
            fleet,
            _network: network,
        }
    }
}

/// Runs a script in `hack`, and returns the path that it prints.
fn download(script: &str, args: &[&str]) -> String {
    let printed = programs::run(root().join("hack").join(script), args, "").unwrap();
    printed.trim().to_owned()
}

impl Drop for Bed {
    fn drop(&mut self) {
        let mut lines = FIGURES.lock();
        lines.sort();
        let table = format!("{HEADER}\n{}\n", lines.join("\n"));
        println!("\n{table}");
        let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("gitops.md");
        if let Err(error) = std::fs::write(&file, table) {
            eprintln!("can't write {}: {error}", file.display());
        }
    }
}

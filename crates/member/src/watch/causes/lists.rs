//! The requests of one round.

use std::collections::BTreeSet;

use kube::Client;
use kube::api::ListParams;
use kube::core::Request;
use windlass_cluster::{ApiError, clock};
use windlass_objects::cause::stuck::find_stuck_pod;
use windlass_objects::cause::{Diagnosis, Evidence, Source, Workload, diagnose, needs_events};

use super::schedule::{FEW, WorkloadCheck};

/// Objects per page of a list.
const PAGE: u32 = 500;

/// A namespace and a label selector. Each is empty if it does not restrict the list.
type DiagnosisListScope<'a> = (&'a str, &'a str);

/// The diagnoses of the workloads, in order. Adds the stuck Pods to the checks.
pub(super) async fn diagnose_workloads(
    client: &Client,
    checks: &mut [WorkloadCheck],
) -> Result<Vec<Option<Diagnosis>>, ApiError> {
    let all: Vec<&Workload> = checks.iter().map(|check| &check.workload).collect();
    let mut evidence = Evidence::about(&all);
    for source in [
        Source::ReplicaSets,
        Source::ControllerRevisions,
        Source::Pods,
        Source::Claims,
    ] {
        gather_evidence(client, source, &all, &mut evidence).await?;
    }
    let now = clock::now();
    let judge = |check: &WorkloadCheck, evidence: &Evidence| {
        diagnose(&check.workload, evidence, check.previous.as_ref(), now)
    };
    let mut results: Vec<_> = checks.iter().map(|it| judge(it, &evidence)).collect();
    let open = checks.iter().zip(&mut results);
    let open: Vec<_> = open.filter(|(_, it)| needs_events(it.as_ref())).collect();
    let workloads: Vec<&Workload> = open.iter().map(|(check, _)| &check.workload).collect();
    gather_evidence(client, Source::Events, &workloads, &mut evidence).await?;
    for (check, result) in open {
        *result = judge(check, &evidence);
    }
    for check in checks {
        check.stuck = find_stuck_pod(&check.workload, &evidence, now);
    }
    Ok(results)
}

/// Lists a kind for those of the workloads that need it.
async fn gather_evidence(
    client: &Client,
    source: Source,
    workloads: &[&Workload],
    evidence: &mut Evidence,
) -> Result<(), ApiError> {
    let mut workloads = workloads.to_vec();
    workloads.retain(|workload| evidence.needs(source, workload));
    for (namespace, labels) in narrowest_list_scopes(source, &workloads) {
        match list_into_evidence(client, source, namespace, labels, evidence).await {
            Err(kube::Error::Api(status)) if status.code == 403 => {
                evidence.deny(source);
                break;
            }
            result => result.map_err(ApiError::from_kube)?,
        }
    }
    Ok(())
}

/// The narrowest lists that cover the workloads and are few: by labels, by namespace, or one for the cluster.
fn narrowest_list_scopes<'a>(
    source: Source,
    workloads: &[&'a Workload],
) -> BTreeSet<DiagnosisListScope<'a>> {
    let has_labels = !matches!(source, Source::Claims | Source::Events);
    for by_labels in [has_labels, false] {
        let mut scopes = BTreeSet::new();
        for workload in workloads {
            let labels = if by_labels { workload.labels() } else { "" };
            scopes.insert((workload.namespace(), labels));
        }
        if scopes.len() <= FEW {
            return scopes;
        }
    }
    BTreeSet::from([("", "")])
}

async fn list_into_evidence(
    client: &Client,
    source: Source,
    namespace: &str,
    labels: &str,
    evidence: &mut Evidence,
) -> kube::Result<()> {
    let group = match source {
        Source::ReplicaSets | Source::ControllerRevisions => "/apis/apps/v1",
        _ => "/api/v1",
    };
    let collection = Request::new(match namespace {
        "" => format!("{group}/{}", source.resource()),
        _ => format!("{group}/namespaces/{namespace}/{}", source.resource()),
    });
    let mut params = ListParams::default().limit(PAGE);
    params.label_selector = (!labels.is_empty()).then(|| labels.to_owned());
    params.field_selector = (source == Source::Events).then(|| "type=Warning".to_owned());
    loop {
        let request = collection.list(&params);
        let request = request.map_err(kube::Error::BuildRequest)?;
        let page = client.request_text(request).await?;
        let next = evidence.add(source, &page);
        params.continue_token = next.map_err(kube::Error::SerdeError)?;
        if params.continue_token.is_none() {
            return Ok(());
        }
    }
}

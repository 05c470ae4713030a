//! Diagnoses one container: image pulls, start errors, crashes and failing probes.

use windlass_api::cause::Cause;

use super::context::{DiagnosisContext, SHORT_WAIT};
use super::objects::{Container, ContainerStatus, Event, Pod, Probe, Terminated, Waiting};
use super::{Finding, wording};

/// The kubelet resets a container's crash back-off after it has run for this many seconds.
pub(super) const BACK_OFF_RESET: i64 = 600;
/// A container that is ready and has run for this many seconds has recovered.
pub(super) const RECOVERED: i64 = 60;
/// The exit codes of a container that the kubelet has stopped: a clean shutdown, SIGKILL and SIGTERM.
const STOPPED: [i32; 3] = [0, 137, 143];

/// The container being diagnosed.
struct DiagnosedContainer<'a> {
    pod: &'a Pod,
    spec: &'a Container,
    status: &'a ContainerStatus,
    context: &'a DiagnosisContext<'a>,
}

pub(super) fn diagnose_container(
    pod: &Pod,
    status: &ContainerStatus,
    context: &DiagnosisContext<'_>,
) -> Option<Finding> {
    let spec = spec_of(pod, status)?;
    let subject = DiagnosedContainer {
        pod,
        spec,
        status,
        context,
    };
    let waiting = status.state.waiting.as_ref();
    waiting
        .and_then(|waiting| diagnose_waiting_container(spec, waiting))
        .or_else(|| subject.diagnose_restarts())
        .or_else(|| subject.diagnose_readiness_probe())
}

/// Whether a container's state shows that the Pod has its volumes and its sandbox.
pub(super) fn has_volumes_and_sandbox(status: &ContainerStatus) -> bool {
    let waits = |it: &Waiting| matches!(&*it.reason, "ContainerCreating" | "PodInitializing");
    !status.state.waiting.as_ref().is_some_and(waits)
}

/// Finds the exit that failed a Pod that does not restart its containers. Skips sidecars, because they were only
/// stopped together with the Pod.
pub(super) fn diagnose_final_exit(pod: &Pod) -> Option<Finding> {
    pod.all_container_statuses().find_map(|status| {
        let spec = spec_of(pod, status).filter(|spec| !is_sidecar(spec))?;
        let exit = status.state.terminated.as_ref();
        let exit = exit.filter(|exit| exit.exit_code != 0)?;
        Some(diagnose_abnormal_exit(spec, exit).unwrap_or_else(|| {
            let (name, code) = (&spec.name, exit.exit_code);
            let text = format!("has a failed Pod: container {name:?} exited with code {code}");
            Finding::new(Cause::CrashLoop, text)
        }))
    })
}

pub(super) fn spec_of<'a>(pod: &'a Pod, status: &ContainerStatus) -> Option<&'a Container> {
    let mut all = pod.spec.init_containers.iter().chain(&pod.spec.containers);
    all.find(|spec| spec.name == status.name)
}

fn is_sidecar(spec: &Container) -> bool {
    spec.restart_policy == "Always"
}

fn diagnose_waiting_container(spec: &Container, waiting: &Waiting) -> Option<Finding> {
    let (name, reason) = (&spec.name, waiting.reason.as_str());
    let pull = |reason: &str| {
        let text = format!("can't pull image {:?} ({reason})", spec.image);
        Finding::new(Cause::ImagePull, text)
    };
    Some(match reason {
        // The kubelet alternates between an error and the back-off.
        "ErrImagePull"
        | "ImagePullBackOff"
        | "RegistryUnavailable"
        | "SignatureValidationFailed" => pull("ImagePullBackOff"),
        "InvalidImageName" | "ErrImageNeverPull" | "ImageInspectError" => pull(reason),
        "CreateContainerConfigError" => {
            let (cause, why) = match wording::missing_config(&waiting.message) {
                Some(missing) => (Cause::ConfigMissing, missing),
                None => (Cause::StartFailed, wording::config_error(&waiting.message)),
            };
            let text = format!("can't start container {name:?}: {why} ({reason})");
            Finding::new(cause, text)
        }
        // The runtime's message may quote the container's command and environment.
        "CreateContainerError" => start_failure_finding(spec, reason),
        "RunContainerError" => start_failure_finding(spec, "StartError"),
        _ => return None,
    })
}

fn start_failure_finding(spec: &Container, reason: &str) -> Finding {
    let text = format!("can't start container {:?} ({reason})", spec.name);
    Finding::new(Cause::StartFailed, text)
}

/// Reports an exit that the program did not choose: an OOM kill or a start error.
fn diagnose_abnormal_exit(spec: &Container, exit: &Terminated) -> Option<Finding> {
    match exit.reason.as_str() {
        "OOMKilled" => {
            let limit = spec.resources.limits.get("memory");
            let what = match limit.and_then(serde_json::Value::as_str) {
                Some(limit) => format!("exceeds its limit of {limit}"),
                None => "is killed".to_owned(),
            };
            let name = &spec.name;
            let text = format!("runs out of memory: container {name:?} {what} (OOMKilled)");
            Some(Finding::new(Cause::OutOfMemory, text))
        }
        "StartError" | "ContainerCannotRun" => Some(start_failure_finding(spec, "StartError")),
        _ => None,
    }
}

impl DiagnosedContainer<'_> {
    fn uptime_seconds(&self) -> Option<i64> {
        let running = self.status.state.running.as_ref()?;
        Some(self.context.seconds_since(running.started_at).unwrap_or(0))
    }

    /// Returns the last exit of a container in a crash loop. The result is the same in each phase of the loop.
    fn crash_loop_exit(&self) -> Option<&Terminated> {
        let (status, was_restarting) = (self.status, self.context.was_restarting);
        let last = status.last_state.terminated.as_ref();
        if let Some(exit) = &status.state.terminated {
            let mut init = self.pod.spec.init_containers.iter();
            let is_init = init.any(|it| it.name == status.name && !is_sidecar(it));
            let is_done = exit.exit_code == 0 && (is_init || self.context.is_job);
            return (!is_done && status.restart_count > 0).then_some(exit);
        }
        let is_looping = match (self.uptime_seconds(), &status.state.waiting) {
            (Some(age), _) if self.context.is_crash_looping && status.restart_count > 1 => {
                age < BACK_OFF_RESET + RECOVERED
            }
            (Some(age), _) if status.ready => was_restarting && age < RECOVERED,
            (Some(age), _) => (was_restarting || status.restart_count > 1) && age < BACK_OFF_RESET,
            (None, Some(it)) => was_restarting || it.reason == "CrashLoopBackOff",
            (None, None) => false,
        };
        last.filter(|_| is_looping)
    }

    fn diagnose_restarts(&self) -> Option<Finding> {
        let exit = self.crash_loop_exit()?;
        let probes = [
            ("liveness", &self.spec.liveness_probe),
            ("startup", &self.spec.startup_probe),
        ];
        let killer = probes.into_iter().find_map(|(kind, probe)| {
            let probe = probe.as_ref()?;
            let failures: i64 = self
                .probe_failure_events(kind)
                .map(Event::occurrences)
                .sum();
            let has_killed = STOPPED.contains(&exit.exit_code) && failures >= probe.threshold();
            has_killed.then(|| self.probe_failure_finding(kind, probe))
        });
        let crash = || {
            let (name, code) = (&self.spec.name, exit.exit_code);
            let text = format!(
                "keeps crashing: container {name:?} exits with code {code} (CrashLoopBackOff)"
            );
            Finding::new(Cause::CrashLoop, text)
        };
        Some(
            diagnose_abnormal_exit(self.spec, exit)
                .or(killer)
                .unwrap_or_else(crash),
        )
    }

    /// Reports a failing readiness probe. Skips a container that has not passed its startup probe yet.
    fn diagnose_readiness_probe(&self) -> Option<Finding> {
        let probe = self.spec.readiness_probe.as_ref()?;
        let is_late = self.uptime_seconds()? >= probe.failure_window().max(SHORT_WAIT);
        let fails = is_late && !self.status.ready && self.status.started != Some(false);
        fails.then(|| self.probe_failure_finding("readiness", probe))
    }

    /// Returns the failure events of the container's probe of this kind.
    fn probe_failure_events(&self, kind: &str) -> impl Iterator<Item = &Event> {
        let field = format!("{{{}}}", self.spec.name);
        let events = self.context.evidence.events_of(&self.pod.metadata.uid);
        events.iter().filter(move |event| {
            event.reason == "Unhealthy"
                && event.involved_object.field_path.ends_with(&field)
                && wording::is_about_probe(&event.message, kind)
        })
    }

    fn probe_failure_finding(&self, kind: &str, probe: &Probe) -> Finding {
        // Skip the events of exec probes, because they contain the command's output.
        let events = self
            .probe_failure_events(kind)
            .filter(|_| probe.exec.is_none());
        let usual = events.max_by_key(|event| (event.occurrences(), event.last_seen()));
        let result = usual.and_then(|event| wording::probe_result(&event.message));
        let result = result.map_or(String::new(), |result| format!(" ({result})"));
        let name = &self.spec.name;
        let text = format!("fails the {kind} probe of container {name:?}{result}");
        Finding::new(Cause::ProbeFailed, text)
    }
}

//! Simulates a container that exits N seconds after each start. The name of its image contains `crash-after-N`.

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::conditions::condition;
use crate::kinds::{JsonObjectExt, text};

/// How many seconds a container runs; none if it doesn't crash.
pub(crate) fn seconds_until_crash(container: &Value) -> Option<i64> {
    let (_, rest) = text(container, "/image").split_once("crash-after-")?;
    let digits = rest.split(|it: char| !it.is_ascii_digit()).next()?;
    Some(i64::from(digits.parse::<u32>().ok()?.max(1)))
}

/// A moment of a crash loop. Times are Unix seconds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CrashPhase {
    pub is_running: bool,
    pub ends: i64,
    restarts: u32,
    run: i64,
    started: i64,
    last_exit: Option<i64>,
}

impl CrashPhase {
    /// Like a kubelet, this restarts the container at once the first time, and then after 10 to 300 seconds.
    pub(crate) fn at(now: i64, created: i64, run: i64) -> Self {
        let mut phase = Self {
            is_running: true,
            ends: created + run,
            restarts: 0,
            run,
            started: created,
            last_exit: None,
        };
        let mut back_off = 0;
        while phase.ends <= now {
            if phase.is_running {
                phase.last_exit = Some(phase.ends);
                phase.ends += back_off;
                back_off = (back_off * 2).clamp(10, 300);
            } else {
                phase.started = phase.ends;
                phase.ends += run;
                phase.restarts += 1;
            }
            phase.is_running = !phase.is_running;
        }
        phase
    }

    pub(crate) fn pod_status(&self, spec: &Value) -> Value {
        let time = |second: i64| {
            Timestamp::from_second(second)
                .unwrap_or_default()
                .to_string()
        };
        let statuses = spec["containers"].items().map(|container| {
            let mut status = json!({ "name": container["name"], "image": container["image"], "imageID": "",
                "ready": true, "restartCount": 0, "state": { "running": { "startedAt": time(self.started) } } });
            if let Some(exit) = seconds_until_crash(container).and(self.last_exit) {
                status["restartCount"] = json!(self.restarts);
                status["lastState"] = json!({ "terminated": { "exitCode": 1, "reason": "Error",
                    "startedAt": time(exit - self.run), "finishedAt": time(exit) } });
                if !self.is_running {
                    status["ready"] = json!(false);
                    status["state"] = json!({ "waiting": { "reason": "CrashLoopBackOff" } });
                }
            }
            status
        });
        json!({ "phase": "Running", "conditions": [condition("Ready", self.is_running, "", "")],
            "containerStatuses": statuses.collect::<Vec<_>>() })
    }
}

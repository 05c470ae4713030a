//! The standard Prometheus process metrics. They are read directly from `/proc`, because the client's `process` feature
//! depends on the large `procfs` crate. On systems other than Linux, the series are absent.

use std::path::{Path, PathBuf};

use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{Counter, Gauge, Registry};

/// Ticks per second of the CPU times in `/proc`. This is fixed, regardless of the kernel's timer frequency.
const TICKS: f64 = 100.0;

/// Registers metrics for the memory, CPU time, open files and start time of the process.
///
/// # Errors
/// If the registry already has metrics with these names.
pub fn process(registry: &Registry) -> Result<(), prometheus::Error> {
    registry.register(Box::new(ProcessMetricsCollector::new(PathBuf::from(
        "/proc",
    ))?))
}

struct ProcessMetricsCollector {
    proc: PathBuf,
    memory: Gauge,
    cpu: Counter,
    files: Gauge,
    started: Gauge,
}

impl ProcessMetricsCollector {
    fn new(proc: PathBuf) -> Result<Self, prometheus::Error> {
        Ok(Self {
            proc,
            memory: Gauge::new(
                "process_resident_memory_bytes",
                "Resident memory size in bytes.",
            )?,
            cpu: Counter::new(
                "process_cpu_seconds_total",
                "Total user and system CPU time spent in seconds.",
            )?,
            files: Gauge::new("process_open_fds", "Number of open file descriptors.")?,
            started: Gauge::new(
                "process_start_time_seconds",
                "Start time of the process since unix epoch in seconds.",
            )?,
        })
    }

    fn cpu_and_start_time(&self) -> Option<(f64, f64)> {
        let stat = std::fs::read_to_string(self.proc.join("self/stat")).ok()?;
        let boot = read_numeric_field(&self.proc.join("stat"), "btime")?;
        let (cpu, started) = parse_stat_times(&stat)?;
        Some((cpu, boot + started))
    }
}

/// The CPU time, and the start time since boot, in seconds. The program name, in parentheses, may contain any
/// character.
fn parse_stat_times(stat: &str) -> Option<(f64, f64)> {
    let (_, rest) = stat.rsplit_once(')')?;
    let fields: Vec<&str> = rest.split_whitespace().collect();
    // Numbered as in proc(5), where the first field after the name is the third.
    let field = |number: usize| fields.get(number - 3)?.parse::<f64>().ok();
    Some(((field(14)? + field(15)?) / TICKS, field(22)? / TICKS))
}

/// The number on the line that starts with `word`.
fn read_numeric_field(file: &Path, word: &str) -> Option<f64> {
    let text = std::fs::read_to_string(file).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(word))?;
    line.split_whitespace().next()?.parse().ok()
}

impl Collector for ProcessMetricsCollector {
    fn desc(&self) -> Vec<&Desc> {
        let mut all = self.memory.desc();
        all.extend(self.cpu.desc());
        all.extend(self.files.desc());
        all.extend(self.started.desc());
        all
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let mut families = Vec::new();
        if let Some(kibibytes) = read_numeric_field(&self.proc.join("self/status"), "VmRSS:") {
            self.memory.set(kibibytes * 1024.0);
            families.extend(self.memory.collect());
        }
        if let Some((cpu, started)) = self.cpu_and_start_time() {
            self.cpu.inc_by((cpu - self.cpu.get()).max(0.0));
            self.started.set(started);
            families.extend(self.cpu.collect());
            families.extend(self.started.collect());
        }
        if let Ok(files) = std::fs::read_dir(self.proc.join("self/fd")) {
            self.files.set(files.count() as f64);
            families.extend(self.files.collect());
        }
        families
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_metrics_have_plausible_values() {
        let registry = Registry::new();
        process(&registry).unwrap();
        let value = |name: &str| {
            let families = registry.gather();
            let family = families.iter().find(|f| f.name() == name).unwrap();
            let metric = &family.get_metric()[0];
            metric.get_gauge().get_value() + metric.get_counter().get_value()
        };
        assert!(value("process_resident_memory_bytes") > 100_000.0);
        assert!(value("process_open_fds") >= 3.0);
        assert!(value("process_start_time_seconds") > 1.7e9);
        assert!(value("process_cpu_seconds_total") >= 0.0);
        assert!(process(&registry).is_err(), "once per registry");
    }

    #[test]
    fn stat_parsing_allows_parentheses_in_the_program_name() {
        let stat = "7 (a) b (c) R 1 2 3 4 5 6 7 8 9 10 150 50 13 14 15 16 17 18 4200 20";
        assert_eq!(parse_stat_times(stat), Some((2.0, 42.0)));
        assert_eq!(parse_stat_times("7 (a) R 1"), None);
        assert_eq!(parse_stat_times(""), None);
    }

    #[test]
    fn missing_proc_filesystem_gives_no_metrics() {
        let process = ProcessMetricsCollector::new(PathBuf::from("/nonexistent")).unwrap();
        assert!(process.collect().is_empty());
        assert_eq!(process.desc().len(), 4);
    }
}

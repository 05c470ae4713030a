//! Reads from messages what callers of earlier releases don't pass as objects. A user who may not read MetricChecks
//! also gets this reading.

/// Whether the message of a run or a stage is about a check. The hub names one as `check NAME of stage STAGE`.
pub fn names_check(message: &str) -> bool {
    let mut rests = message.split("check ").skip(1);
    rests.any(|rest| {
        let after_name = rest.split_once(' ');
        after_name.is_some_and(|(_, rest)| rest.starts_with("of stage "))
    })
}

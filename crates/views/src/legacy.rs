//! Recognizes a check in the messages of a run whose MetricChecks are not at hand: a caller of an earlier release has
//! not passed them, the user may not read them, or the placement no longer names their class.

/// Whether the message of a run or a stage is about a check. The hub names one as `check NAME of stage STAGE`.
pub fn mentions_check(message: &str) -> bool {
    let mut rests = message.split("check ").skip(1);
    rests.any(|rest| {
        let after_name = rest.split_once(' ');
        after_name.is_some_and(|(_, rest)| rest.starts_with("of stage "))
    })
}

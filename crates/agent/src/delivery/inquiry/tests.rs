//! When an answer of the hub allows a removal, and when the agent asks again.

use super::*;

fn id(name: &str) -> ManifestId {
    ManifestId {
        name: name.to_owned(),
        ..ManifestId::default()
    }
}

fn answer_to(inquiry: &RemovalInquiry) -> Option<Answer> {
    let question = inquiry.question()?;
    let facts = vec![Assessment::new(Cause::Removed).facts; question.objects().len()];
    Some(Answer::new(question, facts, Vec::new(), Vec::new()))
}

/// One sync of these objects. `removes`: the engine would remove them, instead of holding them.
fn sync(
    inquiry: &mut RemovalInquiry,
    answer: Option<Answer>,
    names: &[&str],
    removes: bool,
    now: Instant,
) -> Vec<Freshness> {
    let knowledge = inquiry.begin_sync(answer);
    let seen: Vec<_> = names
        .iter()
        .map(|it| knowledge.assess(&id(it), now).freshness)
        .collect();
    let needs = InquiryLog {
        objects: names.iter().map(|it| id(it)).collect(),
        is_incomplete: seen.contains(&Freshness::Missing),
        is_outdated: removes && seen.contains(&Freshness::Earlier),
        ..InquiryLog::default()
    };
    let is_settled = seen.iter().all(|it| removes && *it == Freshness::Current);
    inquiry.finish_sync(&needs, is_settled, now);
    seen
}

#[test]
fn only_a_new_answer_to_a_recent_question_allows_a_removal() {
    use Freshness::{Current, Earlier, Missing};
    let (mut inquiry, start) = (RemovalInquiry::default(), clock::monotonic());
    // Columns: second, whether the hub has answered, whether the engine would remove the object, what it sees,
    // whether it asks anew.
    for (second, is_answered, removes, expected, asks) in [
        (0, false, false, Missing, true),
        (1, false, false, Missing, false),
        (2, true, false, Current, false),
        // A hold costs no question.
        (3, true, false, Earlier, false),
        (4, true, true, Earlier, true),
        // This answer is late, so the next one may take twice as long.
        (3_600, true, true, Earlier, true),
        (3_619, true, true, Current, false),
    ] {
        let before = inquiry.question().map(|it| it.id.clone());
        let answer = answer_to(&inquiry).filter(|_| is_answered);
        let now = start + Duration::from_secs(second);
        assert_eq!(
            sync(&mut inquiry, answer, &["a"], removes, now),
            [expected],
            "{second}"
        );
        let is_new = inquiry
            .question()
            .is_some_and(|it| Some(&it.id) != before.as_ref());
        assert_eq!(is_new, asks, "{second}");
    }
    assert!(inquiry.question().is_none());
}

#[test]
fn answer_to_an_earlier_question_is_ignored() {
    let (mut inquiry, now) = (RemovalInquiry::default(), clock::monotonic());
    sync(&mut inquiry, None, &["a"], true, now);
    let old = answer_to(&inquiry);
    let mut restarted = RemovalInquiry::default();
    for _ in 0..2 {
        assert_eq!(
            sync(&mut restarted, old.clone(), &["a"], true, now),
            [Freshness::Missing]
        );
    }
}

#[test]
fn objects_that_take_turns_stay_in_one_question() {
    let (mut inquiry, now) = (RemovalInquiry::default(), clock::monotonic());
    let mut questions = BTreeSet::new();
    for name in ["a", "a", "b", "b", "a", "b", "a"] {
        let answer = answer_to(&inquiry);
        sync(&mut inquiry, answer, &[name], false, now);
        questions.insert(inquiry.question().unwrap().id.clone());
    }
    assert_eq!(questions.len(), 2);
}

#[test]
fn member_that_answers_slowly_gets_more_time() {
    let (mut inquiry, mut now) = (RemovalInquiry::default(), clock::monotonic());
    let mut seen = Vec::new();
    for _ in 0..4 {
        let answer = answer_to(&inquiry);
        seen.extend(sync(&mut inquiry, answer, &["a"], true, now));
        // The hub answers at once, but the reads before the engine's decision take this long.
        now += Duration::from_secs(30);
    }
    let (missing, earlier) = (Freshness::Missing, Freshness::Earlier);
    assert_eq!(seen, [missing, earlier, earlier, Freshness::Current]);
}

#[test]
fn removal_that_never_succeeds_asks_less_and_less_often() {
    let (mut inquiry, start) = (RemovalInquiry::default(), clock::monotonic());
    let (mut now, mut questions) = (start, 0);
    while now < start + Duration::from_secs(600) {
        let needs = InquiryLog {
            is_outdated: true,
            ..InquiryLog::default()
        };
        inquiry.finish_sync(&needs, false, now);
        now += inquiry.min_retry_delay().max(Duration::from_millis(200));
        questions += 1;
    }
    assert!(questions < 30, "{questions}");
}

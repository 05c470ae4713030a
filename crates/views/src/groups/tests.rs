use super::*;
use crate::table::cells;

fn clusters(prefix: &str, count: usize) -> Vec<String> {
    (1..=count).map(|it| format!("{prefix}{it}")).collect()
}

#[test]
fn a_list_has_a_count_and_a_few_names() {
    let long = "a-cluster-with-a-very-long-name-in-europe-";
    for (names, expected) in [
        (clusters("m-", 1), "m-1".to_owned()),
        (clusters("m-", 4), "m-1, m-2, m-3, m-4".to_owned()),
        (
            clusters("m-", 1000),
            "1000 clusters (m-1, m-2, m-3 and 997 more)".to_owned(),
        ),
        (
            clusters(long, 3),
            format!("3 clusters ({long}1 and 2 more)"),
        ),
    ] {
        assert_eq!(counted(&names), expected);
    }
}

#[test]
fn texts_are_the_same_news_only_if_they_differ_in_the_name_of_the_cluster() {
    for (on_m_1, on_m_2, expected) in [
        ("no room", "no room", &["no room"][..]),
        ("m-1.example", "m-2.example", &["<cluster>.example"]),
        ("web-m-1 fails", "web-m-2 fails", &["web-<cluster> fails"]),
        ("0 of 2", "1 of 2", &["0 of 2", "1 of 2"]),
        ("m-10", "m-20", &["m-10", "m-20"]),
        ("m-1 fails", "m-2 waits", &["m-1 fails", "m-2 waits"]),
    ] {
        let all = [("m-1", on_m_1), ("m-2", on_m_2)];
        let groups = group(all.map(|(name, text)| (name, SharedText::of(text, name))));
        let found = Vec::from_iter(groups.iter().map(|it| it.news.on(&it.clusters)));
        assert_eq!(found, expected);
    }
}

#[test]
fn a_limit_merges_the_smallest_groups_but_never_two_kinds() {
    let all = [
        ("a", "failed 1"),
        ("b", "failed 2"),
        ("c", "failed 2"),
        ("d", "failed 3"),
        ("e", "ready 1"),
        ("f", "ready 2"),
    ];
    let groups = limit(group(all), 2, |it| it.split(' ').next().unwrap());
    let found = groups.iter().map(|it| (it.news, named(&it.clusters)));
    let found = Vec::from_iter(found.map(|(news, names)| format!("{news}: {names}")));
    assert_eq!(
        found,
        ["failed 2: b, c", "failed: a, d", "ready 1: e", "ready 2: f"]
    );
}

#[test]
fn details_move_below_their_rows_if_the_screen_is_too_narrow() {
    let long = "x".repeat(SCREEN);
    for (detail, expected) in [
        ("", "NAME\na\n".to_owned()),
        ("why", "NAME   WHY\na      why\n".to_owned()),
        (&long, format!("NAME\na\n  {long}\n")),
    ] {
        let rows = vec![cells(["NAME", "WHY"]), cells(["a", detail])];
        assert_eq!(table_with_details(rows), expected);
    }
}

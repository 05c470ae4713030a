use proptest::prelude::*;
use serde_json::json;

use super::*;

const ANY: u32 = u32::MAX;

const fn quota(weight: u32, min: u32, max: u32, tier: u32) -> Quota {
    Quota {
        weight,
        min,
        max,
        tier,
    }
}

fn names(count: usize) -> Vec<String> {
    (0..count).map(|at| format!("cluster-{at}")).collect()
}

fn named<'a>(names: &'a [String], quotas: &[Quota]) -> Vec<(&'a str, Quota)> {
    let names = names.iter().map(String::as_str);
    names.zip(quotas.iter().copied()).collect()
}

fn shown(workload: &str, total: u32, quotas: &[Quota]) -> String {
    let division = divide(workload, total, &named(&names(quotas.len()), quotas));
    let counts: Vec<String> = division.counts.iter().map(u32::to_string).collect();
    match division.unplaced {
        0 => counts.join("/"),
        unplaced => format!("{}, {unplaced} unplaced", counts.join("/")),
    }
}

/// Includes the inputs of Karmada #6735 and #6424.
#[test]
fn replicas_follow_the_weights() {
    let cases: [(&[u32], u32, &str); 14] = [
        (&[170, 110, 60], 4, "2/1/1"),
        // Rounding down would give 3/2/0, and then 4/1/1.
        (&[170, 110, 60], 5, "2/2/1"),
        (&[170, 110, 60], 6, "3/2/1"),
        (&[170, 110, 60], 7, "4/2/1"),
        (&[170, 110, 60], 8, "4/3/1"),
        (&[1, 3], 9, "2/7"),
        // The second replica is a tie, and the cluster with fewer replicas wins.
        (&[1, 3], 2, "1/1"),
        (&[2, 1], 2, "1/1"),
        (&[3, 2, 1], 12, "6/4/2"),
        (&[2, 1], 12, "8/4"),
        (&[1, 0], 5, "5/0"),
        (&[0, 0], 5, "0/0, 5 unplaced"),
        (&[1, 1], 0, "0/0"),
        (&[], 3, ", 3 unplaced"),
    ];
    for (weights, total, expected) in cases {
        let quotas: Vec<_> = weights.iter().copied().map(Quota::weighted).collect();
        assert_eq!(shown("web", total, &quotas), expected, "{weights:?}");
    }
}

#[test]
fn minimums_come_first_and_tiers_fill_up_to_their_maximums() {
    let at_least = |weight, min| quota(weight, min, ANY, 0);
    let at_most = |weight, max| quota(weight, 0, max, 0);
    let overflow = quota(1, 0, ANY, 1);
    let cases = [
        (
            vec![at_least(100, 1), at_least(1, 1), at_least(1, 1)],
            4,
            "2/1/1",
        ),
        (
            vec![at_least(1, 5), at_least(2, 5), at_least(9, 1)],
            6,
            "2/3/1",
        ),
        (vec![at_least(0, 2), at_least(1, 0)], 9, "2/7"),
        (vec![at_most(3, 4), at_most(1, 4)], 7, "4/3"),
        (vec![at_most(3, 4), at_most(1, 4)], 10, "4/4, 2 unplaced"),
        (
            vec![at_most(1, 60), at_most(1, 35)],
            100,
            "60/35, 5 unplaced",
        ),
        (vec![at_most(1, 4), overflow], 3, "3/0"),
        (vec![at_most(1, 4), overflow], 7, "4/3"),
        (vec![at_most(1, 4), quota(1, 1, ANY, 1)], 3, "2/1"),
        (vec![quota(1, 1, ANY, 0), quota(9, 1, ANY, 1)], 1, "1/0"),
        (vec![Quota::NONE, overflow], 3, "0/3"),
        (vec![quota(1, 5, 2, 0), overflow], 6, "2/4"),
    ];
    for (quotas, total, expected) in cases {
        assert_eq!(shown("web", total, &quotas), expected, "{quotas:?}");
    }
}

/// Karmada #4220
#[test]
fn remainders_of_different_workloads_land_on_all_clusters() {
    let mut found: BTreeMap<String, u32> = BTreeMap::new();
    for app in 0..300 {
        let counts = shown(&format!("app-{app}"), 4, &[Quota::EQUAL; 3]);
        *found.entry(counts).or_default() += 1;
    }
    assert!(found.keys().eq(["1/1/2", "1/2/1", "2/1/1"]), "{found:?}");
    assert!(found.values().all(|apps| *apps > 70), "{found:?}");
}

#[test]
fn the_hash_never_changes() {
    assert_eq!(
        tie_break_hash("Deployment.apps/shop/web", "east"),
        0xa941_0a3d_0739_50c5
    );
}

#[test]
fn the_largest_total_is_divided_among_10000_clusters() {
    let total = i32::MAX.unsigned_abs();
    let weights = (1..=10_000).map(|at| at * 100);
    let quotas: Vec<_> = weights.map(|weight| quota(weight, 1, ANY, 0)).collect();
    let division = divide("web", total, &named(&names(10_000), &quotas));
    assert_eq!(division.counts.iter().sum::<u32>(), total);
    let all: f64 = quotas.iter().map(|quota| f64::from(quota.weight)).sum();
    for (quota, count) in quotas.iter().zip(division.counts) {
        let exact = f64::from(total) * f64::from(quota.weight) / all;
        assert!((f64::from(count) - exact).abs() < 1.0, "{count} {exact}");
    }
    let extremes = [quota(ANY, 0, 1, 0), quota(1, 0, ANY, 0)];
    assert_eq!(shown("web", ANY, &extremes), format!("1/{}", ANY - 1));
}

#[test]
fn the_first_matching_rule_counts() {
    let replicas = json!({"clusters": [
        {"labelSelector": {"matchLabels": {"site": "own"}}, "weight": 3, "min": 1, "max": 20},
        {"labelSelector": {"matchExpressions": [{"key": "site", "operator": "Exists"}]}, "tier": 1},
    ]});
    let replicas = serde_json::from_value(replicas).unwrap();
    let rules = Rules::new(&replicas).unwrap();
    for (key, value, expected) in [
        ("site", "own", Some(quota(3, 1, 20, 0))),
        ("site", "cloud", Some(quota(1, 0, ANY, 1))),
        ("zone", "own", None),
    ] {
        let labels = BTreeMap::from([(key.to_owned(), value.to_owned())]);
        assert_eq!(rules.quota(&labels), expected, "{key}={value}");
    }
}

/// The specification.
fn one_by_one(workload: &str, total: u32, clusters: &[(&str, Quota)]) -> Vec<u32> {
    let mut counts = vec![0; clusters.len()];
    for _ in 0..total {
        let all = || (0..clusters.len()).map(|at| (at, clusters[at].1, counts[at]));
        let open = || all().filter(|(_, quota, count)| *count < quota.max);
        let lot = |at: usize| tie_break_hash(workload, clusters[at].0);
        let needy = open().filter(|(_, quota, count)| *count < quota.min);
        let needy = needy
            .min_by_key(|(at, quota, count)| (*count, quota.tier, Reverse(quota.weight), lot(*at)));
        let weighted = open().filter(|(_, quota, _)| quota.weight > 0);
        let weighted = weighted.min_by_key(|(at, quota, count)| {
            // Correctly rounded quotients of small integers keep their order, and so do the bits of positive numbers.
            let priority = f64::from(quota.weight) / f64::from(2 * count + 1);
            (quota.tier, Reverse(priority.to_bits()), *count, lot(*at))
        });
        if let Some((at, ..)) = needy.or(weighted) {
            counts[at] += 1;
        }
    }
    counts
}

fn quotas() -> impl Strategy<Value = Vec<Quota>> {
    let weight = prop_oneof![0..6_u32, 0..1_000_000_u32];
    let min = prop_oneof![Just(0), 0..6_u32];
    let max = prop_oneof![Just(ANY), 0..15_u32];
    let tier = prop_oneof![Just(0), 0..3_u32];
    let one = (weight, min, max, tier).prop_map(|(a, b, c, d)| quota(a, b, c, d));
    prop::collection::vec(one, 1..8)
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 3000,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn result_is_that_of_handing_out_one_by_one(quotas in quotas(), total in 0..80_u32) {
        let names = names(quotas.len());
        let clusters = named(&names, &quotas);
        let division = divide("web", total, &clusters);
        prop_assert_eq!(division.counts.iter().sum::<u32>() + division.unplaced, total);
        prop_assert_eq!(division.counts, one_by_one("web", total, &clusters));
    }

    #[test]
    fn raising_the_total_or_removing_a_cluster_takes_from_nobody(
        quotas in quotas(),
        total in prop_oneof![0..80_u32, 0..2_000_000_000_u32],
        more in 1..20_u32,
    ) {
        let names = names(quotas.len());
        let clusters = named(&names, &quotas);
        let before = divide("web", total, &clusters).counts;
        let raised = divide("web", total + more, &clusters).counts;
        prop_assert!(before.iter().zip(&raised).all(|(before, after)| before <= after));
        let fewer = divide("web", total, &clusters[1..]).counts;
        prop_assert!(before[1..].iter().zip(&fewer).all(|(before, after)| before <= after));
    }

    #[test]
    fn order_of_the_clusters_has_no_effect(quotas in quotas(), total in 0..80_u32) {
        let names = names(quotas.len());
        let mut clusters = named(&names, &quotas);
        let mut expected = divide("web", total, &clusters).counts;
        clusters.reverse();
        expected.reverse();
        prop_assert_eq!(divide("web", total, &clusters).counts, expected);
    }
}

//! Sums of resources over nodes and pods, in thousandths of a unit.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use windlass_api::member::ResourceUsage;
use windlass_api::{Time, quantity};

/// Resources that are added up.
const TRACKED: [&str; 2] = ["cpu", "memory"];
/// Changes of the available resources up to this percentage are not worth a write.
const NOISE: i128 = 5;

/// Quantities by the name of their resource.
pub(super) type ResourceQuantities = BTreeMap<String, Quantity>;

/// The amounts of the tracked resources, in thousandths. There is one of these for each Pod, so it has no names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct TrackedAmounts([Option<i128>; TRACKED.len()]);

impl TrackedAmounts {
    pub(super) fn of(amounts: Option<&ResourceQuantities>) -> Self {
        Self(TRACKED.map(|name| thousandths(amounts?.get(name)?)))
    }

    pub(super) fn plus(mut self, other: Self) -> Self {
        for (sum, amount) in self.0.iter_mut().zip(other.0) {
            *sum = amount.map(|amount| amount + sum.unwrap_or(0)).or(*sum);
        }
        self
    }

    fn add_to(self, total: &mut BTreeMap<String, i128>) {
        for (name, amount) in TRACKED.into_iter().zip(self.0) {
            if let Some(amount) = amount {
                *total.entry(name.to_owned()).or_insert(0) += amount;
            }
        }
    }
}

/// The resources of a cluster and the requests of its pods, in thousandths.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Number of nodes.
    pub nodes: usize,
    /// Total capacity of all nodes.
    pub capacity: BTreeMap<String, i128>,
    /// The resources that are allocatable to pods.
    pub allocatable: BTreeMap<String, i128>,
    /// The sum of the pods' requests.
    pub requested: BTreeMap<String, i128>,
}

impl Usage {
    pub(super) fn add_node(&mut self, capacity: TrackedAmounts, allocatable: TrackedAmounts) {
        self.nodes += 1;
        capacity.add_to(&mut self.capacity);
        allocatable.add_to(&mut self.allocatable);
    }

    pub(super) fn add_requests(&mut self, requests: TrackedAmounts) {
        requests.add_to(&mut self.requested);
    }

    /// The resources in the form of a status.
    #[must_use]
    pub fn observed(&self, now: Timestamp) -> ResourceUsage {
        let quantities = |amounts: &BTreeMap<String, i128>| {
            let entry = |(name, amount): (&String, &i128)| (name.clone(), written(name, *amount));
            Some(amounts.iter().map(entry).collect())
        };
        ResourceUsage {
            capacity: quantities(&self.capacity),
            allocatable: quantities(&self.allocatable),
            available: quantities(&self.available()),
            observation_time: Some(Time(now)),
        }
    }

    /// The allocatable resources minus the pods' requests.
    #[must_use]
    pub fn available(&self) -> BTreeMap<String, i128> {
        let free = |(name, amount): (&String, &i128)| {
            (
                name.clone(),
                (amount - self.requested.get(name).copied().unwrap_or(0)).max(0),
            )
        };
        self.allocatable.iter().map(free).collect()
    }
}

/// Whether the available resources differ from the last written ones by more than `NOISE` percent.
#[must_use]
pub fn moved(written: Option<&BTreeMap<String, Quantity>>, now: &BTreeMap<String, i128>) -> bool {
    now.iter().any(|(name, amount)| {
        let old = written
            .and_then(|written| written.get(name))
            .and_then(thousandths);
        old.is_none_or(|old| (amount - old).abs() * 100 > old.abs() * NOISE)
    })
}

/// Reads a quantity, rounded up to thousandths; none if it is not valid.
#[must_use]
pub fn thousandths(quantity: &Quantity) -> Option<i128> {
    const NANOS: i128 = 1_000_000;
    let nanos = quantity::Quantity::parse(&quantity.0).ok()?.nanos();
    Some(nanos.div_euclid(NANOS) + i128::from(nanos.rem_euclid(NANOS) != 0))
}

/// Writes an amount in the usual form: cores for cpu, Ki for memory.
#[must_use]
pub(crate) fn written(name: &str, thousandths: i128) -> Quantity {
    if name == "memory" && thousandths % (1000 << 10) == 0 {
        return Quantity(format!("{}Ki", thousandths / (1000 << 10)));
    }
    if thousandths % 1000 == 0 {
        return Quantity((thousandths / 1000).to_string());
    }
    Quantity(format!("{thousandths}m"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_parsed_and_formatted_in_thousandths() {
        for (text, expected) in [
            ("8", Some(8000)),
            ("250m", Some(250)),
            ("0.5", Some(500)),
            ("1Ki", Some(1_024_000)),
            ("1.5Gi", Some(1_610_612_736_000)),
            ("100n", Some(1)),
            ("x", None),
        ] {
            assert_eq!(thousandths(&Quantity(text.into())), expected, "{text}");
        }
        assert_eq!(written("cpu", 7750).0, "7750m");
        assert_eq!(written("memory", 1000 << 30).0, "1048576Ki");
    }

    #[test]
    fn usage_changes_up_to_five_percent_are_ignored() {
        let written = BTreeMap::from([("cpu".to_owned(), Quantity("10".into()))]);
        let now = |amount: i128| BTreeMap::from([("cpu".to_owned(), amount)]);
        assert!(!moved(Some(&written), &now(9500)));
        assert!(moved(Some(&written), &now(9499)));
        assert!(moved(None, &now(1)));
    }
}

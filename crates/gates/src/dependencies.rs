//! Which placements a placement depends on. A name in `windlass.dev/depends-on` means the first that exists:
//!
//! | name | meaning |
//! |---|---|
//! | `NAME` | another ResourcePlacement in the same namespace; a ClusterResourcePlacement; the placement of an Addon |
//! | `NAMESPACE/NAME` | that ResourcePlacement. A ResourcePlacement can name only its own namespace |

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use windlass_api::class::{GateReason, dependencies_of};
use windlass_api::names::is_object_name;
use windlass_api::registry::keys::DEPENDS_ON;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, text};

use crate::problem::Problem;

/// Maximum number of direct dependencies.
const MOST: usize = 32;

/// Finds placements.
pub trait Placements {
    /// The placement with this key.
    fn placement(&self, key: &ObjectKey) -> Option<Arc<Placement>>;
    /// Name of the ClusterResourcePlacement of the Addon with this name.
    fn placement_of_addon(&self, addon: &str) -> Option<String>;
}

/// The placements that a placement depends on directly.
///
/// # Errors
/// One of them is missing or may not be named, or the placement depends on itself.
pub fn resolve(
    placement: &Placement,
    all: &dyn Placements,
) -> Result<Vec<Arc<Placement>>, Problem> {
    let key = ObjectKey::of(placement);
    check_names(placement)?;
    let direct = dependencies_of(placement).map(|name| find_dependency(&key, name, all));
    let direct = direct.collect::<Result<Vec<_>, _>>()?;
    match find_cycle(&key, &direct, all) {
        Some(path) => Err(cycle_problem(&key, &path)),
        None => Ok(direct),
    }
}

/// Whether a placement names another one as a dependency, even if its other names have a mistake.
pub fn depends_on(placement: &Placement, dependency: &ObjectKey, all: &dyn Placements) -> bool {
    let key = ObjectKey::of(placement);
    let mut found = dependencies_of(placement)
        .take(MOST)
        .filter_map(|name| find_dependency(&key, name, all).ok());
    key != *dependency && found.any(|it| ObjectKey::of(&*it) == *dependency)
}

/// Checks the names of a placement's dependencies, whether they exist or not.
///
/// # Errors
/// There are too many, or one may not be named.
pub fn check_names(placement: &Placement) -> Result<(), Problem> {
    if dependencies_of(placement).count() > MOST {
        let message = format!("the annotation {DEPENDS_ON} may have at most {MOST} names");
        return Err(Problem::new(GateReason::DependencyNotAllowed, message));
    }
    let key = ObjectKey::of(placement);
    dependencies_of(placement).try_for_each(|name| check_name(&key, name))
}

fn check_name(of: &ObjectKey, name: &str) -> Result<(), Problem> {
    let not_allowed = |why: &str| {
        let name = text::cut_chars(name, 256);
        let message = format!("dependency {name:?} {why}; correct the annotation {DEPENDS_ON}");
        Err(Problem::new(GateReason::DependencyNotAllowed, message))
    };
    if name.split('/').count() > 2 || !name.split('/').all(is_object_name) {
        return not_allowed("is neither NAME nor NAMESPACE/NAME");
    }
    match name.split_once('/') {
        Some((namespace, _)) if !of.namespace.is_empty() && namespace != of.namespace => {
            not_allowed("is in another namespace")
        }
        _ => Ok(()),
    }
}

fn find_dependency(
    of: &ObjectKey,
    name: &str,
    all: &dyn Placements,
) -> Result<Arc<Placement>, Problem> {
    check_name(of, name)?;
    let found = match name.split_once('/') {
        Some((namespace, name)) => all.placement(&ObjectKey::namespaced(namespace, name)),
        None => {
            let near = ObjectKey::namespaced(&of.namespace, name);
            let addon = all.placement_of_addon(name).map(ObjectKey::cluster);
            let keys = [near, ObjectKey::cluster(name)].into_iter().chain(addon);
            // A placement often has the name of the ClusterResourcePlacement that creates its namespace.
            let (own, others): (Vec<_>, Vec<_>) = keys.partition(|key| key == of);
            others.iter().chain(&own).find_map(|key| all.placement(key))
        }
    };
    found.ok_or_else(|| {
        let message = format!(
            "dependency {name} does not exist; create that placement or Addon, or correct the annotation {DEPENDS_ON}"
        );
        Problem::new(GateReason::DependencyNotFound, message)
    })
}

/// The shortest path from a placement's dependencies back to it.
fn find_cycle(
    start: &ObjectKey,
    direct: &[Arc<Placement>],
    all: &dyn Placements,
) -> Option<Vec<ObjectKey>> {
    let mut reached_from: BTreeMap<ObjectKey, ObjectKey> = BTreeMap::new();
    let mut queue: VecDeque<_> = direct
        .iter()
        .map(|to| (start.clone(), Arc::clone(to)))
        .collect();
    while let Some((from, placement)) = queue.pop_front() {
        let key = ObjectKey::of(&*placement);
        if key == *start {
            let back = std::iter::successors(Some(from), |key| reached_from.get(key).cloned());
            let mut path: Vec<_> = back.collect();
            path.reverse();
            path.push(key);
            return Some(path);
        }
        if reached_from.contains_key(&key) {
            continue;
        }
        let next = dependencies_of(&*placement).take(MOST);
        let next = next.filter_map(|name| find_dependency(&key, name, all).ok());
        queue.extend(next.map(|to| (key.clone(), to)));
        reached_from.insert(key, from);
    }
    None
}

fn cycle_problem(of: &ObjectKey, path: &[ObjectKey]) -> Problem {
    // A tenant must not learn the names of other tenants' placements.
    let shown = |key: &ObjectKey| {
        let is_visible = of.namespace.is_empty() || ["", &of.namespace].contains(&&*key.namespace);
        match is_visible {
            true => key.to_string(),
            false => "a placement in another namespace".to_owned(),
        }
    };
    let path: Vec<String> = path.iter().map(shown).collect();
    let message = format!(
        "the dependencies form a cycle: {}; remove one from the annotation {DEPENDS_ON}",
        path.join(" -> ")
    );
    Problem::new(GateReason::DependencyCycle, message)
}

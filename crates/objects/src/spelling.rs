//! Finds the name that a user has probably meant.

/// The longest key of a label. Longer names get no suggestion, because a distance costs the product of two lengths.
const LONGEST: usize = 317;

/// The name that a misspelt one most likely stands for.
pub fn closest<'a>(wrong: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    if wrong.len() > LONGEST {
        return None;
    }
    let wrong = wrong.to_lowercase();
    let names = names.filter(|it| it.len() <= LONGEST);
    let distances = names.map(|it| (strsim::osa_distance(&wrong, &it.to_lowercase()), it));
    let (distance, name) = distances.min()?;
    (distance <= (name.len() / 4).clamp(1, 3)).then_some(name)
}

//! Clusters with the same news. Default output has one row for each such group, so its length doesn't depend on the
//! size of the fleet.

use std::collections::BTreeMap;

use windlass_api::text;

use crate::table::table;

/// The width of the screen that default output is made for.
const SCREEN: usize = 120;
/// How many names a list has, unless it is complete with one more.
const NAMED: usize = 3;
/// How many bytes the names in a list may take.
const NAMES_WIDTH: usize = 56;
/// Stands for the name of a cluster. No text that we print has control characters.
const OWN_NAME: &str = "\u{1}";

/// Clusters, and what they have in common.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Group<N> {
    pub news: N,
    pub clusters: Vec<String>,
}

/// Groups the clusters whose news is equal. The groups are in the order of their first clusters.
pub fn group<N: Ord + Clone>(
    all: impl IntoIterator<Item = (impl Into<String>, N)>,
) -> Vec<Group<N>> {
    let (mut groups, mut positions) = (Vec::<Group<N>>::new(), BTreeMap::new());
    for (cluster, news) in all {
        let at = *positions.entry(news).or_insert_with_key(|news| {
            groups.push(Group {
                news: news.clone(),
                clusters: Vec::new(),
            });
            groups.len() - 1
        });
        groups[at].clusters.push(cluster.into());
    }
    groups
}

/// Keeps at most `most` groups of each kind. The last one then has the clusters of the smallest groups, and `kind` is
/// its news. So clusters of different kinds, such as failed and ready ones, never share a group.
pub fn limit<N: Ord + Clone>(
    groups: Vec<Group<N>>,
    most: usize,
    kind: impl Fn(&N) -> N,
) -> Vec<Group<N>> {
    let mut kinds = BTreeMap::<N, Vec<(usize, Group<N>)>>::new();
    for (at, group) in groups.into_iter().enumerate() {
        kinds
            .entry(kind(&group.news))
            .or_default()
            .push((at, group));
    }
    let mut kept = Vec::new();
    for (news, mut own) in kinds {
        if own.len() > most {
            let last = own.last().map_or(0, |(at, _)| *at);
            own.sort_by_cached_key(|(_, it)| std::cmp::Reverse(it.clusters.len()));
            let rest = own.split_off(most.saturating_sub(1));
            let clusters = rest.into_iter().flat_map(|(_, it)| it.clusters).collect();
            own.push((last, Group { news, clusters }));
        }
        kept.extend(own);
    }
    kept.sort_by_key(|(at, _)| *at);
    kept.into_iter().map(|(_, group)| group).collect()
}

/// How many of these names a list has.
fn named_count(names: &[String]) -> usize {
    let longest = names.iter().map(String::len).max().unwrap_or(0);
    let fitting = (NAMES_WIDTH / (longest + ", ".len())).max(1);
    match names.len() <= fitting.min(NAMED + 1) {
        true => names.len(),
        false => fitting.min(NAMED),
    }
}

/// Whether [`named`] leaves out a name.
#[must_use]
pub(crate) fn is_abridged(names: &[String]) -> bool {
    named_count(names) < names.len()
}

/// `a, b` or `a, b, c and 29 more`, for a table that has the count.
#[must_use]
pub fn named(names: &[String]) -> String {
    text::some_of(names, named_count(names))
}

/// `a, b` or `32 clusters (a, b, c and 29 more)`, for a sentence.
#[must_use]
pub fn counted(clusters: &[String]) -> String {
    match is_abridged(clusters) {
        true => format!("{} clusters ({})", clusters.len(), named(clusters)),
        false => named(clusters),
    }
}

/// A text about a cluster, without that cluster's name. Texts that differ only in that name are equal.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SharedText(String);

impl SharedText {
    #[must_use]
    pub fn of(text: &str, cluster: &str) -> Self {
        let (mut shared, mut copied) = (String::new(), 0);
        for (at, name) in text.match_indices(cluster).filter(|_| !cluster.is_empty()) {
            let end = at + name.len();
            if !text[..at].ends_with(char::is_alphanumeric)
                && !text[end..].starts_with(char::is_alphanumeric)
            {
                shared.extend([&text[copied..at], OWN_NAME]);
                copied = end;
            }
        }
        Self(shared + &text[copied..])
    }

    /// A text that names no cluster.
    #[must_use]
    pub fn plain(text: &str) -> Self {
        Self(text.to_owned())
    }

    /// The text for these clusters. If there are several, `<cluster>` stands for the name of each.
    #[must_use]
    pub fn on(&self, clusters: &[String]) -> String {
        match clusters {
            [only] => self.0.replace(OWN_NAME, only),
            _ => self.0.replace(OWN_NAME, "<cluster>"),
        }
    }
}

/// A table whose last column has free text. If that doesn't fit on the screen, each text is below its row.
#[must_use]
pub fn table_with_details(mut rows: Vec<Vec<String>>) -> String {
    let has_details = |row: &Vec<String>| row.last().is_some_and(|it| !it.is_empty());
    let whole = table(&rows);
    if rows.iter().skip(1).any(has_details) && whole.lines().all(|it| it.chars().count() <= SCREEN)
    {
        return whole;
    }
    let details = Vec::from_iter(rows.iter_mut().map(|row| row.pop().unwrap_or_default()));
    let mut text = String::new();
    for (at, (row, detail)) in table(&rows).lines().zip(details).enumerate() {
        text.extend([row, "\n"]);
        if at > 0 && !detail.is_empty() {
            text.extend(["  ", &detail, "\n"]);
        }
    }
    text
}

/// The last line of a text that leaves something out.
pub const WIDE_HINT: &str = "To see the rest, add -o wide.\n";

#[cfg(test)]
mod tests;

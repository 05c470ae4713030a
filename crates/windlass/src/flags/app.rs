//! Finds the app that a name on the command line means. Every command about an app asks here.
//!
//! | word | meaning |
//! |---|---|
//! | `web` | the ClusterResourcePlacement, or else the Addon; with `-n`, the ResourcePlacement |
//! | `addon/web` | the Addon, or else the ResourcePlacement in the namespace `addon` |
//! | any other | the placement, as in [`windlass_views::reference`] |

use std::collections::BTreeSet;
use std::fmt;

use kube::{Api, Client};
use windlass_api::addon::Addon;
use windlass_api::member::MemberCluster;
use windlass_api::names::ADDON_PLACEMENT_PREFIX;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, text};
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_frontend::kubernetes::{ApiErrorContext, scoped_apis};
use windlass_frontend::{Failure, objects, suggest};
use windlass_hub::caches::addons::addon_placement_name;
use windlass_hub::caches::scoped::api_in;
use windlass_objects::spelling::closest;
use windlass_views::left_data;
use windlass_views::naming::placement_text;
use windlass_views::reference::{PLACEMENTS, addon_name};

use super::connection::ConnectionFlags;
use super::{cluster, reference};
use crate::exit::ExitError;

/// The help of an argument that names an app.
pub(crate) const HELP: &str = "The app: NAME, NAMESPACE/NAME, or KIND/NAME with crp, rp or addon";

/// How many apps an error suggests.
const SUGGESTED: usize = 3;
/// The kind in `addon/NAME`.
const ADDON: &str = "addon";

/// The name of an app, before the hub is asked what has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AppName {
    /// A name alone, without a namespace.
    Bare(String),
    Placement(ObjectKey),
    /// `addon/NAME`, which also has the form `NAMESPACE/NAME`.
    Addon {
        name: String,
        namespace: String,
    },
}

/// A placement or an Addon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct App {
    /// The placement that rolls the app out. It may not exist.
    pub placement: ObjectKey,
    /// The name of the Addon, if the app is one.
    pub addon: Option<String>,
    /// What suggested commands call the app. Their flags have its namespace.
    pub name: String,
}

impl AppName {
    /// `chosen` is the value of `-n`, or empty. A mistake in the name needs no connection.
    pub(crate) fn parse(
        word: &str,
        chosen: &str,
        connection: &ConnectionFlags,
    ) -> Result<Self, ExitError> {
        if let Some((name, (kind, _))) = addon_name(word).zip(word.split_once('/')) {
            let (name, namespace) = (name.to_owned(), kind.to_owned());
            return Ok(Self::Addon { name, namespace });
        }
        let reference = reference::parse(word, &PLACEMENTS)?;
        Ok(match reference.is_bare() && chosen.is_empty() {
            true => Self::Bare(reference.name),
            false => Self::Placement(reference::resolve_key(&reference, chosen, connection)?),
        })
    }

    /// Whether rights in one namespace can be enough for the app.
    pub(crate) fn may_be_namespaced(&self) -> bool {
        match self {
            Self::Bare(_) => false,
            Self::Placement(key) => !key.namespace.is_empty(),
            Self::Addon { .. } => true,
        }
    }

    /// A name that nothing has means a placement, because bindings and runs can outlive one.
    ///
    /// # Errors
    /// The hub doesn't answer, or `addon/NAME` names nothing.
    pub(crate) async fn resolve(&self, hub: &Client) -> Result<App, Failure> {
        self.require(self.find(hub).await)
    }

    /// The first half of [`Self::resolve`], for a caller that outlasts outages.
    pub(crate) async fn find(&self, hub: &Client) -> Result<Option<App>, ApiError> {
        match self {
            Self::Placement(key) => Ok(Some(App::of_placement(key.clone()))),
            Self::Bare(name) => {
                let app = App::of_placement(ObjectKey::cluster(name));
                if is_visible(hub, &app.placement).await? {
                    return Ok(Some(app));
                }
                let addon = none_if_refused_or_missing(read_addon(hub, name).await)?.flatten();
                Ok(Some(addon.map_or(app, |it| App::of_addon(&it, name))))
            }
            Self::Addon { name, namespace } => {
                let addon = read_addon(hub, name).await;
                if let Ok(Some(addon)) = &addon {
                    return Ok(Some(App::of_addon(addon, &format!("addon/{name}"))));
                }
                let key = ObjectKey::namespaced(namespace, name);
                match is_visible(hub, &key).await? {
                    true => Ok(Some(App::of_placement(key))),
                    false => addon.map(|_| None),
                }
            }
        }
    }

    /// The second half of [`Self::resolve`].
    pub(crate) fn require(&self, found: Result<Option<App>, ApiError>) -> Result<App, Failure> {
        let found = found.context(&format!("reading app {self}"))?;
        found.ok_or_else(|| {
            format!("there is no Addon {self}; to list all Addons: windlass status addons").into()
        })
    }

    /// As [`Self::find`]. But if an Addon refers to a placement with its own name, that name means the Addon.
    pub(crate) async fn find_preferring_addon(
        &self,
        hub: &Client,
    ) -> Result<Option<App>, ApiError> {
        let found = self.find(hub).await?;
        let (Self::Bare(name), Some(App { addon: None, .. })) = (self, &found) else {
            return Ok(found);
        };
        let addon = none_if_refused_or_missing(read_addon(hub, name).await)?.flatten();
        let addon = addon.map(|it| App::of_addon(&it, name));
        Ok(addon.filter(|it| it.placement.name == *name).or(found))
    }
}

impl fmt::Display for AppName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bare(name) | Self::Addon { name, .. } => name.fmt(f),
            Self::Placement(key) => key.fmt(f),
        }
    }
}

impl App {
    fn of_placement(placement: ObjectKey) -> Self {
        Self {
            name: placement.name.clone(),
            placement,
            addon: None,
        }
    }

    /// `word` is what the user has called the Addon.
    pub(crate) fn of_addon(addon: &Addon, word: &str) -> Self {
        Self {
            placement: ObjectKey::cluster(addon_placement_name(addon)),
            addon: addon.metadata.name.clone(),
            name: word.to_owned(),
        }
    }

    /// A word that means only the app's placement.
    pub(crate) fn placement_word(&self) -> String {
        let key = &self.placement;
        let kind = if key.namespace.is_empty() {
            "crp"
        } else {
            "rp"
        };
        format!("{kind}/{key}")
    }
}

/// Says that the placement `key`, which the user has called `word`, doesn't exist. If that is the name of a cluster, it
/// suggests `command` for the cluster, and otherwise an app with a similar name.
pub(crate) async fn missing(hub: &Client, key: &ObjectKey, word: &str, command: &str) -> String {
    let (flags, clusters) = (suggest::flags(), Api::<MemberCluster>::all(hub.clone()));
    // A user who may not read clusters gets no such advice.
    if cluster::split_kind(word).is_some()
        || word == key.name && matches!(clusters.get_metadata_opt(word).await, Ok(Some(_)))
    {
        let name = cluster::name_in(word);
        return format!(
            "{word} is a cluster, not an app; use: windlass {command} cluster/{name}{flags}"
        );
    }
    // An Addon may have the name in `crp/NAME`, and may exist without its placement.
    let what = match key.namespace.is_empty() && word != key.name {
        true => placement_text(key),
        false => format!("app {key}"),
    };
    // The placement of an Addon has a name that the user has not typed.
    let advice = match word.rsplit('/').next() == Some(key.name.as_str()) {
        true => suggest_app(key, &visible_apps(hub, &key.namespace).await),
        false => None,
    };
    let of_addon = ObjectKey::cluster(format!("{ADDON_PLACEMENT_PREFIX}{word}"));
    let left = objects::left_data(hub, |it| it == key || *it == of_addon).await;
    if !left.is_empty() {
        let left = left_data::section(&left, flags);
        return format!(
            "there is no {what}, but it has left data:{}",
            left.trim_end()
        );
    }
    let advice = advice.unwrap_or_else(|| format!("to list the apps: windlass status{flags}"));
    format!("there is no {what}; {advice}")
}

/// The apps that the user may list. An Addon has the namespace `addon`, so that its key reads as its name.
async fn visible_apps(hub: &Client, namespace: &str) -> BTreeSet<ObjectKey> {
    let mut apps = BTreeSet::new();
    // A tenant may list only its own namespace.
    for namespace in BTreeSet::from(["", namespace]) {
        for (_, api) in scoped_apis::<Placement>(hub, namespace) {
            for found in objects::list_metadata(&api).await.unwrap_or_default() {
                let namespace = found.metadata.namespace.unwrap_or_default();
                let name = found.metadata.name.unwrap_or_default();
                apps.insert(ObjectKey::namespaced(&namespace, &name));
            }
        }
    }
    let addons = objects::list_metadata(&Api::<Addon>::all(hub.clone())).await;
    for found in addons.unwrap_or_default() {
        let name = found.metadata.name.unwrap_or_default();
        apps.insert(ObjectKey::namespaced(ADDON, &name));
    }
    apps
}

/// Names the apps that the user may have meant by `key`: those with its name elsewhere, or else with the closest name.
fn suggest_app(key: &ObjectKey, apps: &BTreeSet<ObjectKey>) -> Option<String> {
    let name = closest(&key.name, apps.iter().map(|it| it.name.as_str()))?;
    let meant = Vec::from_iter(apps.iter().filter(|it| it.name == name));
    let words = meant.iter().map(|it| match it.namespace.as_str() {
        // With -n, a name alone would mean a ResourcePlacement again.
        "" if !key.namespace.is_empty() => format!("crp/{name}"),
        _ => it.to_string(),
    });
    let is_elsewhere =
        |it: &&&ObjectKey| !["", ADDON, key.namespace.as_str()].contains(&it.namespace.as_str());
    let flag = match Vec::from_iter(meant.iter().filter(is_elsewhere)).as_slice() {
        [] => String::new(),
        [one] => format!(" To choose its namespace, use -n {}", one.namespace),
        _ => " To choose a namespace, use -n NAMESPACE".to_owned(),
    };
    let words = text::some_of(words, SUGGESTED);
    Some(format!("did you mean {words}?{flag}"))
}

/// Whether a placement exists, as far as the user may know.
pub(crate) async fn is_visible(hub: &Client, key: &ObjectKey) -> Result<bool, ApiError> {
    let api = api_in::<Placement>(hub.clone(), &key.namespace);
    let found = api.get_metadata_opt(&key.name).await;
    let found = none_if_refused_or_missing(found.map_err(ApiError::from_kube))?;
    Ok(found.flatten().is_some())
}

async fn read_addon(hub: &Client, name: &str) -> Result<Option<Addon>, ApiError> {
    match objects::get(&Api::<Addon>::all(hub.clone()), name).await {
        // A hub without the kind has no Addons.
        Err(ApiError::NotFound(_)) => Ok(None),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_app_suggests_the_closest_name_and_its_namespace() {
        let key = |word: &str| {
            let (namespace, name) = word.split_once('/').unwrap_or(("", word));
            ObjectKey::namespaced(namespace, name)
        };
        let apps = ["ledger", "blue/quiz", "a/web", "b/web", "addon/logs"];
        let apps = BTreeSet::from(apps.map(key));
        for (word, expected) in [
            ("ledgr", Some("ledger?")),
            ("blue/ledger", Some("crp/ledger?")),
            (
                "quiz",
                Some("blue/quiz? To choose its namespace, use -n blue"),
            ),
            ("blue/quizz", Some("blue/quiz?")),
            (
                "web",
                Some("a/web, b/web? To choose a namespace, use -n NAMESPACE"),
            ),
            ("log", Some("addon/logs?")),
            ("shop", None),
        ] {
            let expected = expected.map(|it| format!("did you mean {it}"));
            assert_eq!(suggest_app(&key(word), &apps), expected, "{word}");
        }
    }
}

//! Which app `windlass place` writes. It must not be an Addon, because the hub renders that from its chart.

use kube::{Client, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::{Failure, suggest};

use crate::app::version::envelope_list_of;
use crate::flags::app::AppName;
use crate::flags::connection::ConnectionFlags;

/// The placement that a word with a kind or a namespace names. For a name alone, the files can have the namespace.
pub(crate) fn parse_qualified(
    word: Option<&str>,
    chosen: &str,
    connection: &ConnectionFlags,
) -> Result<Option<ObjectKey>, Failure> {
    let Some(word) = word.filter(|it| it.contains('/')) else {
        return Ok(None);
    };
    match AppName::parse(word, chosen, connection)? {
        AppName::Placement(key) => Ok(Some(key)),
        AppName::Bare(name) => Ok(Some(ObjectKey::cluster(name))),
        AppName::Addon { name, .. } => Err(refusal(word, &name)),
    }
}

/// Fails if the name is that of an Addon, or of the placement that an Addon owns.
pub(crate) async fn refuse_addon(
    hub: &Client,
    key: &ObjectKey,
    existing: Option<&Placement>,
) -> Result<(), Failure> {
    if !key.namespace.is_empty() || existing.and_then(envelope_list_of).is_some() {
        return Ok(());
    }
    let mut owners = existing.into_iter().flat_map(ResourceExt::owner_references);
    let addon = if let Some(owner) = owners.find(|it| it.kind == "Addon") {
        Some(owner.name.clone())
    } else {
        let name = AppName::Bare(key.name.clone());
        let app = name.find_preferring_addon(hub).await;
        app.context("reading the Addon")?.and_then(|it| it.addon)
    };
    addon.map_or(Ok(()), |addon| Err(refusal(&key.name, &addon)))
}

fn refusal(word: &str, addon: &str) -> Failure {
    format!(
        "{word} names Addon {addon}, which gets its objects from a chart; nothing was changed. Give your files another \
         name, or change the Addon: kubectl edit addon {addon}{}",
        suggest::flags()
    )
    .into()
}

//! `windlass remove`: deletes a placement or an Addon. `kubectl delete` has the same effect on the clusters, but shows
//! nothing, and can't name data. With `--cluster`, it takes the app off one cluster.

mod cluster;
mod preview;
mod wait;

use std::time::Duration;

use kube::{Api, ResourceExt};
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Writer};
use windlass_frontend::kubernetes::{ApiErrorContext, update};
use windlass_frontend::runs::refused;
use windlass_frontend::stdio::{self, print_line};
use windlass_frontend::{Failure, objects, suggest};
use windlass_plan::planner::protection::is_protected;
use windlass_plan::removal::abandons;
use windlass_preview::forecast::deletions::eviction::DataRequest;
use windlass_views::naming::owning_addon;

use self::preview::RemovalPreview;
use crate::flags::app::{self, AppName};
use crate::flags::namespace::HubNamespaceFlags;
use crate::flags::values;

const UNCHANGED: &str = "nothing was changed";

#[derive(clap::Args)]
#[command(after_help = "Examples:
  windlass remove web                       remove web, and leave its data on the clusters
  windlass remove db --delete-data          also delete its claims and volumes
  windlass remove quiz -n blue --yes        remove an app in a namespace, in a pipeline
  windlass remove web --cluster east        take web off a cluster whose labels no longer match

If Argo CD or Flux applies the app, remove it from Git instead. Otherwise it comes back.")]
pub(crate) struct RemoveArgs {
    #[arg(value_name = "APP", help = app::HELP)]
    placement: String,
    #[command(flatten)]
    at: HubNamespaceFlags,
    /// Remove the app only from this cluster, whose labels no longer match the app's policy.
    #[arg(long, value_name = "NAME", value_parser = crate::flags::cluster::name_parser(), conflicts_with = "delete_data")]
    cluster: Option<String>,
    /// Also delete the app's data on its clusters. It lists the claims first.
    #[arg(long)]
    delete_data: bool,
    /// Don't ask for confirmation.
    #[arg(long, short)]
    yes: bool,
    /// How long to wait: 120, 120s or 2m. After that, the hub continues the removal.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "5m", value_parser = values::parse_positive_duration)]
    timeout: Duration,
}

/// The objects that stand for an app on the hub. At least one exists.
struct AppToRemove {
    /// What messages call the app.
    name: String,
    key: ObjectKey,
    addon: Option<Addon>,
    /// None if the placement of an Addon doesn't go with it.
    placement: Option<Placement>,
}

pub(crate) async fn run(args: RemoveArgs) -> Result<(), Failure> {
    let name = AppName::parse(&args.placement, &args.at.namespace, &args.at.connection)?;
    let hub = args.at.connection.writer("windlass-remove").await?;
    if let Some(cluster) = &args.cluster {
        let (client, word) = (hub.client(), &args.placement);
        let key = name.resolve(client).await?.placement;
        let Some(placement) = objects::existing(client, &key).await? else {
            return Err(app::missing(client, &key, word, "leave").await.into());
        };
        return cluster::run(&hub, placement, cluster, &args).await;
    }
    let target = AppToRemove::read(&hub, &name, &args.placement).await?;
    let request = DataRequest::of_flag(args.delete_data);
    if let Some(why) = target.why_data_stays().filter(|_| args.delete_data) {
        return Err(format!("{UNCHANGED}: --delete-data can't work, because {why}").into());
    }
    let preview = RemovalPreview::read(hub.client(), &target, request).await?;
    stdio::print(&preview.text)?;
    if !args.yes {
        let data = if preview.deletes_data {
            ", and deletes its data"
        } else {
            ""
        };
        let warning = format!("this removes {} from all clusters{data}", target.name);
        stdio::require_consent(&warning, UNCHANGED).await?;
    }
    target.delete(&hub, request).await?;
    let waited = wait::until_gone(hub.client(), &target, args.timeout).await;
    if waited.is_ok() {
        print_line(&format!("{} was removed", target.name));
    }
    stdio::print(&preview.aftermath)?;
    waited
}

impl AppToRemove {
    async fn read(hub: &Writer, name: &AppName, word: &str) -> Result<Self, Failure> {
        let client = hub.client();
        let app = name.resolve(client).await?;
        let key = app.placement;
        let placement = objects::placement(client, &key).await;
        let placement =
            placement.map_err(|it| refused("reading the placement", &it, &key.namespace))?;
        let owner = placement.as_ref().and_then(owning_addon).cloned();
        let addon = match app.addon.as_ref().or(owner.as_ref()) {
            Some(name) => objects::get(&Api::<Addon>::all(client.clone()), name).await,
            None => Ok(None),
        };
        let addon = addon.context("reading the Addon")?;
        let name = match (&addon, &placement) {
            (None, None) => return Err(app::missing(client, &key, word, "leave").await.into()),
            (None, Some(_)) => key.to_string(),
            (Some(addon), _) if app.addon.is_some() => format!("Addon {}", addon.name_any()),
            (Some(addon), _) => {
                let (addon, flags) = (addon.name_any(), suggest::flags());
                return Err(format!(
                    "placement {key} belongs to Addon {addon}, which would create it again; use: windlass remove \
                     addon/{addon}{flags}"
                )
                .into());
            }
        };
        Ok(Self {
            placement: placement.filter(|_| addon.is_none() || owner == app.addon),
            name,
            key,
            addon,
        })
    }

    /// Whether this is an Addon in a user's placement.
    fn shares_placement(&self) -> bool {
        self.addon
            .as_ref()
            .is_some_and(|it| it.spec.placement.reference.is_some())
    }

    fn why_data_stays(&self) -> Option<String> {
        let (name, key, flags) = (&self.name, &self.key, suggest::flags());
        if self.shares_placement() {
            return Some(format!(
                "{name} refers to placement {key}, which stays. Remove it without that flag. To delete its data once \
                 the rollout is done: windlass orphans delete {key} --cluster CLUSTER{flags}"
            ));
        }
        let placement = self.placement.as_ref()?;
        if is_protected(placement) {
            let annotation = keys::DELETION_PROTECTION;
            return Some(format!(
                "{name} is protected; first remove the annotation {annotation} from placement {key}"
            ));
        }
        abandons(placement).then(|| {
            format!("placement {key} has the deleteStrategy Abandon, so all its objects stay; first change that")
        })
    }

    /// Every request has the UID as a precondition, so it can't hit an app that the user has not seen.
    async fn delete(&self, hub: &Writer, request: DataRequest) -> Result<(), Failure> {
        let doing = format!("removing {}", self.name);
        self.record(hub, request).await.context(&doing)?;
        let deleted = match (&self.addon, &self.placement) {
            (Some(addon), _) => hub.delete(addon).await,
            (None, Some(placement)) => hub.delete(placement).await,
            (None, None) => Ok(()),
        };
        // Otherwise, a later `kubectl delete` would delete the data.
        if deleted.is_err() && self.record(hub, DataRequest::Keep).await.is_err() {
            let (annotation, key) = (keys::DELETE_DATA, &self.key);
            print_line(&format!(
                "warning: if placement {key} has the annotation {annotation}, remove it, or its deletion deletes data"
            ));
        }
        deleted.context(&doing)
    }

    /// Writes the request on the placement. `Keep` removes that of an interrupted command.
    async fn record(&self, hub: &Writer, request: DataRequest) -> Result<(), ApiError> {
        let Some(uid) = self.placement.as_ref().and_then(ResourceExt::uid) else {
            return Ok(());
        };
        let value = (request == DataRequest::Delete).then_some(&*uid);
        let mut retry = ConflictRetry::with_jitter();
        loop {
            let Some(mut live) = objects::placement(hub.client(), &self.key).await? else {
                return Ok(());
            };
            if live.metadata.uid.as_ref() != Some(&uid) {
                let why = "its placement was replaced meanwhile; run the command again";
                return Err(ApiError::Rejected(why.to_owned()));
            }
            if !update::set_annotation(&mut live, keys::DELETE_DATA, value) {
                return Ok(());
            }
            match hub.replace(&live).await {
                Ok(_) => return Ok(()),
                Err(error) => retry.retry_if_conflict(error).await?,
            }
        }
    }
}

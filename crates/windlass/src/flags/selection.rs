//! The flags that limit what can be placed. The hub and the previews share them. Few users need
//! them, so the short help leaves them out.

use windlass_frontend::Failure;
use windlass_objects::Confinement;
use windlass_plan::selection::rules::ApiFilter;

use super::values;

#[derive(clap::Args)]
pub(crate) struct SelectionFlags {
    /// Kinds that are not placed, in addition to those that never are: group, group/version, group/version/Kind,Kind
    /// or v1/Kind, separated by semicolons.
    #[arg(
        long,
        env = "WINDLASS_SKIPPED_PROPAGATING_APIS",
        default_value = "",
        hide_short_help = true,
        hide_default_value = true,
        conflicts_with = "allowed_propagating_apis"
    )]
    skipped_propagating_apis: String,
    /// The only kinds that are placed, in the same format.
    #[arg(
        long,
        env = "WINDLASS_ALLOWED_PROPAGATING_APIS",
        default_value = "",
        hide_short_help = true,
        hide_default_value = true
    )]
    allowed_propagating_apis: String,
    /// Namespaces that are not placed, in addition to the reserved ones; separated by commas or semicolons.
    #[arg(
        long,
        env = "WINDLASS_SKIPPED_PROPAGATING_NAMESPACES",
        default_value = "",
        hide_short_help = true,
        hide_default_value = true
    )]
    skipped_propagating_namespaces: String,
    /// What ResourcePlacements, ResourceEnvelopes and ResourceOverrides may also do, separated by commas: rbac (place
    /// Roles and RoleBindings, and change rights), pod-security (change what Pods may do on their node), quota (place
    /// and change ResourceQuotas and LimitRanges).
    #[arg(
        long,
        env = "WINDLASS_ALLOWED_IN_NAMESPACED_PLACEMENTS",
        default_value = "",
        hide_short_help = true,
        hide_default_value = true
    )]
    allowed_in_namespaced_placements: String,
    /// Set this if the hub's cluster runs its own workloads: PersistentVolumeClaims are then not placed.
    #[arg(long, alias = "enable-custom-workload", env = "WINDLASS_ENABLE_WORKLOAD", default_value = "false",
        action = clap::ArgAction::Set, num_args = 0..=1, require_equals = true, default_missing_value = "true",
        value_parser = values::parse_bool, hide_short_help = true)]
    enable_workload: bool,
}

impl SelectionFlags {
    pub(crate) fn filter(&self) -> Result<ApiFilter, Failure> {
        let filter = ApiFilter::new(
            &self.skipped_propagating_apis,
            &self.allowed_propagating_apis,
        )?;
        Ok(filter
            .reserving(&self.skipped_propagating_namespaces)
            .with_hub_workloads(self.enable_workload)
            .confining(Confinement::new(&self.allowed_in_namespaced_placements)?))
    }
}

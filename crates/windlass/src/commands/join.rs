//! `windlass join`: adds a cluster to the fleet.

use windlass_frontend::Failure;

pub(crate) use crate::flags::join::JoinArgs;
use crate::flags::join::join;
use crate::flags::values;

pub(crate) async fn run(args: JoinArgs) -> Result<(), Failure> {
    values::warn_if_env_var_set("take-over", args.take_over);
    values::warn_if_env_var_set("replace", args.replace);
    join(args).await
}

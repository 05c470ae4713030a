//! `windlass join`: adds a cluster to the fleet.

use windlass_client::Failure;

pub use crate::flags::join::Args;
use crate::flags::join::join;
use crate::flags::values;

pub async fn run(args: Args) -> Result<(), Failure> {
    values::warn_if_set("take-over", args.take_over);
    values::warn_if_set("replace", args.replace);
    join(args).await
}

//! `windlass join`: adds a cluster to the fleet.

use windlass_client::Failure;

use crate::flags::values;
pub use crate::fleet::join::Args;
use crate::fleet::join::join;

pub async fn run(args: Args) -> Result<(), Failure> {
    values::warn_if_set("take-over", args.take_over);
    values::warn_if_set("replace", args.replace);
    join(args).await
}

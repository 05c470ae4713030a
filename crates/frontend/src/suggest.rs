//! Commands that messages suggest. They repeat the flags that chose the hub; otherwise, a pasted
//! `windlass leave east --force` would act on kubectl's current context.

use std::sync::OnceLock;

/// The flags that chose the hub. They are global, because messages deep inside a command need them.
static FLAGS: OnceLock<String> = OnceLock::new();

/// The flags that chose the hub, each after a space. Both windlass and kubectl accept them.
pub fn flags() -> &'static str {
    FLAGS.get().map_or("", String::as_str)
}

/// The command that installs the CRDs on this hub.
pub fn install_crds() -> String {
    format!(
        "windlass crds | kubectl apply --server-side -f -{}",
        flags()
    )
}

/// Sets the result of [`flags`]. Only the first call has an effect.
pub fn set_flags(flags: String) {
    FLAGS.get_or_init(|| flags);
}

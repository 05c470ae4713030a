//! Sets `cfg(test_settings)` in debug builds. `debug_assertions` can't distinguish them from release builds, because
//! both disable it.

use std::env::var;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(test_settings)");
    // The image's profile inherits from `dev`, so Cargo calls it "debug", too.
    let is_debug = var("PROFILE").is_ok_and(|profile| profile == "debug")
        && var("OPT_LEVEL").is_ok_and(|level| level == "0" || level == "1");
    if is_debug {
        println!("cargo::rustc-cfg=test_settings");
    }
}

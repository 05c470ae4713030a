//! Links the C code that makes random numbers repeatable.

fn main() {
    println!("cargo::rerun-if-changed=getrandom.c");
    let objects = cc::Build::new()
        .file("getrandom.c")
        .cargo_metadata(false)
        .compile_intermediates();
    for object in objects {
        println!("cargo::rustc-link-arg-tests={}", object.display());
    }
}

//! Compiles the C code that makes random numbers repeatable in simulations. Only integration tests link it.

fn main() {
    println!("cargo::rerun-if-changed=tests/simulation/getrandom.c");
    let objects = cc::Build::new()
        .file("tests/simulation/getrandom.c")
        .cargo_metadata(false)
        .compile_intermediates();
    for object in objects {
        println!("cargo::rustc-link-arg-tests={}", object.display());
    }
}

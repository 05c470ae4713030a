//! The Addons in the fixtures of the releases get their next render. The suite `releases` does all that needs no Helm.

use windlass_tests::charts::Helm;
use windlass_tests::upgrades::{App, Fixture, Shop};
use windlass_tests::{root, time};

pub(super) fn addon_of_each_release_keeps_its_password_through_a_change_and_a_rollback() {
    for file in std::fs::read_dir(root().join("tests/releases")).unwrap() {
        let file = file.unwrap().path();
        let release = file.file_stem().unwrap().to_str().unwrap();
        println!("{release}");
        let mut loaded = Fixture::read(release).load("upgrade-addons");
        let passwords = Shop(&loaded.fleet).passwords();
        loaded.start(&[&format!("--helm-binary={}", Helm::binary().display())]);

        let (shop, app) = (Shop(&loaded.fleet), App::named(&loaded.fleet, "shop"));
        time::at_real_speed(|| shop.install("3"));
        assert_eq!(shop.passwords(), passwords);
        app.command("rollback addon/shop").runs_versions("2 2 2");
        assert_eq!(shop.passwords(), passwords);
    }
}

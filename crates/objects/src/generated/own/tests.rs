use super::*;
use crate::generated::preserve_live_values;

/// A ConfigMap with a kept password, and a copy of it.
fn render(password: &str, lineage: &str) -> Value {
    let mut object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "db"},
        "data": {"password": password, "url": format!("db://{password}@host")}});
    let mut marks = GeneratedFields {
        kept: vec!["/data/password".to_owned()],
        copies: vec!["/data/url".to_owned()],
        lineage: lineage.to_owned(),
        addon: "db".to_owned(),
        ..GeneratedFields::default()
    };
    marks.record_value_digests(&object);
    marks.write_to(&mut object);
    object
}

fn version(object: Value) -> Vec<Arc<Manifest>> {
    vec![Arc::new(Manifest::of_snapshot(object).vouched(true))]
}

fn need(password: &str) -> OwnValuesNeed {
    OwnValuesNeed::all_of(&version(render(password, "hub"))).remove(0)
}

fn delivered(overridden: Value, own: &[Value]) -> Result<Value, String> {
    let variant = version(render("of-the-hub", "hub"));
    let all = with_own_values(&version(overridden), &variant, &need("of-the-hub"), own);
    all.lacking
        .map_or_else(|| Ok(all.manifests[0].object.clone()), Err)
}

#[test]
fn cluster_gets_its_own_value_and_its_copies_unless_an_override_sets_one() {
    let (hubs, own) = (
        render("of-the-hub", "hub"),
        [render("of-the-cluster", "own")],
    );
    let got = delivered(hubs.clone(), &own).unwrap();
    assert_eq!(got["data"], own[0]["data"]);
    assert_eq!(GeneratedFields::of(&got).unwrap().lineage, "own");
    let mut overridden = hubs.clone();
    overridden["data"]["password"] = "of-the-override".into();
    assert_eq!(
        delivered(overridden, &own).unwrap()["data"]["password"],
        "of-the-override"
    );
    assert!(
        delivered(hubs, &[])
            .unwrap_err()
            .contains("/data/password of ConfigMap db")
    );
}

#[test]
fn preview_without_the_own_render_finds_no_difference() {
    let hubs = render("of-the-hub", "hub");
    let object = delivered(hubs.clone(), &[render("of-the-cluster", "own")]).unwrap();
    let mut marked = ObjectWithGeneratedFields::of(&Manifest::of_snapshot(hubs)).unwrap();
    marked.live = Some(LiveCounterpart {
        object: object.clone(),
        is_ours: true,
    });
    preserve_live_values(std::slice::from_mut(&mut marked)).unwrap();
    assert_eq!(marked.object, object);
}

#[test]
fn only_a_render_of_the_hub_asks_for_values() {
    let forged = Arc::new(Manifest::of_snapshot(render("of-the-hub", "hub")));
    assert_eq!(OwnValuesNeed::all_of(&[forged]), []);
    let from_a_cluster = delivered(
        render("of-the-hub", "hub"),
        &[render("of-the-cluster", "own")],
    );
    assert_eq!(OwnValuesNeed::all_of(&version(from_a_cluster.unwrap())), []);
}

#[test]
fn last_ten_renders_stay_for_rollbacks() {
    let mut renders = OwnRenders::default();
    for number in 0..11 {
        renders.add(
            &need(&number.to_string()),
            vec![render(&format!("own-{number}"), "own"), json!({})],
        );
    }
    assert_eq!(renders.get(&need("0")), None);
    assert_eq!(renders.get(&need("1")), Some(&[render("own-1", "own")][..]));
    assert_eq!(renders.latest(), [render("own-10", "own")]);
}

#[test]
fn need_fits_a_render_with_the_same_fields_and_settings() {
    let mut other_host = render("of-the-hub", "hub");
    let mut marks = GeneratedFields::of(&other_host).unwrap();
    marks
        .settings
        .insert("/data/password".to_owned(), "other".to_owned());
    marks.write_to(&mut other_host);
    for (objects, fits) in [
        (vec![render("rotated", "new")], true),
        (vec![other_host], false),
        (vec![], false),
    ] {
        assert_eq!(need("of-the-hub").fits(&objects), fits);
    }
}

#[test]
fn override_does_not_turn_own_values_off() {
    let (hubs, own) = (
        render("of-the-hub", "hub"),
        [render("of-the-cluster", "own")],
    );
    let mut unmarked = hubs.clone();
    unmarked["metadata"]["annotations"] = json!({});
    for object in [hubs.clone(), unmarked] {
        let by_a_tenant = [Arc::new(Manifest::of_snapshot(object))];
        let got = with_own_values(
            &by_a_tenant,
            &version(hubs.clone()),
            &need("of-the-hub"),
            &own,
        );
        assert_eq!(
            Ok(&got.manifests[0].object),
            delivered(hubs.clone(), &own).as_ref()
        );
    }
}

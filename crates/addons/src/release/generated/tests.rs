use super::*;

fn secret(password: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": {"password": password, "user": "app"}})
}

/// A Secret, and a ConfigMap with each kind of field.
fn render(password: &str, run: u32) -> Vec<Value> {
    let data = json!({"url": format!("db://{password}@host"), "encoded": fields::encode_base64(password),
        "hash": short_digest(&json!(password)),
        "salted": format!("$2a$10${run}"), "random": run.to_string(), "fixed": "a"});
    vec![
        secret(password),
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": data}),
    ]
}

fn marks(object: &Value) -> Option<[Vec<String>; 3]> {
    GeneratedFields::of(object).map(|it| [it.kept, it.copies, it.derived.into_keys().collect()])
}

fn evidence<'a>(
    first: &'a [Value],
    looked_up: &'a BTreeSet<RenderedObjectKey>,
    rotations: &'a Rotations,
) -> VariantRuns<'a> {
    VariantRuns {
        addon: "db",
        values: &[],
        previous: &[],
        first,
        existing: first,
        blind: None,
        looked_up,
        has_unanswered_lookups: false,
        kept_on_clusters: &[],
        rotations,
    }
}

#[test]
fn runs_show_which_fields_are_kept_copied_or_derived() {
    let (first, blind) = (render("password-1", 1), render("password-2", 3));
    let (looked_up, rotations) = (
        [RenderedObjectKey::of(&first[0])].into(),
        Rotations::of(&RenderOptions::default(), &[]),
    );
    let evidence = VariantRuns {
        blind: Some(&blind),
        ..evidence(&first, &looked_up, &rotations)
    };
    // The second chart omits the Secret once it exists.
    for skipped in [0, 1] {
        let mut objects = render("password-1", 2).split_off(skipped);
        mark_generated_values(&evidence, &mut objects).unwrap();
        objects.rotate_right(skipped);
        assert_eq!(
            json!(marks(&objects[0])),
            json!([["/data/password"], [], []])
        );
        assert_eq!(
            json!(marks(&objects[1])),
            json!([
                [],
                ["/data/encoded", "/data/url"],
                ["/data/hash", "/data/salted"]
            ])
        );
    }
}

#[test]
fn random_secret_stays_only_if_the_chart_may_want_that() {
    let (first, mut previous) = (render("password-1", 1), render("password-0", 0));
    GeneratedFields::default().write_to(&mut previous[0]);
    let none = BTreeSet::new();
    for (has_unanswered_lookups, rotation, expected) in [
        (false, 0, "password-2"),
        (true, 0, "password-0"),
        (true, 1, "password-2"),
    ] {
        let options = RenderOptions {
            rotations: Some([("db".to_owned(), rotation)].into()),
            ..RenderOptions::default()
        };
        let rotations = Rotations::of(&options, &previous);
        let evidence = VariantRuns {
            previous: &previous,
            has_unanswered_lookups,
            ..evidence(&first, &none, &rotations)
        };
        let mut objects = render("password-2", 2);
        mark_generated_values(&evidence, &mut objects).unwrap();
        assert_eq!(
            fields::decoded_text(&normalize_string_data(&objects[0]), "/data/password").unwrap(),
            expected
        );
        assert_eq!(objects[1]["data"]["url"], format!("db://{expected}@host"));
        assert_eq!(objects[1]["data"]["hash"], short_digest(&json!(expected)));
    }
}

/// Marks the second of two runs of a chart whose `lookup` gets no answer.
fn blindly(previous: &[Value], rotation: u64, runs: [Vec<Value>; 2]) -> Result<Vec<Value>, String> {
    let options = RenderOptions {
        rotations: Some([("db".to_owned(), rotation)].into()),
        ..RenderOptions::default()
    };
    let ([first, mut objects], none) = (runs, BTreeSet::new());
    let rotations = Rotations::of(&options, previous);
    let evidence = VariantRuns {
        previous,
        has_unanswered_lookups: true,
        ..evidence(&first, &none, &rotations)
    };
    mark_generated_values(&evidence, &mut objects).map(|()| objects)
}

#[test]
fn values_of_a_render_without_lookup_survive_one_with_it() {
    let runs = [render("password-1", 1), render("password-2", 2)];
    let previous = blindly(&[], 0, runs).unwrap();
    let rotations = Rotations::of(&RenderOptions::default(), &previous);
    let blind = render("password-5", 5);
    let secret = BTreeSet::from([RenderedObjectKey::of(&previous[0])]);
    let hash =
        |objects: &[Value]| GeneratedFields::of(&objects[1]).unwrap().derived["/data/hash"].clone();
    for (looked_up, passwords) in [
        (secret, ["password-2", "password-2"]),
        (BTreeSet::new(), ["password-3", "password-4"]),
    ] {
        let (first, mut objects) = (render(passwords[0], 3), render(passwords[1], 4));
        let evidence = VariantRuns {
            previous: &previous,
            blind: Some(&blind),
            ..evidence(&first, &looked_up, &rotations)
        };
        mark_generated_values(&evidence, &mut objects).unwrap();
        assert_eq!(password_of(&objects), "password-2");
        assert_eq!(
            GeneratedFields::of(&objects[0]),
            GeneratedFields::of(&previous[0])
        );
        // Another digest would hold a cluster that has its own password.
        assert_eq!(hash(&objects), hash(&previous));
    }
}

fn password_of(objects: &[Value]) -> String {
    fields::decoded_text(&normalize_string_data(&objects[0]), "/data/password").unwrap()
}

#[test]
fn setting_beside_a_value_that_no_lookup_keeps_is_never_frozen() {
    let runs =
        |host: &str, random: [&str; 2]| random.map(|it| vec![secret(&format!("{it}@{host}"))]);
    let previous = blindly(&[], 0, runs("one", ["random-1", "random-2"])).unwrap();
    for (host, rotation, expected) in [
        ("one", 0, Some("random-2@one")),
        ("two", 0, None),
        ("two", 1, Some("random-4@two")),
    ] {
        let next = blindly(&previous, rotation, runs(host, ["random-3", "random-4"]));
        assert_eq!(next.ok().map(|it| password_of(&it)).as_deref(), expected);
    }
}

#[test]
fn password_from_the_values_does_not_make_a_rotation_due_again() {
    let mut previous = Vec::new();
    for (passwords, expected) in [
        (["random-1", "random-2"], "random-2"),
        (["by-value", "by-value"], "by-value"),
        (["random-3", "random-4"], "by-value"),
    ] {
        previous = blindly(&previous, 1, passwords.map(|it| vec![secret(it)])).unwrap();
        assert_eq!(password_of(&previous), expected);
    }
}

#[test]
fn new_variant_starts_with_the_highest_rotation_of_the_others() {
    let previous = [2, 1].map(|rotation| {
        let mut object = secret("password");
        let generated = GeneratedFields {
            rotation,
            ..GeneratedFields::default()
        };
        generated.write_to(&mut object);
        object
    });
    let rotations = Rotations::of(&RenderOptions::default(), &previous);
    assert_eq!(
        rotations.effective_count(&RenderedObjectKey::of(&previous[0])),
        2
    );
}

#[test]
fn time_in_a_secret_is_no_setting() {
    let runs = |minute: &str| {
        ["01", "02"].map(|it| vec![secret(&format!("2026-01-01T10:{minute}:{it}Z"))])
    };
    let previous = blindly(&[], 0, runs("15")).unwrap();
    assert!(blindly(&previous, 0, runs("16")).is_ok());
}

#[test]
fn hash_that_stays_is_refused_only_if_a_given_password_changes() {
    let (first, none) = (render("password-1", 1), BTreeSet::new());
    let marked = |previous: &[Value], values: Value| {
        let (rotations, values) = (Rotations::of(&RenderOptions::default(), previous), [values]);
        let evidence = VariantRuns {
            values: &values,
            previous,
            has_unanswered_lookups: true,
            ..evidence(&first, &none, &rotations)
        };
        let mut objects = render("password-2", 2);
        let marked = mark_generated_values(&evidence, &mut objects);
        marked.map(|()| objects)
    };
    let mut previous = marked(&[], json!({"adminPassword": "a"})).unwrap();
    previous[0]["data"]["password"] = json!(fields::encode_base64("password-0"));
    assert!(marked(&previous, json!({"adminPassword": "a", "host": "b"})).is_ok());
    assert!(marked(&previous, json!({"adminPassword": "b"})).is_err());
}

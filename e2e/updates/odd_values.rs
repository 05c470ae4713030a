//! Values that an API server stores in another form than a file has.

use windlass_tests::Fleet;
use windlass_tests::place::{App, crd, deployment};

use super::MEMBER;

fn assert_no_difference(app: App<'_>) {
    assert_eq!(app.run("windlass diff $NS"), Ok(String::new()));
}

pub(super) fn keys_without_values_are_placed_as_by_kubectl_and_do_not_differ(fleet: &Fleet) {
    let app = App::new(fleet, "empty");
    let thing = crd("Blank", "example.com", &["v1"]);
    // The second and the third version change a key from no value to one, and back.
    for value in ["", "a", ""] {
        let metadata = format!(
            "metadata: {{name: a, namespace: $NS, labels: {{key: {value} }}, annotations: {{key: {value} }}, finalizers: }}"
        );
        let object = |kind: &str, fields: &str| format!("{{{kind}, {metadata}, {fields}}}");
        let objects = [
            object(
                "apiVersion: v1, kind: ConfigMap",
                &format!("data: {{key: {value} }}, binaryData: "),
            ),
            object(
                "apiVersion: v1, kind: Secret",
                &format!("stringData: {{key: {value} }}, type: "),
            ),
            object(
                "apiVersion: v1, kind: Service",
                "spec: {ports: [{port: 80, targetPort: , name: }], type: , selector: }",
            ),
            object(
                "apiVersion: example.com/v1, kind: Blank",
                &format!("spec: {{key: {value} }}"),
            ),
            deployment(
                "web",
                "strategy: , replicas: ,",
                "volumes: [{name: a, emptyDir: }], securityContext: , tolerations: ,",
            )
            .replace(
                "name: c,",
                "name: c, resources: , env: [{name: A, value: }], imagePullPolicy: ,",
            ),
        ];
        app.place(
            &Vec::from_iter(objects.iter().chain([&thing]).map(String::as_str)),
            "",
        );
        for path in ["{.metadata.labels}", "{.data}"] {
            let found = app.on(MEMBER, "configmap a", path);
            assert!(found.contains(&format!(r#""key":"{value}""#)), "{found}");
        }
        assert_no_difference(app);
    }
}

pub(super) fn large_numbers_are_placed_and_do_not_differ(fleet: &Fleet) {
    let app = App::new(fleet, "large");
    let numbers = [
        "18446744073709551615",
        "9.223372036854776e+18",
        "9223372036854775807",
        "9223372036854775808",
        "-9223372036854775809",
        "-9.223372036854776e+18",
        "1e16",
        "1.5e300",
        "1e21",
        "1e-7",
        "-0.0",
        "123456789012345678901234567890",
    ];
    let fields = numbers
        .iter()
        .enumerate()
        .map(|(at, it)| format!("f{at}: {{type: number, maximum: {it}}}"));
    let schema = format!(
        "properties: {{{}}}, x-kubernetes",
        Vec::from_iter(fields).join(", ")
    );
    let disk = format!(
        "{{apiVersion: example.com/v1, kind: Disk, metadata: {{name: a, namespace: $NS}}, spec: [{}]}}",
        numbers.join(", ")
    );
    app.place(
        &[
            &crd("Disk", "example.com", &["v1"]).replace("x-kubernetes", &schema),
            &disk,
        ],
        "",
    );
    assert_no_difference(app);
}

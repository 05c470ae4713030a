use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use futures::future::join_all;
use http::Response;
use http_body_util::BodyExt;
use jiff::{SignedDuration, Timestamp};
use kube::client::DynBody;
use serde_json::{Value, json};

use super::*;
use crate::clock;
use crate::simulated::{self, Wire};

const SERVER: &str = "https://a.example.com";

/// A file with the provider `p`. `more` adds or replaces fields of its entry.
fn file(exec: &Value, more: &Value) -> String {
    let mut entry =
        json!({"name": "p", "execConfig": exec, "allowedHosts": ["*.example.com", "127.0.0.1"]});
    json_patch::merge(&mut entry, more);
    json!({ "providers": [entry] }).to_string()
}

fn parse(text: &str) -> Result<Providers, String> {
    Providers::new(&windlass_files::values(text)?)
}

fn tokens(providers: &Providers, member: &str, cluster: &Value) -> Result<TokenSource, String> {
    let cluster = &serde_json::from_value(cluster.clone()).unwrap();
    let member = Some(member);
    providers.tokens("p", TokenTarget { member, cluster })
}

/// The token that a shell script prints, or the error.
async fn outcome(script: &str, more: &Value, cluster: &Value) -> String {
    let env = json!([{"name": "OWN", "value": "own-${MEMBER-CLUSTER-NAME}"}]);
    let exec = json!({"command": "sh", "args": ["-c", script, "sh"], "env": env});
    let providers = parse(&file(&exec, more)).unwrap();
    let header = async { tokens(&providers, "east", cluster)?.header().await };
    header
        .await
        .map_or_else(|why| why, |it| it.to_str().unwrap().to_owned())
}

fn printing(token: &str) -> String {
    format!(r#"echo "{{\"status\": {{\"token\": \"{token}\"}}}}""#)
}

#[test]
fn files_of_other_consumers_are_read_and_mistakes_are_named() {
    let exec = json!({"command": "x", "args": null, "env": null, "installHint": "", "interactiveMode": "Never"});
    let with = |more: Value| file(&exec, &more);
    let yaml = "providers:\n- {name: p, execConfig: {command: x}, allowedHosts: [a.test]}\n";
    let entry = "{name: p, execConfig: {command: x}, allowedHosts: [a.test]}";
    for (text, expected) in [
        (with(json!({"profileSourcedCLIArgsPolicy": ""})), "p"),
        (with(json!({})).replace('{', "{\n\t"), "p"),
        (yaml.to_owned(), "p"),
        (
            with(json!({"allowedHosts": null})),
            "providers[0]: allowedHosts must list",
        ),
        (
            with(json!({"allowedHosts": ["*"]})),
            "providers[0]: allowedHosts has \"*\"",
        ),
        (
            with(json!({"allowedHost": []})),
            "providers[0]: unknown field `allowedHost`",
        ),
        (
            with(json!({"timeoutSeconds": 0})),
            "providers[0]: timeoutSeconds must be",
        ),
        (
            with(json!({"execConfig": {"apiVersion": "v1"}})),
            "providers[0]: execConfig.apiVersion",
        ),
        (
            with(json!({"execConfig": {"env": "KEY=private"}})),
            "providers[0]: a field has the wrong type",
        ),
        (
            format!("providers: [{entry}, {entry}]"),
            "two providers have the name p",
        ),
        (String::new(), "the file must be one document"),
        ("{private".to_owned(), ""),
    ] {
        let found = parse(&text).map_or_else(|why| why, |it| it.names().collect());
        assert!(
            found.starts_with(expected) && !found.contains("private"),
            "{text}: {found}"
        );
    }
}

#[test]
fn tokens_go_only_to_allowed_servers_that_are_verified() {
    let providers = parse(&file(&json!({"command": "x"}), &json!({}))).unwrap();
    for (cluster, expected) in [
        (json!({"server": "https://a.example.com:6443/k8s"}), ""),
        (json!({"server": "http://127.0.0.1:9090"}), ""),
        (
            json!({"server": SERVER, "proxy-url": "socks5://p.example.com"}),
            "",
        ),
        (
            json!({"server": "https://other.test"}),
            "does not allow this server",
        ),
        (
            json!({"server": "https://other.test/a.example.com"}),
            "does not allow this server",
        ),
        (
            json!({"server": "https://other.test", "tls-server-name": "a.example.com"}),
            "does not allow this server",
        ),
        (
            json!({"server": "https://a.example.com@other.test"}),
            "has no user",
        ),
        (json!({"server": "a.example.com"}), "begins with https://"),
        (
            json!({"server": SERVER, "proxy-url": "http://other.test"}),
            "does not allow this proxy",
        ),
        (json!({"server": "http://a.example.com"}), "without TLS"),
        (
            json!({"server": SERVER, "insecure-skip-tls-verify": true}),
            "not verified",
        ),
    ] {
        let found = tokens(&providers, "east", &cluster)
            .err()
            .unwrap_or_default();
        assert!(
            found.contains(expected) && found.is_empty() == expected.is_empty(),
            "{cluster}: {found}"
        );
    }
    let missing = tokens(&Providers::default(), "east", &json!({"server": SERVER}));
    assert!(missing.err().unwrap().contains("is not configured"));
}

#[tokio::test]
async fn a_cluster_reaches_the_program_only_as_far_as_the_file_allows() {
    let extended = |name: &str, extension: Value| json!({"server": SERVER, "extensions": [{"name": name, "extension": extension}]});
    let config = |value: &str| extended(CONFIG_EXTENSION, json!({"id": value}));
    let args = extended(ARGS_EXTENSION, json!(["--id=a"]));
    let env = extended(ENV_EXTENSION, json!({"OWN": "theirs", "NEW": "new"}));
    let policy =
        |name: &str| json!({"profileSourcedEnvVarsPolicy": name, "allowedEnv": ["OWN", "NEW"]});
    let append = json!({"profileSourcedCLIArgsPolicy": "Append", "allowedFlags": ["--id"]});
    let info = "$(echo $KUBERNETES_EXEC_INFO | grep -c 'config.:{.id.:.x')";
    for (token, more, cluster, expected) in [
        ("${OWN}", json!({}), config("x"), "Bearer own-east"),
        (
            "${CONFIG-KEY-id}",
            json!({}),
            config("arn:a/b"),
            "Bearer arn:a/b",
        ),
        (
            "${CONFIG-KEY-id}",
            json!({}),
            config("--flag"),
            "must begin with a letter or digit",
        ),
        (
            "${CONFIG-KEY-id}",
            json!({}),
            config("a$(b)"),
            "and have only those and -_.:/@+=,",
        ),
        (
            "${CONFIG-KEY-other}",
            json!({}),
            config("x"),
            "setting other, which is not set",
        ),
        (info, json!({}), config("x"), "Bearer 0"),
        (
            info,
            json!({"execConfig": {"provideClusterInfo": true}}),
            config("x"),
            "Bearer 1",
        ),
        ("<$1>", json!({}), args.clone(), "Bearer <>"),
        ("<$1>", append.clone(), args, "Bearer <--id=a>"),
        (
            "t",
            append,
            extended(ARGS_EXTENSION, json!(["--id", "a", "--host=b"])),
            "the flag \"--host\"; add it",
        ),
        ("$OWN,$NEW.", json!({}), env.clone(), "Bearer own-east,."),
        (
            "$OWN,$NEW.",
            policy("AppendIfNotExists"),
            env.clone(),
            "Bearer own-east,new.",
        ),
        ("$OWN,$NEW.", policy("Replace"), env, "Bearer theirs,new."),
        (
            "t",
            policy("Replace"),
            extended(ENV_EXTENSION, json!({"LD_PRELOAD": "a"})),
            "add it to the provider's allowedEnv",
        ),
    ] {
        let found = outcome(&printing(token), &more, &cluster).await;
        assert!(
            found.contains(expected),
            "{token} {more} {cluster}: {found}"
        );
    }
}

#[tokio::test]
async fn a_failure_never_quotes_the_program_or_its_output() {
    let (cluster, limit) = (json!({"server": SERVER}), json!({"timeoutSeconds": 1}));
    let missing = json!({"execConfig": {"command": "/private/missing"}});
    let none = json!({});
    for (script, more, expected) in [
        (
            "echo private; echo private >&2; exit 3",
            &none,
            "has failed (exit status: 3)",
        ),
        ("echo private", &none, "has not printed an ExecCredential"),
        (
            r#"echo '{"status": {"clientKeyData": "private"}}'"#,
            &none,
            "has printed no status.token",
        ),
        (
            r#"echo '{"status": {"token": "t", "expirationTimestamp": "private"}}'"#,
            &none,
            "is not a time",
        ),
        ("yes private", &none, "has printed more than"),
        ("tail -f /dev/null", &limit, "did not finish within 1 s"),
        ("", &missing, "can't be started"),
    ] {
        let found = outcome(script, more, &cluster).await;
        assert!(
            found.contains(expected) && !found.contains("private"),
            "{script}: {found}"
        );
    }
}

/// A simulated program that takes a second.
#[derive(Default)]
struct Program {
    runs: AtomicUsize,
    running: AtomicUsize,
    most_running: AtomicUsize,
    /// The life of its tokens in seconds. With 0, it fails.
    life: AtomicUsize,
}

impl Program {
    fn start(args: &[&str], life: usize) -> (Arc<Self>, Providers) {
        let program = Arc::<Self>::default();
        program.life.store(life, Relaxed);
        let shared = Arc::clone(&program);
        let wire: Wire = Arc::new(move |_| Box::pin(Arc::clone(&shared).run()));
        let wires = BTreeMap::from([("program://p".to_owned(), wire)]);
        simulated::begin(Timestamp::UNIX_EPOCH, 1, wires);
        let text = file(&json!({"command": "x", "args": args}), &json!({}));
        (program, parse(&text).unwrap())
    }

    async fn run(self: Arc<Self>) -> Result<Response<Box<DynBody>>, BoxError> {
        let run = self.runs.fetch_add(1, Relaxed);
        let running = self.running.fetch_add(1, Relaxed) + 1;
        self.most_running.fetch_max(running, Relaxed);
        clock::sleep(Duration::from_secs(1)).await;
        self.running.fetch_sub(1, Relaxed);
        let life = Some(self.life.load(Relaxed)).filter(|life| *life > 0);
        let expires = clock::now() + SignedDuration::from_secs(life.ok_or("it fails")?.try_into()?);
        let status = json!({"token": format!("t{run}"), "expirationTimestamp": expires});
        let body = Body::from(json!({ "status": status }).to_string().into_bytes());
        Ok(Response::new(
            Box::new(body.map_err(Into::into)) as Box<DynBody>
        ))
    }
}

/// Sends a request every 20 s for an hour, as the hub's probes do. Returns how many had to wait.
async fn probe_for_an_hour(tokens: &TokenSource, is_rejected: bool) -> usize {
    let mut waits = 0;
    for _ in 0..180 {
        let begun = clock::monotonic();
        if let Some(header) = tokens.header().await.ok().filter(|_| is_rejected) {
            tokens.record_rejection(&header);
        }
        waits += usize::from(clock::monotonic() > begun);
        clock::sleep_until(begun + Duration::from_secs(20)).await;
    }
    waits
}

#[tokio::test(start_paused = true)]
async fn a_fleet_of_1000_clusters_starts_one_program_per_token_and_waits_only_once() {
    let own: &[&str] = &["${MEMBER-CLUSTER-NAME}"];
    // The arguments, the life of a token in minutes, and the runs in the second hour.
    for (args, minutes, expected) in [
        (own, 14, 4000..=5000),
        (own, 60, 1000..=1100),
        (&[], 60, 1..=2),
    ] {
        let (program, providers) = Program::start(args, minutes * 60);
        let of = |at| tokens(&providers, &format!("c{at}"), &json!({"server": SERVER})).unwrap();
        let fleet: Vec<TokenSource> = (0..1000).map(of).collect();
        let hour = || join_all(fleet.iter().map(|it| probe_for_an_hour(it, false)));
        hour().await;
        let before = program.runs.load(Relaxed);
        let waits: usize = hour().await.into_iter().sum();
        let runs = program.runs.load(Relaxed) - before;
        println!("{args:?}, {minutes} minutes: {runs} runs per hour, {waits} waits");
        assert!(
            expected.contains(&runs) && waits == 0,
            "{runs} runs, {waits} waits"
        );
        assert!(program.most_running.load(Relaxed) <= 8);
    }
    simulated::end();
}

#[tokio::test(start_paused = true)]
async fn failures_and_rejections_back_off_and_a_valid_token_stays_in_use() {
    let (program, providers) = Program::start(&[], 1000);
    let tokens = tokens(&providers, "east", &json!({"server": SERVER})).unwrap();
    let first = tokens.header().await.unwrap();
    program.life.store(0, Relaxed);
    for _ in 0..99 {
        clock::sleep(Duration::from_secs(10)).await;
        assert_eq!(tokens.header().await.unwrap(), first);
    }
    clock::sleep(Duration::from_secs(10)).await;
    assert!(tokens.header().await.unwrap_err().contains("has failed"));
    for (life, is_rejected) in [(0, false), (100_000, true)] {
        program.life.store(life, Relaxed);
        program.runs.store(0, Relaxed);
        assert_eq!(probe_for_an_hour(&tokens, is_rejected).await, 0);
        let runs = program.runs.load(Relaxed);
        assert!((20..=40).contains(&runs), "{life}: {runs}");
    }
    assert!(tokens.header().await.is_ok());
    simulated::end();
}

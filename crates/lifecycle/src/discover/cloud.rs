//! Argo CD reaches the clusters of the three clouds with `argocd-k8s-auth`, which exists only in its image. This
//! module reads such a command line, and knows the program that an administrator has instead. Pure.

use std::path::Path;

use kube::config::ExecConfig;
use serde_json::{Value, json};
use windlass_cluster::providers::{ARGS_EXTENSION, CONFIG_EXTENSION};

pub(crate) const ARGO_CD_PROGRAM: &str = "argocd-k8s-auth";
pub(crate) const API_VERSION: &str = "client.authentication.k8s.io/v1beta1";
/// The application that stands for the API servers of all AKS clusters.
const AKS_SERVER_ID: &str = "6dae42f8-4368-4678-94ff-3960e28e3630";
/// The flags of `argocd-k8s-auth aws`, which the AWS CLI has too, and their names as settings.
const AWS_FLAGS: [(&str, &str); 3] = [
    ("--cluster-name", "clusterName"),
    ("--role-arn", "roleARN"),
    ("--profile", "profile"),
];

/// A command line of Argo CD's program.
pub(crate) struct CloudLogin<'a> {
    /// `aws`, `gcp` or `azure`.
    pub cloud: &'a str,
    exec: &'a ExecConfig,
    server: &'a str,
}

impl<'a> CloudLogin<'a> {
    pub(super) fn of(exec: &'a ExecConfig, server: &'a str) -> Option<Self> {
        let program = Path::new(exec.command.as_ref()?).file_name()?;
        let cloud = exec.args.as_ref()?.first()?.as_str();
        let is_known = program == ARGO_CD_PROGRAM && ["aws", "gcp", "azure"].contains(&cloud);
        is_known.then_some(Self {
            cloud,
            exec,
            server,
        })
    }

    fn flag(&self, name: &str) -> Option<&'a str> {
        let mut args = self.exec.args.iter().flatten();
        let rest = args.find_map(|arg| {
            arg.strip_prefix(name)
                .filter(|it| it.is_empty() || it.starts_with('='))
        })?;
        rest.strip_prefix('=')
            .or_else(|| args.next().map(String::as_str))
    }

    fn env_var(&self, name: &str) -> Option<&'a str> {
        let mut all = self.exec.env.iter().flatten();
        let found = all.find(|it| it.get("name").is_some_and(|it| it == name))?;
        found.get("value").map(String::as_str)
    }

    fn region(&self) -> Option<&'a str> {
        let start = self
            .server
            .split_once(".eks.amazonaws.")
            .map(|(start, _)| start);
        let region = start.and_then(|start| start.rsplit('.').next());
        region.or_else(|| self.env_var("AWS_REGION"))
    }

    fn aws_flags(&self) -> Vec<&'a str> {
        let given = AWS_FLAGS
            .iter()
            .filter_map(|(flag, _)| Some([*flag, self.flag(flag)?]));
        given.flatten().collect()
    }

    /// The extensions with which a credential provider can tell the cluster from others. The environment is left out,
    /// because it may have secrets.
    pub(super) fn extensions(&self) -> Vec<Value> {
        if self.cloud != "aws" {
            return Vec::new();
        }
        let settings = AWS_FLAGS.iter().map(|(flag, key)| (*key, self.flag(flag)));
        let settings = settings.chain([("region", self.region())]);
        let config: Value = settings
            .filter_map(|(key, value)| Some((key, value?)))
            .collect();
        vec![
            json!({ "name": CONFIG_EXTENSION, "extension": config }),
            json!({ "name": ARGS_EXTENSION, "extension": self.aws_flags() }),
        ]
    }

    /// The cloud's own program, with the login of the person who runs it.
    pub(crate) fn workstation_exec_config(&self) -> ExecConfig {
        let mut env = self.exec.env.clone();
        let (command, args) = match self.cloud {
            "aws" => {
                let region = self.region().map(|region| ["--region", region]);
                let mut args = vec!["eks", "get-token", "--output", "json"];
                args.extend(
                    self.aws_flags()
                        .into_iter()
                        .chain(region.into_iter().flatten()),
                );
                ("aws", args)
            }
            "gcp" => ("gke-gcloud-auth-plugin", Vec::new()),
            _ => {
                let id = self
                    .env_var("AAD_SERVER_APPLICATION_ID")
                    .unwrap_or(AKS_SERVER_ID);
                let mut args = vec!["get-token", "--server-id", id];
                if let Some(name) = self.env_var("AAD_ENVIRONMENT_NAME") {
                    args.extend(["--environment", name]);
                }
                // Other methods need the identity of Argo CD's Pod, and the variables would win over the flag.
                if self.env_var("AAD_LOGIN_METHOD") != Some("spn") {
                    args.extend(["--login", "azurecli"]);
                    env = None;
                }
                ("kubelogin", args)
            }
        };
        ExecConfig {
            api_version: Some(API_VERSION.to_owned()),
            command: Some(command.to_owned()),
            args: Some(args.into_iter().map(str::to_owned).collect()),
            env,
            ..self.exec.clone()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EKS: &str = "https://AB12.gr7.eu-west-1.eks.amazonaws.com";

    fn exec(line: &str, variables: &[(&str, &str)]) -> ExecConfig {
        let words: Vec<&str> = line.split(' ').collect();
        let env: Vec<Value> = variables
            .iter()
            .map(|(name, value)| json!({"name": name, "value": value}))
            .collect();
        serde_json::from_value(json!({"command": words[0], "args": words[1..], "env": env}))
            .unwrap()
    }

    #[test]
    fn each_cloud_has_its_program_on_a_workstation() {
        let azure = format!("kubelogin get-token --server-id {AKS_SERVER_ID}");
        let rows: [(_, &[(&str, &str)], _); 7] = [
            (
                "argocd-k8s-auth aws --role-arn=arn:r --cluster-name east",
                &[],
                "aws eks get-token --output json --cluster-name east --role-arn arn:r --region eu-west-1 0".into(),
            ),
            ("/usr/local/bin/argocd-k8s-auth gcp", &[], "gke-gcloud-auth-plugin  0".into()),
            (
                "argocd-k8s-auth azure",
                &[("AAD_LOGIN_METHOD", "workloadidentity")],
                format!("{azure} --login azurecli 0"),
            ),
            ("argocd-k8s-auth azure", &[("AAD_LOGIN_METHOD", "spn")], format!("{azure} 1")),
            (
                "argocd-k8s-auth azure",
                &[("AAD_SERVER_APPLICATION_ID", "id"), ("AAD_ENVIRONMENT_NAME", "AzureChinaCloud")],
                "kubelogin get-token --server-id id --environment AzureChinaCloud --login azurecli 0".into(),
            ),
            ("argocd-k8s-auth other", &[], String::new()),
            ("my-argocd-k8s-auth gcp", &[], String::new()),
        ];
        for (line, variables, expected) in rows {
            let exec = exec(line, variables);
            let found = CloudLogin::of(&exec, EKS)
                .map(|login| login.workstation_exec_config())
                .map(|it| {
                    let (args, variables) =
                        (it.args.unwrap().join(" "), it.env.unwrap_or_default().len());
                    format!("{} {args} {variables}", it.command.unwrap())
                });
            assert_eq!(found.unwrap_or_default(), expected, "{line}");
        }
    }

    #[test]
    fn a_provider_learns_the_name_of_an_eks_cluster_but_not_the_environment() {
        let exec = exec(
            "argocd-k8s-auth aws --cluster-name east",
            &[("AWS_SECRET_ACCESS_KEY", "private")],
        );
        let extensions = CloudLogin::of(&exec, EKS).unwrap().extensions();
        let found: Vec<&Value> = extensions.iter().map(|it| &it["extension"]).collect();
        assert_eq!(
            json!(found),
            json!([{"clusterName": "east", "region": "eu-west-1"}, ["--cluster-name", "east"]])
        );
    }
}

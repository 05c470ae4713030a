//! The app of all events: a web server that answers with its version, and with a file from its volume.

use windlass_tests::nodes::BUSYBOX;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Workload {
    Stateless,
    /// A Deployment that takes 15 s to start.
    Slow,
    WithClaim,
    StatefulSet,
}

/// A bad version differs from `Good(1)` only in its flaw.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Version {
    Good(u8),
    WrongSelector,
    CrashesLater,
    NeverStarts,
    BadSetting,
}

impl Version {
    fn code(self) -> String {
        match self {
            Self::Good(number) => format!("v{number}"),
            Self::WrongSelector | Self::BadSetting => Self::Good(1).code(),
            Self::CrashesLater => "crashing".to_owned(),
            Self::NeverStarts => "broken".to_owned(),
        }
    }

    fn setting(self) -> &'static str {
        if self == Self::BadSetting {
            "bad"
        } else {
            "good"
        }
    }

    /// What its Pods answer.
    pub(super) fn answer(self) -> String {
        format!("{}-{}", self.code(), self.setting())
    }
}

const CLAIM: &str = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}";

/// An empty volume on the cluster's disk.
pub(super) fn volume(number: usize) -> String {
    format!(
        "---
apiVersion: v1
kind: PersistentVolume
metadata: {{name: disk-{number}}}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {{storage: 1Mi}}
  hostPath: {{path: /srv/disk-{number}, type: DirectoryOrCreate}}
"
    )
}

fn script(workload: Workload, version: Version) -> String {
    let code = version.code();
    let start = match workload {
        Workload::Stateless => "true",
        Workload::Slow => "sleep 15",
        Workload::WithClaim | Workload::StatefulSet => {
            "[ -s /data/file ] || cat /proc/sys/kernel/random/uuid >/data/file; read file </data/file"
        }
    };
    let life = if version == Version::CrashesLater {
        25
    } else {
        9999
    };
    // Like any careful server, it still answers while its node stops routing to it.
    format!(
        "[ {code} != broken -a $SETTING != bad ] || exit 1; {start}; echo {code}-$SETTING $file >/tmp/index.html; \
         trap 'sleep 5; exit' TERM; httpd -p 8080 -h /tmp; sleep {life} & wait; exit 1"
    )
}

pub(super) fn app(workload: Workload, version: Version, port: u16) -> String {
    let (script, setting) = (script(workload, version), version.setting());
    let selected = if version == Version::WrongSelector {
        "wep"
    } else {
        "web"
    };
    let kind = if workload == Workload::StatefulSet {
        "StatefulSet"
    } else {
        "Deployment"
    };
    let mount = "volumeMounts: [{name: data, mountPath: /data}]";
    let storage = match workload {
        Workload::Stateless | Workload::Slow => String::new(),
        Workload::StatefulSet => format!(
            "{mount}
  volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {CLAIM}}}]"
        ),
        Workload::WithClaim => format!(
            "{mount}
      volumes: [{{name: data, persistentVolumeClaim: {{claimName: data}}}}]
---
{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data}}, spec: {CLAIM}}}"
        ),
    };
    format!(
        "apiVersion: v1
kind: ConfigMap
metadata: {{name: settings}}
data: {{SETTING: {setting}}}
---
apiVersion: v1
kind: Service
metadata: {{name: web}}
spec: {{type: NodePort, selector: {{app: {selected}}}, ports: [{{port: 8080, nodePort: {port}}}]}}
---
apiVersion: apps/v1
kind: {kind}
metadata: {{name: web}}
spec:
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      containers:
        - name: web
          image: {BUSYBOX}
          command: [sh, -c, {script:?}]
          envFrom: [{{configMapRef: {{name: settings}}}}]
          readinessProbe: {{tcpSocket: {{port: 8080}}, periodSeconds: 2, timeoutSeconds: 10}}
          {storage}
"
    )
}

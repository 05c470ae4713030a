#!/usr/bin/env bash
# The first process of a node, in its own PID and mount namespaces and its cluster's network namespace.
set -euo pipefail
[ $$ = 1 ] || { echo "only hack/fleet can start a node" >&2; exit 1; }
cluster=$1 address=$2 pod_network=$3 bin=$4
cd "$(dirname "$0")"
home=$PWD fleet=$(realpath ../..)
kubeconfig=$fleet/$cluster.kubeconfig PATH=$bin:$PATH

mount -t proc proc /proc
# containerd and the kubelet use fixed paths in these folders. The machine's own files must stay untouched.
for folder in /run /var/lib /var/log; do mount -t tmpfs node "$folder"; done
mkdir -p srv /run/cni
mount --bind srv /srv
# The kubelet insists on these values. It gets private files, so that the kernel keeps its settings.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1; do
  file=$(mktemp /run/sysctl.XXXXXX)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

# Unlike a bridge, ptp routes all traffic of Pods, so Services work without the module br_netfilter.
cat >/run/cni/pods.conflist <<END
{"name": "pods", "cniVersion": "1.0.0", "plugins": [{"type": "ptp", "ipMasq": true,
 "ipam": {"type": "host-local", "subnet": "$pod_network", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END

cat >containerd.toml <<END
version = 2
root = "$home/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/busybox:1"
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
conf_dir = "/run/cni"
bin_dir = "$bin"
END

echo "nameserver $address" >resolv.conf
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# Only the API server has a certificate from this authority.
authentication: {x509: {clientCAFile: "$fleet/data/$cluster/ca.crt"}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: "$home/resolv.conf"
podLogsDir: "$fleet/logs/$cluster-pods"
volumePluginDir: /run/volume-plugins
# It shares the machine, so it must not manage its cgroups, limits or disk.
cgroupsPerQOS: false
enforceNodeAllocatable: []
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 0%}
failCgroupV1: false
failSwapOn: false
END

cat >Corefile <<END
. {
  bind $address
  ready 127.0.0.1:8181
  kubernetes cluster.local {
    kubeconfig "$kubeconfig" $cluster
  }
}
END

containerd --config containerd.toml &
coredns -conf Corefile &
# The size of the connection table is a setting of the whole machine.
kube-proxy --kubeconfig "$kubeconfig" --hostname-override node --bind-address "$address" --cluster-cidr "$pod_network" \
  --conntrack-max-per-core 0 --oom-score-adj 0 &
# ctr waits for the socket, but gives up if containerd does not listen on it yet.
until ctr version >/dev/null; do sleep 1; done
ctr --namespace k8s.io images import busybox.tar
kubelet --config kubelet.yaml --kubeconfig "$kubeconfig" --root-dir "$home/kubelet" --hostname-override node --node-ip "$address" &
wait -n

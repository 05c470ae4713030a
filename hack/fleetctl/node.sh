#!/usr/bin/env bash
# The first process of a node. node.go starts it in its own PID and mount namespaces, with the hub's kubeconfig.
set -euo pipefail
cd "$(dirname "$0")"
home=$PWD

# containerd and the kubelet use fixed paths in these folders. The machine's own files must stay untouched.
for folder in /run /var/lib /var/log; do mount -t tmpfs node "$folder"; done
# The kubelet insists on these values. It gets private files, so that the kernel keeps its settings.
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  file=$(mktemp /run/sysctl.XXXXXX)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

# Every Pod needs a sandbox container, which only sleeps.
if [ ! -e image-sandbox.tar ]; then
  echo 'int pause(void); int main(void) { return pause(); }' | cc -static -x c -o /run/sleep -
  export STORAGE_DRIVER=vfs
  container=$(buildah from scratch)
  buildah copy "$container" /run/sleep /sleep
  buildah config --entrypoint '["/sleep"]' "$container"
  buildah commit "$container" docker-archive:image-sandbox.tar:localhost/sandbox:1
fi

# A node is ready only if it has a network configuration. Pods with hostNetwork don't use it.
mkdir /run/cni
echo '{"name": "unused", "cniVersion": "1.0.0", "plugins": [{"type": "loopback"}]}' >/run/cni/unused.conflist

cat >containerd.toml <<END
version = 2
root = "$home/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/sandbox:1"
stream_server_address = "127.0.0.1"
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
conf_dir = "/run/cni"
END

cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# The kubelet opens no port. Read the logs of Pods from this folder.
enableServer: false
healthzPort: 0
podLogsDir: $(realpath ../../logs)/pods
volumePluginDir: /run/volume-plugins
# It shares the machine, so it must not manage its cgroups, firewall, limits or disk.
cgroupsPerQOS: false
enforceNodeAllocatable: []
makeIPTablesUtilChains: false
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: 0%}
failCgroupV1: false
failSwapOn: false
END

containerd --config containerd.toml &
for image in image-*.tar; do ctr --connect-timeout 60s --namespace k8s.io images import "$image"; done
kubelet --config kubelet.yaml --kubeconfig "$1" --root-dir "$home/kubelet" --hostname-override 127.0.0.1 &
wait -n

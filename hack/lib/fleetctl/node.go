package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

//go:embed node.sh
var nodeScript []byte

// nodeName names the process that contains a cluster's containerd, kubelet, kube-proxy, DNS and Pods.
func nodeName(cluster string) string { return cluster + "-node" }
func isNode(name string) bool        { return strings.HasSuffix(name, "-node") }

// nodeMounts are the folders that node.sh hides behind its own.
var nodeMounts = []string{"/run", "/var/lib", "/var/log", "/srv"}

// checkMachine says what prevents real nodes that use these folders.
func checkMachine(user int, folders ...string) error {
	if user != 0 {
		return errors.New("--real-nodes needs root")
	}
	for _, folder := range folders {
		for _, mount := range nodeMounts {
			if strings.HasPrefix(folder+"/", mount+"/") {
				return fmt.Errorf("a node has its own %s, and can't see %s; choose another directory", mount, folder)
			}
		}
	}
	missing := slices.DeleteFunc([]string{"ip", "iptables", "nsenter", "runc"}, func(name string) bool {
		_, err := exec.LookPath(name)
		return err == nil
	})
	if len(missing) > 0 {
		return fmt.Errorf("--real-nodes needs %s in PATH; run hack/install-tools", strings.Join(missing, ", "))
	}
	return nil
}

func (c cluster) createNode(ctx context.Context, programs programs) error {
	home := filepath.Join(c.dir, "data", nodeName(c.name))
	if err := os.Mkdir(home, 0o700); err != nil {
		return err
	}
	if err := writeBusyboxImage(ctx, programs.path("busybox"), filepath.Join(home, "busybox.tar")); err != nil {
		return err
	}
	script := filepath.Join(home, "node.sh")
	if err := os.WriteFile(script, nodeScript, 0o600); err != nil {
		return err
	}
	_, err := startProcess(c.dir, nodeName(c.name), []string{"bash", script, c.name, c.address(), c.podNetwork(), programs.bin})
	return err
}

// waitForNode must run in the cluster's network namespace.
func (c cluster) waitForNode(ctx context.Context) error {
	server, err := loadProcess(c.dir, c.name+"-apiserver")
	if err != nil {
		return err
	}
	api, err := clientOf(server)
	if err != nil {
		return err
	}
	node, err := loadProcess(c.dir, nodeName(c.name))
	if err != nil {
		return err
	}
	local := newClient("http://127.0.0.1:", "", nil)
	return node.waitReady(ctx, func(ctx context.Context) error {
		// After a power cut, the Node still has its old status. So ask the kubelet, kube-proxy and DNS, too.
		for _, probe := range []string{"10248/healthz", "10256/healthz", "8181/ready"} {
			if _, err := local.get(ctx, probe); err != nil {
				return err
			}
		}
		text, err := api.get(ctx, "/api/v1/nodes")
		if err == nil && (!strings.Contains(text, `"reason":"KubeletReady"`) || strings.Contains(text, notReadyTaint)) {
			return errors.New("the node is not ready")
		}
		return err
	})
}

// killWithContainers ends processes, and deletes the cgroups of the nodes' containers, which would outlive them.
func killWithContainers(all []*process) error {
	killAll(all)
	// A node ends only after all its processes, and after its file systems are unmounted.
	waitGone(all, time.Minute)
	for _, p := range all {
		if p.alive() {
			return fmt.Errorf("%s (pid %d) does not end", p.Name, p.Pid)
		}
		if isNode(p.Name) {
			removeCgroups(p)
		}
	}
	return nil
}

func removeCgroups(node *process) {
	containers, _ := filepath.Glob(filepath.Join(node.dir, "data", node.Name, "containerd/io.containerd.grpc.v1.cri/*/*"))
	v1, _ := filepath.Glob("/sys/fs/cgroup/*/k8s.io")
	for _, parent := range append(v1, "/sys/fs/cgroup/k8s.io") {
		for _, container := range containers {
			removeEmpty(filepath.Join(parent, filepath.Base(container)))
		}
		removeEmpty(parent)
	}
}

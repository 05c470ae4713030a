package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// nodeProcess is the name of the process that contains containerd, the kubelet and all Pods.
const nodeProcess = "node"

// nodeStartLimit includes the import of all images, which takes more than a minute on a busy machine.
const nodeStartLimit = 5 * time.Minute

//go:embed node.sh
var nodeScript []byte

// addNode joins a real kubelet to the hub. Its Pods must use hostNetwork, because it has no Pod network.
func addNode(ctx context.Context, dir string, images []string) error {
	if os.Geteuid() != 0 {
		return errors.New("a node needs root")
	}
	for _, name := range []string{"containerd", "runc", "buildah", "unshare", "cc"} {
		if _, err := exec.LookPath(name); err != nil {
			return fmt.Errorf("a node needs %s in PATH", name)
		}
	}
	if !exists(stateFile(dir)) {
		return fmt.Errorf("no fleet in %s", dir)
	}
	f, err := newFinder(ctx)
	if err != nil {
		return err
	}
	bin, err := f.folder(ctx, []string{"kubelet", "kube-scheduler"})
	if err != nil {
		return err
	}
	unlock, err := lockDirectory(dir)
	if err != nil {
		return err
	}
	defer unlock()
	script, err := prepareNode(dir, images)
	if err != nil {
		return err
	}
	config := kubeconfigFile(dir, "hub")
	if _, err := startProcess(dir, "hub-scheduler", schedulerCommand(filepath.Join(bin, "kube-scheduler"), config)); err != nil {
		return err
	}
	// With its own PID and mount namespaces, everything on the node ends together with this one process.
	return startNode(ctx, dir, []string{
		"unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
		"env", "PATH=" + bin + ":" + os.Getenv("PATH"), "bash", script, config,
	})
}

// prepareNode creates the node's folder, and returns the path of its script.
func prepareNode(dir string, images []string) (string, error) {
	home := filepath.Join(dir, "data", nodeProcess)
	if err := os.Mkdir(home, 0o700); err != nil {
		return "", fmt.Errorf("a fleet can have only one node: %w", err)
	}
	for i, image := range images {
		path, err := filepath.Abs(image)
		if err == nil {
			err = os.Symlink(path, filepath.Join(home, fmt.Sprintf("image-%d.tar", i)))
		}
		if err != nil {
			return "", err
		}
	}
	script := filepath.Join(home, "node.sh")
	return script, os.WriteFile(script, nodeScript, 0o600)
}

func startNode(ctx context.Context, dir string, command []string) error {
	server, err := loadProcess(dir, "hub-apiserver")
	if err != nil {
		return err
	}
	hub, err := clientOf(server)
	if err != nil {
		return err
	}
	node, err := startProcess(dir, nodeProcess, command)
	if err != nil {
		return err
	}
	return node.waitReadyWithin(ctx, nodeStartLimit, func(ctx context.Context) error {
		nodes, err := hub.get(ctx, "/api/v1/nodes")
		if err == nil && !strings.Contains(nodes, `"reason":"KubeletReady"`) {
			return errors.New("the node is not ready")
		}
		return err
	})
}

// killNode ends the node, and deletes the cgroups of its containers, which would outlive it.
func killNode(node *process) {
	killAll([]*process{node})
	containers, _ := filepath.Glob(filepath.Join(node.dir, "data", nodeProcess, "containerd/io.containerd.grpc.v1.cri/*/*"))
	for _, container := range containers {
		v1, _ := filepath.Glob("/sys/fs/cgroup/*/k8s.io/" + filepath.Base(container))
		for _, cgroup := range append(v1, "/sys/fs/cgroup/k8s.io/"+filepath.Base(container)) {
			// A cgroup is busy until its processes have ended. An empty one that stays does no harm.
			_ = waitUntil(context.Background(), 2*time.Second, func(context.Context) error {
				if !exists(cgroup) {
					return nil
				}
				return os.Remove(cgroup)
			})
		}
	}
}

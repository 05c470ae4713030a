// Command fleetctl starts and stops a fleet of real control planes: a hub and N members, either on 127.0.0.1 without
// containers, or with real nodes in a private network. Call it through hack/fleet, which builds it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
)

const usage = `fleet: real control planes, for tests and for the demo

  hack/fleet up DIR [--members N] [--hub-controllers all] [--real-nodes] [--owner PID]
                                    start a hub and N members (default 3); writes DIR/hub.kubeconfig,
                                    DIR/member-1.kubeconfig, ...; logs are in DIR/logs. With --owner, DIR must be
                                    new, and is removed with the fleet when that process ends
  hack/fleet down DIR               stop only this fleet and remove its data
  hack/fleet status DIR             show which processes are running; fails unless all are
  hack/fleet stop|start DIR NAME    kill or start one API server (hub, member-1, ...); keeps its data.
                                    start also restarts the cluster's controllers, to end their backoff
  hack/fleet pause|resume DIR NAME  freeze or thaw one API server, or its controllers
                                    (hub-controller-manager, member-1-controller-manager, ...)
  hack/fleet backup DIR NAME        back up the data of one control plane while it keeps running
  hack/fleet restore DIR NAME       restore the backup; requires a fleet with WINDLASS_OWN_ETCD
  hack/fleet bin                    print a directory with the control plane programs and kubectl
  hack/fleet tools                  print a directory with Helm and the OCI registry
  hack/fleet node-bin               print a directory with the programs for --real-nodes
  hack/fleet build                  get the programs of bin and tools in advance
  hack/fleet program NAME [ARCH]    print the path of one program, such as kubectl, helm or helm3

By default, the servers listen on 127.0.0.1, and Pods are only statuses. With --real-nodes, each cluster has a network
namespace, all controllers, a kubelet, a Pod network, Services and DNS. That requires root and hack/install-tools.
The hub is 10.99.0.10, and member-N is 10.99.0.(10+N). Instead of stop, start, backup and restore, such a fleet has:

  hack/fleet run DIR COMMAND...     run a command in the fleet's network, with KUBECONFIG set to the hub
  hack/fleet load DIR IMAGE [NAME...]
                                    import an image archive on these clusters, or on all; each has localhost/busybox:1
  hack/fleet power-off|power-on DIR NAME
                                    cut or restore the power of one cluster; keeps its disk, with the hostPath /srv
  hack/fleet disconnect DIR NAME    drop all packets on its link
  hack/fleet isolate DIR NAME       drop those to and from other clusters; "run" still reaches it
  hack/fleet connect DIR NAME       restore its link

containerd, the CNI plugins and BusyBox come from Debian's packages.
Each other program comes from the first of these sources that has it. Downloads and builds are cached.

  1. the directory in KUBEBUILDER_ASSETS; its kube-apiserver sets the version
  2. conda-forge, if micromamba is in PATH; it has all Kubernetes programs, CoreDNS and Helm 3, but no recent etcd.
     After a failure, it is skipped for a day
  3. a download with setup-envtest, whose archives have etcd, kube-apiserver and kubectl.
     If only etcd is missing after conda-forge, setup-envtest must be in PATH
  4. a build from source

WINDLASS_KUBERNETES_VERSION chooses the version, such as 1.36 or 1.36.3 (default ` + defaultKubernetes + `).
For a minor version, a download takes the newest release that its source has.
WINDLASS_ENVTEST_INDEX sets the URL of setup-envtest's index; "off" skips setup-envtest.
WINDLASS_CACHE sets the cache directory for programs (default: windlass in the user's cache directory).
WINDLASS_OWN_ETCD=1 gives each control plane its own etcd.
WINDLASS_FLAGS_KUBE_APISERVER adds flags to kube-apiserver. Use the same pattern for other programs.
`

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fleet:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 0 || args[0] == "help" || args[0] == "--help" {
		fmt.Print(usage)
		return nil
	}
	command, rest := args[0], args[1:]
	switch command {
	case "build", "bin", "node-bin", "tools", "program":
		return printPrograms(ctx, command, rest)
	case "up":
		return runUp(ctx, rest)
	}
	if len(rest) == 0 {
		return fmt.Errorf("%s needs a directory; see fleet help", command)
	}
	dir, err := filepath.Abs(rest[0])
	if err != nil {
		return err
	}
	switch command {
	case "down":
		return down(dir)
	case "status":
		return printStatus(dir)
	case "run":
		return runInNetwork(dir, rest[1:])
	case "load":
		return loadImage(ctx, dir, rest[1:])
	case watchdogProcess:
		return watchOwner(ctx, dir, rest[1:])
	}
	return runOnCluster(ctx, command, dir, rest[1:])
}

func runOnCluster(ctx context.Context, command, dir string, names []string) error {
	var action func(ctx context.Context, command, dir, name string) error
	switch command {
	case "stop", "start", "pause", "resume":
		action = control
	case "backup", "restore":
		action = recoverPlane
	case "power-off", "power-on", "boot", "connect", "isolate", "disconnect":
		action = controlCluster
	default:
		return fmt.Errorf("unknown command %q; see fleet help", command)
	}
	if len(names) != 1 {
		return fmt.Errorf("%s needs a directory and a name (hub, member-1, ...)", command)
	}
	return action(ctx, command, dir, names[0])
}

func printPrograms(ctx context.Context, command string, args []string) error {
	f, err := newFinder(ctx)
	if err != nil {
		return err
	}
	var path string
	switch command {
	case "build":
		if _, err = f.stages(ctx); err == nil {
			_, err = f.folder(ctx, slices.Concat(controlPlane, chartTools))
		}
		return err
	case "bin":
		path, err = f.folder(ctx, controlPlane)
	case "node-bin":
		path, err = f.folder(ctx, withRealNodes)
	case "tools":
		path, err = f.folder(ctx, chartTools)
	default:
		if len(args) == 2 {
			f.arch = args[1]
		} else if len(args) != 1 {
			return errors.New("program needs a name; see fleet help")
		}
		path, err = f.find(ctx, args[0])
	}
	if err == nil {
		fmt.Println(path)
	}
	return err
}

func runUp(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("up", flag.ContinueOnError)
	members := flags.Int("members", 3, "number of member clusters")
	controllers := flags.String("hub-controllers", hubControllers,
		"controllers to run in the hub cluster; 'all' runs those of a regular cluster")
	realNodes := flags.Bool("real-nodes", false, "give each cluster its own network and a kubelet; requires root")
	owner := flags.Int("owner", 0, "remove the fleet and its directory when the process with this pid ends")
	var positional []string
	// The flag package stops at the first argument that is not a flag. DIR may come before or after the flags.
	for len(args) > 0 {
		if err := flags.Parse(args); err != nil {
			return err
		}
		args = flags.Args()
		if len(args) > 0 {
			positional, args = append(positional, args[0]), args[1:]
		}
	}
	if len(positional) != 1 {
		return errors.New("up needs one directory; see fleet help")
	}
	if *members < 0 || *members > 200 {
		return fmt.Errorf("--members %d is not between 0 and 200", *members)
	}
	dir, err := filepath.Abs(positional[0])
	if err != nil {
		return err
	}
	if *controllers == "all" {
		*controllers = "*"
	}
	if *owner != 0 && exists(dir) {
		return fmt.Errorf("%s exists, and --owner would remove it; choose a new directory", dir)
	}
	f := &fleet{dir: dir, members: *members, hubControllers: *controllers, realNodes: *realNodes, owner: *owner, address: loopback}
	return f.up(ctx)
}

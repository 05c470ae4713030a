// Command fleetctl starts and stops a fleet of real control planes on 127.0.0.1, without containers:
// one etcd, one hub and N members. Call it through hack/fleet, which builds it.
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

const usage = `fleet: real control planes on 127.0.0.1, for tests and for the demo

  hack/fleet up DIR [--members N] [--hub-controllers all]
                                    start a hub and N members (default 3); writes DIR/hub.kubeconfig,
                                    DIR/member-1.kubeconfig, ...; logs are in DIR/logs
  hack/fleet down DIR               stop only this fleet and remove its data
  hack/fleet status DIR             show which processes are running; fails unless all are
  hack/fleet stop|start DIR NAME    kill or start one API server (hub, member-1, ...); keeps its data
  hack/fleet pause|resume DIR NAME  freeze or thaw one API server, or its controllers
                                    (hub-controller-manager, member-1-controller-manager, ...)
  hack/fleet backup DIR NAME        back up the data of one control plane while it keeps running
  hack/fleet restore DIR NAME       restore the backup; requires a fleet with WINDLASS_OWN_ETCD
  hack/fleet node DIR IMAGE...      join a real node to the hub, with these image archives; requires root, runc and
                                    --hub-controllers all; "stop DIR node" and "start DIR node" restart it
  hack/fleet bin                    print a directory with the control plane programs and kubectl
  hack/fleet tools                  print a directory with Helm and the OCI registry
  hack/fleet build                  get the programs of both directories in advance
  hack/fleet program NAME [ARCH]    print the path of one program, such as kubectl or helm

Each program comes from the first of these sources that has it. Downloads and builds are cached.

  1. the directory in KUBEBUILDER_ASSETS; its kube-apiserver sets the version
  2. conda-forge, if micromamba is in PATH; it has all Kubernetes programs, but no recent etcd.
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
	case "build", "bin", "tools", "program":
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
	case "node":
		return addNode(ctx, dir, rest[1:])
	case "status":
		return printStatus(dir)
	case "stop", "start", "pause", "resume":
		if len(rest) != 2 {
			return fmt.Errorf("%s needs a directory and a name (hub, member-1, ...)", command)
		}
		return control(ctx, command, dir, rest[1])
	case "backup", "restore":
		if len(rest) != 2 {
			return fmt.Errorf("%s needs a directory and a name (hub, member-1, ...)", command)
		}
		return recoverPlane(ctx, command, dir, rest[1])
	}
	return fmt.Errorf("unknown command %q; see fleet help", command)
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
	return up(ctx, dir, *members, *controllers)
}

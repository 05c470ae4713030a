package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// cluster is a control plane with a real node. All its processes share one network namespace.
type cluster struct {
	dir    string // the fleet's directory
	name   string
	number int // 0 for the hub
}

func (c cluster) address() string    { return fmt.Sprintf("10.99.0.%d", 10+c.number) }
func (c cluster) podNetwork() string { return fmt.Sprintf("10.244.%d.0/24", c.number) }

// loadRealState is loadState for the commands that need real nodes.
func loadRealState(dir string) (*state, error) {
	present, err := loadState(dir)
	switch {
	case err != nil:
		return nil, err
	case present == nil:
		return nil, fmt.Errorf("no fleet in %s", dir)
	case !present.RealNodes:
		return nil, fmt.Errorf("the fleet in %s was started without --real-nodes", dir)
	}
	return present, nil
}

func (s state) cluster(dir, name string) (cluster, error) {
	number := slices.Index(clusterNames(s.Members), name)
	if number < 0 {
		return cluster{}, fmt.Errorf("no cluster %q in %s", name, dir)
	}
	return cluster{dir, name, number}, nil
}

// controlCluster cuts or restores the power or the link of one cluster.
func controlCluster(ctx context.Context, command, dir, name string) error {
	present, err := loadRealState(dir)
	if err != nil {
		return err
	}
	c, err := present.cluster(dir, name)
	if err != nil {
		return err
	}
	if command == "boot" {
		// Its caller, powerOn, holds the lock.
		return c.boot(ctx, programs{bin: present.Bin})
	}
	if rule, found := linkRules[command]; found {
		return c.setLink(ctx, rule)
	}
	unlock, err := lockDirectory(dir)
	if err != nil {
		return err
	}
	defer unlock()
	if command == "power-off" {
		return c.powerOff()
	}
	return c.powerOn(ctx)
}

// powerOff takes no context, because it also cleans up after an interruption.
func (c cluster) powerOff() error {
	all, err := processesOfPlane(c.dir, c.name)
	if err != nil {
		return err
	}
	// The link goes first. Otherwise, the kernel would tell the peers that their connections are closed.
	if err := c.unplug(context.Background()); err != nil {
		return err
	}
	for _, p := range all {
		p.Stopped = true
		if err := p.save(); err != nil {
			return err
		}
	}
	return killWithContainers(all)
}

// powerOn runs boot in a new network namespace, unless the whole cluster runs already.
func (c cluster) powerOn(ctx context.Context) error {
	all, err := processesOfPlane(c.dir, c.name)
	if err != nil {
		return err
	}
	if len(all) > 0 && !slices.ContainsFunc(all, func(p *process) bool { return !p.alive() }) {
		return nil
	}
	if err := c.powerOff(); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	boot := exec.CommandContext(ctx, self, "boot", c.dir, c.name)
	boot.Env = append(os.Environ(), withoutProxy...)
	// After SIGTERM, it still records a process that it has just started.
	boot.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
	boot.Cancel = func() error { return boot.Process.Signal(syscall.SIGTERM) }
	if out, err := boot.CombinedOutput(); err != nil {
		why := strings.TrimPrefix(strings.TrimSpace(string(out)), "fleet: ")
		return errors.Join(fmt.Errorf("%s does not start (%w): %s", c.name, err, why), c.powerOff())
	}
	return nil
}

// boot starts the cluster in the network namespace of this process.
func (c cluster) boot(ctx context.Context, programs programs) error {
	if err := c.plugIn(ctx); err != nil {
		return err
	}
	var err error
	if exists(kubeconfigFile(c.dir, c.name)) {
		err = restartPlane(ctx, c.dir, c.name)
	} else {
		err = c.create(ctx, programs)
	}
	if err != nil {
		return err
	}
	return c.waitForNode(ctx)
}

func (c cluster) create(ctx context.Context, programs programs) error {
	ca, err := newAuthority()
	if err != nil {
		return err
	}
	f := &fleet{dir: c.dir, programs: programs, ca: ca, address: c.address()}
	serving := filepath.Join(c.dir, "data", c.name, "serving")
	// These replace the flags for a server on 127.0.0.1.
	p, err := f.startAPIServer(ctx, c.name,
		"--bind-address=0.0.0.0", "--advertise-address="+c.address(), "--endpoint-reconciler-type=lease",
		"--allow-privileged", "--kubelet-preferred-address-types=InternalIP",
		"--kubelet-client-certificate="+serving+".crt", "--kubelet-client-key="+serving+".key")
	if err != nil {
		return err
	}
	// As in a regular cluster, the controllers are no administrators, so admission policies apply to them.
	manager, err := f.startControllerManager(p, "*", "--use-service-account-credentials=true",
		"--flex-volume-plugin-dir="+filepath.Join(p.dir, "volume-plugins"))
	if err != nil {
		return err
	}
	scheduler := schedulerCommand(programs.path("kube-scheduler"), kubeconfigFile(c.dir, c.name))
	if _, err := startProcess(c.dir, c.name+"-scheduler", scheduler); err != nil {
		return err
	}
	if err := c.createNode(ctx, programs); err != nil {
		return err
	}
	return p.waitAccount(ctx, []*process{manager})
}

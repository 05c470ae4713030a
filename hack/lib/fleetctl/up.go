package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const loopback = "127.0.0.1"

// fleet is a directory in which a hub and its members run.
type fleet struct {
	dir     string
	members int
	// hubControllers is what the hub's controller-manager gets as --controllers.
	hubControllers string
	realNodes      bool
	owner          int    // the pid with which it ends, or 0
	address        string // where clients reach the API servers that this process starts
	programs       programs
	ca             *authority
	etcd           string // its URL; none if each control plane has its own
}

// up starts a fleet. A directory that already runs the same fleet is left alone; a stale one is cleaned
// up first; whatever a failing start made is removed again.
func (f *fleet) up(ctx context.Context) error {
	dir := f.dir
	var err error
	if f.programs, err = f.ensurePrograms(ctx); err != nil {
		return err
	}
	unlock, err := lockDirectory(dir)
	if err != nil {
		return err
	}
	defer unlock()
	running, err := f.alreadyUp(ctx)
	if err != nil {
		return err
	}
	if running {
		fmt.Println("fleet: already up")
		f.summary()
		return nil
	}
	began := time.Now()
	wanted := state{Members: f.members, Kubernetes: f.programs.kubernetes, RealNodes: f.realNodes, Bin: f.programs.bin}
	if err := wanted.claim(dir); err != nil {
		return err
	}
	err = f.start(ctx)
	if err == nil {
		wanted.Complete = true
		err = wanted.save(dir)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = errors.New("interrupted; stopping what was started")
		}
		err = errors.Join(err, removeFleet(dir))
		removeEmpty(dir)
		return err
	}
	fmt.Printf("fleet: a hub and %d members up in %.1f s\n", f.members, time.Since(began).Seconds())
	f.summary()
	return nil
}

// summary says where everything is.
func (f *fleet) summary() {
	for _, name := range clusterNames(f.members) {
		fmt.Printf("  %-10s %s\n", name, kubeconfigFile(f.dir, name))
	}
	fmt.Printf("  %-10s %s\n", "kubectl", f.programs.path("kubectl"))
	if f.realNodes {
		fmt.Printf("To reach the clusters: hack/fleet run %s COMMAND\n", f.dir)
	}
}

// alreadyUp looks at what an earlier up left. Whatever was stopped or paused on purpose runs
// again afterwards; after any other loss only a fresh start is sure to be whole.
func (f *fleet) alreadyUp(ctx context.Context) (bool, error) {
	previous, err := loadState(f.dir)
	if err != nil || previous == nil {
		return false, err
	}
	all, err := loadProcesses(f.dir)
	if err != nil {
		return false, err
	}
	lost := 0
	for _, p := range all {
		if p.condition() == "gone" {
			lost++
		}
	}
	if lost > 0 || !previous.Complete {
		why := fmt.Sprintf("%d of its %d processes are gone", lost, len(all))
		if !previous.Complete {
			why = "its start was cut off"
		}
		fmt.Printf("fleet: an earlier fleet is not whole: %s; starting afresh\n", why)
		return false, removeFleet(f.dir)
	}
	if previous.Members != f.members || previous.Kubernetes != f.programs.kubernetes {
		return false, fmt.Errorf("%s runs a fleet of %d members with Kubernetes %s; end it first: hack/fleet down %s",
			f.dir, previous.Members, previous.Kubernetes, f.dir)
	}
	if previous.RealNodes != f.realNodes {
		return false, fmt.Errorf("%s runs a fleet with --real-nodes=%t; end it first: hack/fleet down %[1]s", f.dir, previous.RealNodes)
	}
	for _, p := range all {
		switch condition := p.condition(); {
		case condition == "paused":
			err = p.signal(syscall.SIGCONT)
		case condition == "stopped" && !f.realNodes:
			err = startAgain(ctx, p)
		}
		if err != nil {
			return false, err
		}
	}
	if f.realNodes {
		return true, f.startClusters(ctx)
	}
	return true, nil
}

func (f *fleet) start(ctx context.Context) error {
	if f.owner != 0 {
		if err := startWatchdog(f.dir, f.owner); err != nil {
			return err
		}
	}
	if err := f.startShared(ctx); err != nil {
		return err
	}
	return f.startClusters(ctx)
}

// startShared starts what all clusters use.
func (f *fleet) startShared(ctx context.Context) error {
	if f.realNodes {
		return startRouter(ctx, f.dir, clusterNames(f.members))
	}
	var err error
	if f.ca, err = newAuthority(); err == nil && !ownEtcd() {
		f.etcd, err = f.startEtcd(ctx, "etcd")
	}
	return err
}

func (f *fleet) startClusters(ctx context.Context) error {
	names := clusterNames(f.members)
	results := make(chan error, len(names))
	// More at once would only make each slower, until its deadline is too short.
	slots := make(chan struct{}, 2+runtime.NumCPU())
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for i, name := range names {
		go func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			switch {
			case ctx.Err() != nil:
				results <- ctx.Err()
			case f.realNodes:
				results <- cluster{f.dir, name, i}.powerOn(ctx)
			case i == 0:
				results <- f.startHub(ctx)
			default:
				results <- f.startMember(ctx, name, i)
			}
		}()
	}
	// All are waited for even after a failure: nothing may start while the clean-up goes on.
	var first error
	for range names {
		if err := <-results; err != nil && first == nil {
			first = err
			cancel()
		}
	}
	return first
}

// startWithPorts starts a program on ports that were free a moment ago, and tries others when somebody
// else was faster.
func (f *fleet) startWithPorts(ctx context.Context, name string, ports int,
	command func([]int) []string, ready func(context.Context, []int) error,
) ([]int, error) {
	for attempt := 1; ; attempt++ {
		free, err := freePorts(ports)
		if err != nil {
			return nil, err
		}
		p, err := startProcess(f.dir, name, command(free))
		if err != nil {
			return nil, err
		}
		err = p.waitReady(ctx, func(ctx context.Context) error { return ready(ctx, free) })
		if err == nil {
			return free, nil
		}
		if ctx.Err() != nil || attempt == 5 || !portTaken(err) {
			return nil, err
		}
		killAll([]*process{p})
		if err := os.Remove(logFile(f.dir, name)); err != nil {
			return nil, err
		}
	}
}

// waitReady waits until a program that was just started serves, or has ended.
func (p *process) waitReady(ctx context.Context, ready func(context.Context) error) error {
	err := waitUntil(ctx, startLimit, func(ctx context.Context) error {
		if !p.alive() {
			return p.ended()
		}
		return ready(ctx)
	})
	if err != nil && p.alive() && ctx.Err() == nil {
		return fmt.Errorf("%s does not serve: %w; %s", p.Name, err, lastLines(p.dir, p.Name))
	}
	return err
}

func portTaken(err error) bool { return strings.Contains(err.Error(), "address already in use") }

// startEtcd returns its URL.
func (f *fleet) startEtcd(ctx context.Context, name string) (string, error) {
	ports, err := f.startWithPorts(ctx, name, 2, func(ports []int) []string {
		client, peer := localURL("http", ports[0]), localURL("http", ports[1])
		return []string{
			f.programs.path("etcd"), "--data-dir=" + etcdData(f.dir, name),
			"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
			"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
			"--initial-cluster=default=" + peer,
			// The data need not outlive the machine. The default quota of 2 GiB is for one cluster.
			"--unsafe-no-fsync", "--quota-backend-bytes=8589934592", "--log-level=error",
		}
	}, func(ctx context.Context, ports []int) error {
		_, err := newClient(localURL("http", ports[0]), "", nil).get(ctx, "/health")
		return err
	})
	if err != nil {
		return "", err
	}
	return localURL("http", ports[0]), nil
}

func localURL(scheme string, port int) string {
	return scheme + "://127.0.0.1:" + strconv.Itoa(port)
}

// freePorts asks the kernel; the listeners stay open until all are known, so that all differ.
func freePorts(n int) ([]int, error) {
	var ports []int
	for range n {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer listener.Close()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

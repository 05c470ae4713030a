package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// ownEtcd says whether each control plane gets an etcd of its own, so that one can be restored alone.
func ownEtcd() bool { return os.Getenv("WINDLASS_OWN_ETCD") != "" }

func etcdName(plane string) string        { return plane + "-etcd" }
func etcdData(dir, name string) string    { return filepath.Join(dir, "data", name) }
func etcdBackup(dir, plane string) string { return etcdData(dir, etcdName(plane)) + ".backup" }
func isEtcd(name string) bool             { return name == "etcd" || strings.HasSuffix(name, "-etcd") }
func isOfPlane(name, plane string) bool   { return strings.HasPrefix(name, plane+"-") }
func isAPIServer(name string) bool        { return strings.HasSuffix(name, "-apiserver") }

// recoverPlane backs up or restores one control plane's etcd.
func recoverPlane(ctx context.Context, command, dir, plane string) error {
	present, err := loadState(dir)
	if err != nil {
		return err
	}
	if present == nil {
		return fmt.Errorf("no fleet in %s", dir)
	}
	if present.RealNodes {
		return fmt.Errorf("%s does not work with real nodes", command)
	}
	if !slices.Contains(clusterNames(present.Members), plane) {
		return fmt.Errorf("no control plane %q in %s", plane, dir)
	}
	unlock, err := lockDirectory(dir)
	if err != nil {
		return err
	}
	defer unlock()
	etcd, err := loadProcess(dir, etcdName(plane))
	if err != nil {
		return fmt.Errorf("%s has no etcd of its own; start the fleet with WINDLASS_OWN_ETCD=1: %w", plane, err)
	}
	if command == "backup" {
		return backup(etcd, etcdBackup(dir, plane))
	}
	return restore(ctx, etcd, plane)
}

// backup copies the data while etcd stands still: they are what a crash at that moment would leave, from
// which etcd starts. Nobody notices.
func backup(etcd *process, target string) error {
	if err := os.RemoveAll(target); err != nil {
		return err
	}
	if err := needAlive(etcd, syscall.SIGSTOP); err != nil {
		return err
	}
	defer func() { _ = etcd.signal(syscall.SIGCONT) }()
	if err := waitPaused(etcd); err != nil {
		return err
	}
	return os.CopyFS(target, os.DirFS(etcdData(etcd.dir, etcd.Name)))
}

// waitPaused waits until every thread stands still, which a signal does not wait for.
func waitPaused(p *process) error {
	return waitUntil(context.Background(), startLimit, func(context.Context) error {
		if condition := p.condition(); condition != "paused" {
			return fmt.Errorf("%s is %s", p.Name, condition)
		}
		return nil
	})
}

// restore puts the copy back. The whole control plane ends, and runs again as before: its controllers, too,
// would go on from versions that are no more.
func restore(ctx context.Context, etcd *process, plane string) error {
	dir := etcd.dir
	saved := etcdBackup(dir, plane)
	if !exists(saved) {
		return fmt.Errorf("there is no backup of %s", plane)
	}
	all, err := processesOfPlane(dir, plane)
	if err != nil {
		return err
	}
	killAll(all)
	data := etcdData(dir, etcd.Name)
	if err := os.RemoveAll(data); err != nil {
		return err
	}
	if err := os.CopyFS(data, os.DirFS(saved)); err != nil {
		return err
	}
	return restartPlane(ctx, dir, plane)
}

func processesOfPlane(dir, plane string) ([]*process, error) {
	all, err := loadProcesses(dir)
	return slices.DeleteFunc(all, func(p *process) bool { return !isOfPlane(p.Name, plane) }), err
}

// restartPlane runs the ended processes of a control plane with its own etcd as they ran before.
func restartPlane(ctx context.Context, dir, plane string) error {
	all, err := processesOfPlane(dir, plane)
	if err != nil {
		return err
	}
	etcd, err := loadProcess(dir, etcdName(plane))
	if err != nil {
		return err
	}
	if err := restartEtcd(ctx, etcd); err != nil {
		return err
	}
	for _, p := range all {
		if isAPIServer(p.Name) {
			if err := startAgain(ctx, p); err != nil {
				return err
			}
		}
	}
	for _, p := range all {
		if !isAPIServer(p.Name) && !isEtcd(p.Name) {
			if _, err := startProcess(dir, p.Name, p.Command); err != nil {
				return err
			}
		}
	}
	return nil
}

func restartEtcd(ctx context.Context, etcd *process) error {
	started, err := startProcess(etcd.dir, etcd.Name, etcd.Command)
	if err != nil {
		return err
	}
	for _, flag := range etcd.Command {
		if url, found := strings.CutPrefix(flag, "--listen-client-urls="); found {
			return started.waitReady(ctx, func(ctx context.Context) error {
				_, err := newClient(url, "", nil).get(ctx, "/health")
				return err
			})
		}
	}
	return fmt.Errorf("%s: no url in its command", etcd.Name)
}

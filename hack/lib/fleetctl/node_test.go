package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The suite pod::launcher has the tests that need root.

func expectError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("%q is not in: %v", part, err)
	}
}

func TestAnUnsuitableMachineIsToldWhatItLacks(t *testing.T) {
	dir := tools(t.TempDir())
	t.Setenv("PATH", string(dir))
	dir.add(t, "ip", "")
	dir.add(t, "nsenter", "")
	expectError(t, checkMachine(1000), "needs root")
	expectError(t, checkMachine(0), "needs iptables, runc in PATH; run hack/install-tools")
	dir.add(t, "iptables", "")
	dir.add(t, "runc", "")
	expectError(t, checkMachine(0, "/tmp/fleet", "/var/lib/cache"), "can't see /var/lib/cache")
	check(t, checkMachine(0, "/runner/fleet"))
}

func TestCommandsRefuseAFleetThatTheyDoNotFit(t *testing.T) {
	plain, withNodes := newFleetDirectory(t), t.TempDir()
	check(t, state{RealNodes: true}.claim(withNodes))
	for want, args := range map[string][]string{
		"without --real-nodes":          {"power-off", plain, "hub"},
		"use power-off":                 {"stop", withNodes, "hub"},
		"does not work with real nodes": {"restore", withNodes, "hub"},
		`no cluster "member-1"`:         {"isolate", withNodes, "member-1"},
		"and a command":                 {"run", withNodes},
		"--owner would remove it":       {"up", plain, "--owner", "1"},
	} {
		expectError(t, run(t.Context(), args), want)
	}
}

func TestTheNamespaceOfAReusedPidIsNeverEntered(t *testing.T) {
	dir := newFleetDirectory(t)
	check(t, (&process{Name: routerProcess, Pid: os.Getpid(), Identity: "earlier", dir: dir}).save())
	_, err := enter(dir, routerProcess, "--net")
	expectError(t, err, "router is gone")
}

func TestAPackageThatIsNotAvailableIsNamed(t *testing.T) {
	hack := t.TempDir()
	t.Setenv("WINDLASS_HACK", hack)
	check(t, os.WriteFile(filepath.Join(hack, "debian-package"), []byte("#!/bin/sh\nexit 1"), 0o755))
	_, err := fromDebian(t.Context(), "busybox")
	expectError(t, err, "can't get Debian's package busybox-static")
}

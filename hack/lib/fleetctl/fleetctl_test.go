package main

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"syscall"
	"testing"
	"time"
)

func TestUnversionedReturnsOnlyStagingModules(t *testing.T) {
	text := "require (\n\tgithub.com/x/y v0.0.0\n\tk8s.io/api v0.0.0\n\tk8s.io/kube-openapi v0.0.0-20250701\n\tk8s.io/cli-runtime v0.0.0 // indirect\n)\n"
	got := unversioned([]byte(text))
	if want := []string{"k8s.io/api", "k8s.io/cli-runtime"}; !reflect.DeepEqual(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func TestAnotherProcessWithTheSamePidIsNeverTouched(t *testing.T) {
	child := exec.Command("sleep", "60")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = child.Process.Kill(); _ = child.Wait() }()
	identity, err := processIdentity(child.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	ours := &process{Pid: child.Process.Pid, Identity: identity}
	other := &process{Pid: child.Process.Pid, Identity: identity + "0"}
	if !ours.alive() || other.alive() {
		t.Fatalf("ours alive %v, other alive %v", ours.alive(), other.alive())
	}
	stopAll([]*process{other})
	if !ours.alive() {
		t.Fatal("a process that we did not start was ended")
	}
}

func TestStopAllTerminatesAPausedProcess(t *testing.T) {
	dir := newFleetDirectory(t)
	p, err := startProcess(dir, "sleeper", []string{"sleep", "60"})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for p.condition() != "paused" {
		time.Sleep(time.Millisecond)
	}
	loaded, err := loadProcess(dir, "sleeper")
	if err != nil {
		t.Fatal(err)
	}
	stopAll([]*process{loaded})
	if loaded.condition() != "gone" {
		t.Fatalf("the process is %s", loaded.condition())
	}
}

func TestDownDeletesOnlyFilesThatUpCreated(t *testing.T) {
	dir := newFleetDirectory(t)
	kept := []string{filepath.Join(dir, "notes.txt"), kubeconfigFile(dir, "production")}
	made := []string{kubeconfigFile(dir, "hub"), kubeconfigFile(dir, "member-2"), filepath.Join(dir, "data", "x")}
	for _, file := range append(kept, made...) {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// The second call finds nothing to do.
	for range 2 {
		if err := down(dir); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range kept {
		if !exists(file) {
			t.Errorf("%s is gone", file)
		}
	}
	for _, file := range append(made, stateFile(dir)) {
		if exists(file) {
			t.Errorf("%s is still there", file)
		}
	}
}

func TestExistingFoldersAreNeitherClaimedNorDeleted(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := (state{}).claim(dir); err == nil {
		t.Error("a folder that was there was taken over")
	}
	if err := down(dir); err != nil {
		t.Fatal(err)
	}
	if !exists(filepath.Join(dir, "data")) {
		t.Error("a folder that was there was removed")
	}
}

func TestServingCertificateIsTrustedForLoopback(t *testing.T) {
	authority, err := newAuthority()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := authority.writeServing(dir, loopback); err != nil {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "serving.crt"), filepath.Join(dir, "serving.key"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.pem)
	for _, name := range []string{"127.0.0.1", "localhost", "kubernetes.default.svc"} {
		if _, err := pair.Leaf.Verify(x509.VerifyOptions{DNSName: name, Roots: roots}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestBackupLeavesEtcdRunning(t *testing.T) {
	dir := newFleetDirectory(t)
	data := etcdData(dir, etcdName("hub"))
	write := func(text string) {
		if err := os.MkdirAll(data, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(data, "db"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := recoverPlane(t.Context(), "backup", dir, "hub"); err == nil {
		t.Error("a fleet with one etcd for all was backed up")
	}
	etcd, err := startProcess(dir, etcdName("hub"), []string{"sleep", "60"})
	if err != nil {
		t.Fatal(err)
	}
	defer killAll([]*process{etcd})
	if err := recoverPlane(t.Context(), "restore", dir, "hub"); err == nil || !etcd.alive() {
		t.Errorf("without a backup, a restore ended with %v; etcd is %s", err, etcd.condition())
	}
	// The second backup replaces the first.
	for _, text := range []string{"first", "second"} {
		write(text)
		if err := recoverPlane(t.Context(), "backup", dir, "hub"); err != nil {
			t.Fatal(err)
		}
	}
	write("third")
	saved, err := os.ReadFile(filepath.Join(etcdBackup(dir, "hub"), "db"))
	if err != nil || string(saved) != "second" {
		t.Errorf("the backup holds %q: %v", saved, err)
	}
	for deadline := time.Now().Add(startLimit); etcd.condition() != "alive"; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("etcd is %s", etcd.condition())
		}
	}
}

func newFleetDirectory(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := (state{Members: 2}).claim(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestFreePortsReturnsDistinctPorts(t *testing.T) {
	ports, err := freePorts(5)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[int]bool{}
	for _, port := range ports {
		seen[port] = true
	}
	if len(seen) != 5 {
		t.Fatalf("ports repeat: %v", ports)
	}
}

func TestStagingModulesHaveTheMatchingVersion(t *testing.T) {
	if r, err := recipeOf("kubectl", "v1.34.4"); err != nil || r.staging != "v0.34.4" {
		t.Fatalf("staging modules at %s: %v", r.staging, err)
	}
}

func TestCreateOnceBuildsOnceAndDiscardsFailedBuilds(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "tools", "key")
	builds, fails := 0, true
	build := func(work string) error {
		builds++
		if exists(filepath.Join(work, "left")) {
			t.Fatal("a build began in what another had left")
		}
		if err := os.MkdirAll(filepath.Join(work, "bin"), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(work, "bin", "helm"), nil, 0o755); err != nil {
			return err
		}
		if fails {
			return errors.New("on purpose")
		}
		return nil
	}
	if err := createOnce(t.Context(), dir, build); err == nil || exists(dir) || exists(dir+".building") {
		t.Fatalf("a build that failed left something, or told nothing: %v", err)
	}
	// Left by a build that was killed.
	if err := os.MkdirAll(filepath.Join(dir+".building", "left"), 0o755); err != nil {
		t.Fatal(err)
	}
	fails = false
	for range 2 {
		if err := createOnce(t.Context(), dir, build); err != nil {
			t.Fatal(err)
		}
	}
	if builds != 2 || !exists(filepath.Join(dir, "bin", "helm")) {
		t.Fatalf("%d builds, and what was built is there: %v", builds, exists(filepath.Join(dir, "bin", "helm")))
	}
}

package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// fakeMicromamba has only release 1.34.3. ODD names a program that has another release, and MISSING one that is absent.
const fakeMicromamba = `#!/bin/sh
PATH=/usr/bin:/bin
echo "$*" >>"$0.calls"
case "$* " in
  *" kubernetes-server=1.34 "* | *" kubernetes-server=1.34.3 "* | *" coredns "* | *" kubernetes-helm=3."*) ;;
  *) echo "no such package" >&2; exit 1 ;;
esac
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/bin"
for name in etcd kube-apiserver kube-controller-manager kube-scheduler kubectl kubelet kube-proxy coredns helm; do
  [ "$name" != "$MISSING" ] || continue
  version=v1.34.3
  [ "$name" != "$ODD" ] || version=v1.34.2
  printf '#!/bin/sh\necho Kubernetes %s # conda-forge' "$version" >"$2/bin/$name"
  chmod +x "$2/bin/$name"
done
`

// fakeEnvtest has every version.
const fakeEnvtest = `#!/bin/sh
for name in etcd kube-apiserver kubectl; do echo downloaded >"${0%/*}/$name"; done
echo "${0%/*}"
`

// tools is the only folder in PATH. It has no Go, so every build fails at once.
type tools string

// withMicromamba gives a test an empty cache and the fake micromamba.
func withMicromamba(t *testing.T, version string) tools {
	dir := tools(t.TempDir())
	dir.add(t, "micromamba", fakeMicromamba)
	for name, value := range map[string]string{
		"PATH": string(dir), "WINDLASS_CACHE": t.TempDir(), "WINDLASS_KUBERNETES_VERSION": version,
		"KUBEBUILDER_ASSETS": "", "WINDLASS_ENVTEST_INDEX": "",
	} {
		t.Setenv(name, value)
	}
	return dir
}

func (dir tools) add(t *testing.T, name, script string) {
	check(t, os.WriteFile(filepath.Join(string(dir), name), []byte(script), 0o755))
}

// expectCalls checks how often micromamba has run, and returns its arguments.
func (dir tools) expectCalls(t *testing.T, want int) string {
	t.Helper()
	calls, _ := os.ReadFile(filepath.Join(string(dir), "micromamba.calls"))
	if got := strings.Count(string(calls), "\n"); got != want {
		t.Fatalf("micromamba ran %d times, not %d:\n%s", got, want, calls)
	}
	return string(calls)
}

func expectOutcome(t *testing.T, program string, parts ...string) {
	t.Helper()
	got := outcome(t, program)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Fatalf("%s: %q is not in:\n%s", program, part, got)
		}
	}
}

func TestOneInstallationProvidesAllKubernetesPrograms(t *testing.T) {
	dir := withMicromamba(t, "")
	dir.add(t, "setup-envtest", fakeEnvtest)
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "kubelet", "kube-proxy"} {
		expectOutcome(t, name, "v1.34.3 # conda-forge")
	}
	const want = " --override-channels --channel conda-forge kubernetes-server=1.34 kubernetes-client=1.34\n"
	if got := dir.expectCalls(t, 1); !strings.HasSuffix(got, want) {
		t.Fatal(got)
	}
}

func TestCoreDNSDoesNotDependOnTheKubernetesVersion(t *testing.T) {
	dir := withMicromamba(t, "1.31")
	expectOutcome(t, "coredns", "# conda-forge")
	dir.expectCalls(t, 1)
}

func TestOnlyTheHelmOfTheImageIsAlwaysBuilt(t *testing.T) {
	dir := withMicromamba(t, "")
	expectOutcome(t, "helm3", "# conda-forge")
	expectOutcome(t, "helm", "building helm v4.")
	dir.expectCalls(t, 1)
}

func TestConcurrentCallersRunMicromambaOnlyOnce(t *testing.T) {
	for _, version := range []string{"1.34", "1.31"} {
		dir := withMicromamba(t, version)
		var callers sync.WaitGroup
		for range 3 {
			callers.Go(func() { outcome(t, "kubelet") })
		}
		callers.Wait()
		dir.expectCalls(t, 1)
	}
}

func TestCachedPackagesNeedNoMicromamba(t *testing.T) {
	withMicromamba(t, "1.34.3")
	outcome(t, "kubectl")
	t.Setenv("PATH", "")
	expectOutcome(t, "kubelet", "# conda-forge")
}

func TestAssetsTakePrecedenceAndPinTheCondaForgeRelease(t *testing.T) {
	dir, assets := withMicromamba(t, ""), tools(t.TempDir())
	t.Setenv("KUBEBUILDER_ASSETS", string(assets))
	assets.add(t, "kube-apiserver", "#!/bin/sh\necho Kubernetes v1.34.3 # assets")
	expectOutcome(t, "kube-apiserver", "# assets")
	dir.expectCalls(t, 0)
	expectOutcome(t, "kube-scheduler", "# conda-forge")
	assets.add(t, "kube-apiserver", "#!/bin/sh\necho Kubernetes v1.34.1")
	expectOutcome(t, "kube-scheduler", "building kube-scheduler v1.34.1")
}

func TestEtcdAloneDoesNotTriggerABuildOfSetupEnvtest(t *testing.T) {
	dir := withMicromamba(t, "1.34")
	if got := outcome(t, "etcd"); !strings.Contains(got, "building etcd") || strings.Contains(got, "setup-envtest") {
		t.Fatal(got)
	}
	dir.add(t, "setup-envtest", fakeEnvtest)
	expectOutcome(t, "etcd", "downloaded")
	expectOutcome(t, "kube-apiserver", "# conda-forge")
}

func TestAMissingVersionFallsBackAndIsTriedAgainOnlyAfterADay(t *testing.T) {
	dir := withMicromamba(t, "1.31")
	expectOutcome(t, "kubectl", "not using conda-forge", "no such package", "building setup-envtest", "building kubectl")
	record := filepath.Join(os.Getenv("WINDLASS_CACHE"), "conda-forge", "v1.31.failed")
	expectOutcome(t, "kubelet", record, "building kubelet")
	dir.add(t, "setup-envtest", fakeEnvtest)
	expectOutcome(t, "kubectl", "downloaded")
	dir.expectCalls(t, 1)
	check(t, os.Chtimes(record, time.Time{}, time.Now().Add(-25*time.Hour)))
	outcome(t, "kubelet")
	dir.expectCalls(t, 2)
}

func TestAnIncompleteOrMixedInstallationIsNotUsed(t *testing.T) {
	for fault, want := range map[string]string{"MISSING": "no such file", "ODD": "but kubectl is v1.34.2"} {
		t.Run(fault, func(t *testing.T) {
			withMicromamba(t, "1.34")
			t.Setenv(fault, "kubectl")
			expectOutcome(t, "kube-scheduler", want, "building kube-scheduler")
		})
	}
}

func TestAnInterruptionIsNotRememberedAsAFailure(t *testing.T) {
	withMicromamba(t, "1.34")
	f, err := newFinder(t.Context())
	check(t, err)
	f.report.out = io.Discard
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	if path, err := f.find(interrupted, "kubelet"); err == nil {
		t.Fatal(path)
	}
	expectOutcome(t, "kubelet", "# conda-forge")
}

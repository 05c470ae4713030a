package main

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha512"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"
)

// serveIndex serves an envtest index with release 1.31.7, and counts the requests.
func serveIndex(t *testing.T, damaged bool) *atomic.Int32 {
	files := fstest.MapFS{}
	for _, name := range inEnvtest {
		files["controller-tools/envtest/"+name] = &fstest.MapFile{Data: []byte("downloaded"), Mode: 0o755}
	}
	var archive bytes.Buffer
	zipped := gzip.NewWriter(&archive)
	packed := tar.NewWriter(zipped)
	check(t, errors.Join(packed.AddFS(files), packed.Close(), zipped.Close()))
	hash := sha512.Sum512(archive.Bytes())
	if damaged {
		hash[0]++
	}
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if r.URL.Path == "/archive" {
			_, _ = w.Write(archive.Bytes())
			return
		}
		const index = `{"releases": {"v1.31.7": {"envtest-v1.31.7-linux-%s.tar.gz": {"hash": "%x", "selfLink": "http://%s/archive"}}}}`
		fmt.Fprintf(w, index, runtime.GOARCH, hash, r.Host)
	}))
	t.Cleanup(server.Close)
	t.Setenv("WINDLASS_ENVTEST_INDEX", server.URL)
	return &requests
}

// isolate gives a test an empty cache and the real setup-envtest. Go is not in PATH, so every build fails at once.
func isolate(t *testing.T, version, assets string) {
	f, err := newFinder(t.Context())
	check(t, err)
	program, err := f.find(t.Context(), "setup-envtest")
	check(t, err)
	t.Setenv("PATH", filepath.Dir(program))
	t.Setenv("WINDLASS_CACHE", t.TempDir())
	t.Setenv("WINDLASS_KUBERNETES_VERSION", version)
	t.Setenv("KUBEBUILDER_ASSETS", "")
	if assets != "" {
		dir := t.TempDir()
		check(t, os.WriteFile(filepath.Join(dir, "kube-apiserver"), []byte("#!/bin/sh\necho Kubernetes "+assets+" # assets"), 0o755))
		t.Setenv("KUBEBUILDER_ASSETS", dir)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// outcome returns the content of the program. If there is none, it returns the steps and the error.
func outcome(t *testing.T, name string) string {
	f, err := newFinder(t.Context())
	if err != nil {
		return err.Error()
	}
	var steps strings.Builder
	f.report.out = &steps
	path, err := f.find(t.Context(), name)
	if err != nil {
		return steps.String() + err.Error()
	}
	content, err := os.ReadFile(path)
	check(t, err)
	return string(content)
}

func TestAProgramComesFromTheFirstSourceThatHasIt(t *testing.T) {
	for _, c := range []struct {
		name, version, assets, program, want string
		damaged, asksIndex                   bool
	}{
		{name: "assets come first", assets: "v1.31.7", program: "kube-apiserver", want: "# assets"},
		{name: "assets lack it", assets: "v1.31.7", program: "etcd", want: "downloaded", asksIndex: true},
		{name: "assets set the version", assets: "v1.31.2", program: "kube-scheduler", want: "building kube-scheduler v1.31.2"},
		{name: "assets differ", version: "1.3", assets: "v1.31.7", program: "etcd", want: "has Kubernetes v1.31.7, not v1.3;"},
		{name: "a minor version", version: "1.31", program: "kubectl", want: "downloaded", asksIndex: true},
		{name: "a release", version: "v1.31.7", program: "kube-apiserver", want: "downloaded", asksIndex: true},
		{name: "not in the index", version: "1.31.8", program: "kubectl", want: "building kubectl v1.31.8", asksIndex: true},
		{name: "wrong checksum", version: "1.31", damaged: true, program: "etcd", want: "building etcd", asksIndex: true},
		{name: "not in archives", version: "1.34", program: "kube-scheduler", want: "building kube-scheduler v1.34.4"},
		{name: "not a version", version: "latest", program: "etcd", want: "not a Kubernetes version"},
	} {
		t.Run(c.name, func(t *testing.T) {
			isolate(t, c.version, c.assets)
			requests := serveIndex(t, c.damaged)
			if got := outcome(t, c.program); !strings.Contains(got, c.want) || (requests.Load() > 0) != c.asksIndex {
				t.Fatalf("after %d requests: %s", requests.Load(), got)
			}
		})
	}
}

func TestAnArchiveIsDownloadedOnce(t *testing.T) {
	isolate(t, "1.31", "")
	requests := serveIndex(t, false)
	outcome(t, "etcd")
	requests.Store(0)
	if got := outcome(t, "kubectl"); got != "downloaded" || requests.Load() > 0 {
		t.Fatalf("after %d requests: %s", requests.Load(), got)
	}
}

func TestBuiltProgramsMatchTheDownloadedServerVersion(t *testing.T) {
	isolate(t, "1.31", "")
	serveIndex(t, false)
	outcome(t, "kube-apiserver")
	if got := outcome(t, "kube-scheduler"); !strings.Contains(got, "building kube-scheduler v1.31.7") {
		t.Fatal(got)
	}
}

func TestALongStepShowsProgressAndItsDuration(t *testing.T) {
	printed, out := io.Pipe()
	finish := make(chan error)
	var compiled packageCounter
	fmt.Fprint(&compiled, "fmt\nnet/http\n")
	go func() {
		out.CloseWithError(reporter{out, time.Millisecond}.step("building etcd", compiled.progress, func() error { return <-finish }))
	}()
	lines := bufio.NewReader(printed)
	first, err := lines.ReadString('\n')
	check(t, err)
	close(finish)
	rest, err := io.ReadAll(lines)
	check(t, err)
	if !strings.Contains(first, "2 packages compiled") || !strings.HasPrefix(tail(string(rest), 1), "fleet: building etcd: done in ") {
		t.Fatal(first, string(rest))
	}
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
)

const (
	etcdVersion       = "v3.6.16"
	kwokVersion       = "v0.8.0"
	corednsVersion    = "v1.12.1"
	helmVersion       = "v4.3.3"
	registryVersion   = "v3.1.2"
	prometheusVersion = "v0.316.0"
	envtestVersion    = "v0.25.3"
	// helm3Version belongs to the oldest minor version that the hub supports.
	helm3Version = "v3.16.4"
)

// recipe says how to build one program. Each gets a module of its own, so that their requirements don't mix.
type recipe struct {
	module  string
	pkg     string // the main package, relative to the module
	version string
	ldflags string
	staging string // version of the modules that it requires at v0.0.0; empty if there are none
	tags    string
}

func recipeOf(name, kubernetes string) (recipe, error) {
	switch name {
	case "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "kubelet", "kube-proxy":
		rest := strings.TrimPrefix(kubernetes, "v1.")
		minor, _, _ := strings.Cut(rest, ".")
		// Without its version, a server calls itself v0.0.0-master.
		const pkg = "-X k8s.io/component-base/version."
		stamp := pkg + "gitVersion=" + kubernetes + " " + pkg + "gitMajor=1 " + pkg + "gitMinor=" + minor
		return recipe{module: "k8s.io/kubernetes", pkg: "/cmd/" + name, version: kubernetes, ldflags: stamp, staging: "v0." + rest}, nil
	case "etcd":
		return recipe{module: "go.etcd.io/etcd/server/v3", version: etcdVersion}, nil
	case "coredns":
		return recipe{module: "github.com/coredns/coredns", version: corednsVersion}, nil
	case "kwok":
		return recipe{module: "sigs.k8s.io/kwok", pkg: "/cmd/kwok", version: kwokVersion}, nil
	case "helm":
		stamp := "-X helm.sh/helm/v4/internal/version.version=" + helmVersion
		return recipe{module: "helm.sh/helm/v4", pkg: "/cmd/helm", version: helmVersion, ldflags: stamp}, nil
	case "helm3":
		// Without the stamp of its client-go, Helm 3 renders for Kubernetes 1.20 by default.
		const pkg = "-X helm.sh/helm/v3/"
		stamp := pkg + "internal/version.version=" + helm3Version + " " + pkg + "pkg/chartutil.k8sVersionMajor=1 " +
			pkg + "pkg/chartutil.k8sVersionMinor=31"
		return recipe{module: "helm.sh/helm/v3", pkg: "/cmd/helm", version: helm3Version, ldflags: stamp}, nil
	case "registry":
		const module = "github.com/distribution/distribution/v3"
		stamp := "-X " + module + "/version.version=" + registryVersion
		return recipe{module: module, pkg: "/cmd/registry", version: registryVersion, ldflags: stamp}, nil
	case "prometheus", "promtool":
		// The clients of all cloud providers would take most of the build.
		const tags = "remove_all_sd,enable_kubernetes_sd"
		return recipe{module: "github.com/prometheus/prometheus", pkg: "/cmd/" + name, version: prometheusVersion, tags: tags}, nil
	case "setup-envtest":
		return recipe{module: "sigs.k8s.io/controller-runtime/tools/setup-envtest", version: envtestVersion}, nil
	}
	return recipe{}, fmt.Errorf("unknown program %q; see fleet help", name)
}

// packageCounter counts the packages that go build -v names. Its other lines start with "go: ".
type packageCounter struct{ lines atomic.Int64 }

func (c *packageCounter) Write(text []byte) (int, error) {
	c.lines.Add(int64(bytes.Count(text, []byte("\n")) - bytes.Count(text, []byte("go: "))))
	return len(text), nil
}

func (c *packageCounter) progress() string {
	if count := c.lines.Load(); count > 0 {
		return fmt.Sprintf("%d packages compiled", count)
	}
	return "downloading modules"
}

// build compiles a program to the file target.
func (r recipe) build(ctx context.Context, target, arch string, compiled io.Writer) error {
	dir := target + ".module"
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := r.require(ctx, dir); err != nil {
		return err
	}
	command := goIn(ctx, dir, "build", "-v", "-buildvcs=false", "-tags", r.tags,
		"-o", target, "-ldflags", "-s -w "+r.ldflags, r.module+r.pkg)
	command.Env = append(command.Env, "GOARCH="+arch)
	command.Stderr = compiled
	_, err := output(command)
	return err
}

// require creates a module in dir that requires the program.
func (r recipe) require(ctx context.Context, dir string) error {
	if _, err := output(goIn(ctx, dir, "mod", "init", "windlass.dev/build")); err != nil {
		return err
	}
	if r.staging != "" {
		source, err := r.source(ctx, dir)
		if err != nil {
			return err
		}
		text, err := os.ReadFile(filepath.Join(source, "go.mod"))
		if err != nil {
			return err
		}
		edit := []string{"mod", "edit"}
		for _, name := range unversioned(text) {
			edit = append(edit, fmt.Sprintf("-replace=%s=%s@%s", name, name, r.staging))
		}
		if _, err := output(goIn(ctx, dir, edit...)); err != nil {
			return err
		}
	}
	// The build then downloads only the modules that its tags need.
	_, err := output(goIn(ctx, dir, "mod", "edit", "-require="+r.module+"@"+r.version))
	return err
}

// source downloads the module and returns its folder.
func (r recipe) source(ctx context.Context, dir string) (string, error) {
	out, err := output(goIn(ctx, dir, "mod", "download", "-json", r.module+"@"+r.version))
	if err != nil {
		return "", err
	}
	var download struct{ Dir string }
	err = json.Unmarshal(out, &download)
	return download.Dir, err
}

var requiredAtZero = regexp.MustCompile(`(?m)^\s+(k8s\.io/[a-z0-9.-]+) v0\.0\.0(?:\s*//.*)?$`)

// unversioned lists the modules that a go.mod requires at exactly v0.0.0: Kubernetes' staging modules,
// which its own repository replaces by folders.
func unversioned(goMod []byte) []string {
	var names []string
	for _, match := range requiredAtZero.FindAllSubmatch(goMod, -1) {
		names = append(names, string(match[1]))
	}
	return names
}

// writeStages joins kwok's ready-made stages: pods run at once, nodes are ready and keep their lease.
func writeStages(source, target string) error {
	base := filepath.Join(source, "kustomize", "stage")
	var all bytes.Buffer
	for _, folder := range []string{"pod/fast", "node/fast", "node/heartbeat-with-lease"} {
		files, err := filepath.Glob(filepath.Join(base, folder, "*.yaml"))
		if err != nil {
			return err
		}
		for _, file := range files {
			if strings.HasPrefix(filepath.Base(file), "kustomization") {
				continue
			}
			text, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			all.WriteString("---\n")
			all.Write(text)
			all.WriteString("\n")
		}
	}
	if all.Len() == 0 {
		return fmt.Errorf("kwok %s has no stages", kwokVersion)
	}
	return os.WriteFile(target, all.Bytes(), 0o644)
}

func goIn(ctx context.Context, dir string, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, "go", args...)
	command.Dir = dir
	command.Env = append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=mod", "CGO_ENABLED=0")
	return command
}

// output runs a command. Its error includes the command's last lines.
func output(command *exec.Cmd) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	if command.Stderr == nil {
		command.Stderr = io.Discard
	}
	command.Stdout, command.Stderr = &stdout, io.MultiWriter(&stderr, command.Stderr)
	if err := command.Run(); err != nil {
		// go mod download -json reports errors on standard output.
		message := stderr.String()
		if message == "" {
			message = stdout.String()
		}
		return nil, fmt.Errorf("%s: %w\n%s", filepath.Base(command.Path), err, tail(message, 20))
	}
	return stdout.Bytes(), nil
}

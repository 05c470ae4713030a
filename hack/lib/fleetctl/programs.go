package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

// defaultKubernetes must be a version that conda-forge has, because a build takes much longer.
const defaultKubernetes = "v1.34"

// downloadLimit is the time after which a build would have been faster.
const downloadLimit = 10 * time.Minute

// patches has the release to build if only a minor version is chosen. For other minor versions, it is the first one.
var patches = map[string]string{"v1.34": "4", "v1.35": "4", "v1.36": "3", "v1.37": "2"}

var (
	// inEnvtest lists the programs in envtest's archives.
	inEnvtest     = []string{"etcd", "kube-apiserver", "kubectl"}
	forHub        = slices.Concat(inEnvtest, []string{"kube-controller-manager"})
	controlPlane  = slices.Concat(forHub, []string{"kube-scheduler", "kwok"})
	withRealNodes = slices.Concat(forHub, []string{"kube-scheduler", "kubelet", "kube-proxy", "coredns"}, slices.Sorted(maps.Keys(inDebian)))
	chartTools    = []string{"helm", "registry"}

	chosenVersion = regexp.MustCompile(`^v1\.[0-9]+(\.[0-9]+)?$`)
	release       = regexp.MustCompile(`v1\.[0-9]+\.[0-9]+`)
)

// finder takes each program from the first source that has it: KUBEBUILDER_ASSETS, conda-forge, setup-envtest, a build.
type finder struct {
	cache  string
	assets string
	index  string // the URL of envtest's index; empty for the default, "off" to skip setup-envtest
	arch   string
	// kubernetes is a minor version, or a release.
	kubernetes string
	report     reporter
	// triedConda and triedDownload prevent a second attempt for the next program.
	triedConda    []string // the folders of the environments
	triedDownload bool
}

func newFinder(ctx context.Context) (*finder, error) {
	cache, err := cacheDir()
	if err != nil {
		return nil, err
	}
	chosen := os.Getenv("WINDLASS_KUBERNETES_VERSION")
	f := &finder{
		cache: cache, index: os.Getenv("WINDLASS_ENVTEST_INDEX"), arch: runtime.GOARCH,
		kubernetes: "v" + strings.TrimPrefix(cmp.Or(chosen, defaultKubernetes), "v"),
		report:     reporter{out: os.Stderr, every: 20 * time.Second},
	}
	if !chosenVersion.MatchString(f.kubernetes) {
		return nil, fmt.Errorf("%q is not a Kubernetes version; use one such as 1.34 or 1.34.3", chosen)
	}
	assets := os.Getenv("KUBEBUILDER_ASSETS")
	if assets == "" {
		return f, nil
	}
	if f.assets, err = filepath.Abs(assets); err != nil {
		return nil, err
	}
	// The other programs must match this server's version.
	out, err := output(exec.CommandContext(ctx, filepath.Join(f.assets, "kube-apiserver"), "--version"))
	if err != nil {
		return nil, fmt.Errorf("KUBEBUILDER_ASSETS must be a folder with kube-apiserver: %w", err)
	}
	found := string(release.Find(out))
	if found == "" || chosen != "" && !strings.HasPrefix(found+".", f.kubernetes+".") {
		return nil, fmt.Errorf("KUBEBUILDER_ASSETS has %s, not %s; change or unset it", strings.TrimSpace(string(out)), f.kubernetes)
	}
	f.kubernetes = found
	return f, nil
}

// find returns the path of a program.
func (f *finder) find(ctx context.Context, name string) (string, error) {
	if inDebian[name] != "" && f.arch == runtime.GOARCH {
		return fromDebian(ctx, name)
	}
	recipe, err := recipeOf(name, f.releaseToBuild())
	if err != nil {
		return "", err
	}
	native := f.arch == runtime.GOARCH
	// Helm is always our build, because it is copied into the image.
	if path := filepath.Join(f.assets, name); native && f.assets != "" && name != "helm" && exists(path) {
		return path, nil
	}
	if native && slices.Contains(inConda, name) {
		if bin := f.conda(ctx); bin != "" {
			return filepath.Join(bin, name), nil
		}
	}
	if native && name == "coredns" {
		if bin := f.installFromConda(ctx, corednsPackage); bin != "" {
			return filepath.Join(bin, name), nil
		}
	}
	if native && name == "helm3" {
		if bin := f.installFromConda(ctx, helm3Package); bin != "" {
			return filepath.Join(bin, "helm"), nil
		}
	}
	built := filepath.Join(f.cache, "programs", strings.Join([]string{name, recipe.version, runtime.Version(), f.arch}, "-"))
	if native && slices.Contains(inEnvtest, name) {
		downloaded := f.envtestDir()
		// An earlier build means that the download has failed before. Don't wait for it on every call.
		if !exists(built) && f.envtestIsWorthIt(ctx) {
			f.download(ctx, downloaded)
		}
		if path := filepath.Join(downloaded, name); exists(path) {
			return path, nil
		}
	}
	return filepath.Join(built, name), createOnce(ctx, built, func(work string) error {
		var compiled packageCounter
		return f.report.step("building "+name+" "+recipe.version, compiled.progress, func() error {
			return recipe.build(ctx, filepath.Join(work, name), f.arch, &compiled)
		})
	})
}

func (f *finder) envtestDir() string { return filepath.Join(f.cache, "envtest", f.kubernetes) }

// releaseToBuild turns a minor version into a release. The release must match a downloaded API server.
func (f *finder) releaseToBuild() string {
	if release.MatchString(f.kubernetes) {
		return f.kubernetes
	}
	// setup-envtest unpacks an archive into a folder such as k8s/1.34.1-linux-amd64.
	if archives, _ := os.ReadDir(filepath.Join(f.envtestDir(), "k8s")); len(archives) > 0 {
		if found := release.FindString("v" + archives[0].Name()); found != "" {
			return found
		}
	}
	return f.kubernetes + "." + cmp.Or(patches[f.kubernetes], "0")
}

// envtestIsWorthIt is false if setup-envtest would have to be built only to get etcd.
func (f *finder) envtestIsWorthIt(ctx context.Context) bool {
	_, err := exec.LookPath("setup-envtest")
	return err == nil || f.conda(ctx) == ""
}

// download has setup-envtest fetch and verify an archive. A failure is only reported, because a build follows.
func (f *finder) download(ctx context.Context, dir string) {
	if f.triedDownload || f.index == "off" {
		return
	}
	f.triedDownload = true
	err := createOnce(ctx, dir, func(work string) error {
		program, err := exec.LookPath("setup-envtest")
		if err != nil {
			if program, err = f.find(ctx, "setup-envtest"); err != nil {
				return err
			}
		}
		waiting := func() string { return "waiting for setup-envtest" }
		return f.report.step("downloading Kubernetes "+f.kubernetes, waiting, func() error {
			return f.runEnvtest(ctx, program, work)
		})
	})
	if err != nil {
		fmt.Fprintf(f.report.out, "fleet: building the programs instead: %s\n", tail(err.Error(), 1))
	}
}

func (f *finder) runEnvtest(ctx context.Context, program, work string) error {
	ctx, cancel := context.WithTimeout(ctx, downloadLimit)
	defer cancel()
	args := []string{"use", strings.TrimPrefix(f.kubernetes, "v"), "--print=path", "--use-env=false", "--bin-dir=" + work}
	if f.index != "" {
		args = append(args, "--index="+f.index)
	}
	out, err := output(exec.CommandContext(ctx, program, args...))
	if err != nil {
		return err
	}
	for _, name := range inEnvtest {
		if err := os.Link(filepath.Join(strings.TrimSpace(string(out)), name), filepath.Join(work, name)); err != nil {
			return err
		}
	}
	return nil
}

// folder returns a folder that has all these programs.
func (f *finder) folder(ctx context.Context, names []string) (string, error) {
	var paths []string
	for _, name := range names {
		path, err := f.find(ctx, name)
		if err != nil {
			return "", err
		}
		paths = append(paths, path)
	}
	return linkAll(ctx, f.cache, paths)
}

// stages returns the file with kwok's stages.
func (f *finder) stages(ctx context.Context) (string, error) {
	const file = "stages.yaml"
	dir := filepath.Join(f.cache, "programs", "kwok-stages-"+kwokVersion)
	return filepath.Join(dir, file), createOnce(ctx, dir, func(work string) error {
		kwok, err := recipeOf("kwok", "")
		if err != nil {
			return err
		}
		source, err := kwok.source(ctx, work)
		if err != nil {
			return err
		}
		return writeStages(source, filepath.Join(work, file))
	})
}

// programs says where a fleet's programs and kwok's stages are.
type programs struct {
	bin        string
	stages     string
	kubernetes string
}

func (p programs) path(name string) string { return filepath.Join(p.bin, name) }

// ensurePrograms gets only the programs that this fleet runs.
func (f *fleet) ensurePrograms(ctx context.Context) (programs, error) {
	sources, err := newFinder(ctx)
	if err != nil {
		return programs{}, err
	}
	found, names := programs{kubernetes: sources.kubernetes}, forHub
	switch {
	case f.realNodes:
		names = withRealNodes
		err = checkMachine(os.Geteuid(), f.dir, sources.cache)
	case f.members > 0:
		names = controlPlane
		found.stages, err = sources.stages(ctx)
	}
	if err != nil {
		return programs{}, err
	}
	found.bin, err = sources.folder(ctx, names)
	return found, err
}

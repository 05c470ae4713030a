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
	"time"
)

// inConda lists the Kubernetes programs that come from conda-forge. Its etcd is too old.
var inConda = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "kubelet", "kube-proxy"}

// condaRetry is how long a failure is remembered. The network may recover, and conda-forge may get the version.
const condaRetry = 24 * time.Hour

// condaEnvironment is a set of packages that are installed together.
type condaEnvironment struct {
	title    string
	folder   string
	packages []string
	verify   func(ctx context.Context, bin string) error
}

var corednsPackage = condaEnvironment{"CoreDNS", "coredns", []string{"coredns"}, func(ctx context.Context, bin string) error {
	_, err := output(exec.CommandContext(ctx, filepath.Join(bin, "coredns"), "-version"))
	return err
}}

var helm3Package = condaEnvironment{"Helm 3", "helm-" + helm3Version, []string{"kubernetes-helm=" + helm3Version[1:]},
	func(ctx context.Context, bin string) error {
		_, err := output(exec.CommandContext(ctx, filepath.Join(bin, "helm"), "version"))
		return err
	}}

// conda installs the programs in inConda.
func (f *finder) conda(ctx context.Context) string {
	// "=1.34" selects the newest 1.34.x. The server's package depends on that of the kubelet and kube-proxy.
	version := strings.TrimPrefix(f.kubernetes, "v")
	packages := []string{"kubernetes-server=" + version, "kubernetes-client=" + version}
	return f.installFromConda(ctx, condaEnvironment{"Kubernetes " + f.kubernetes, f.kubernetes, packages, haveOneRelease})
}

// installFromConda returns the folder with the programs, or "" if another source must provide them.
func (f *finder) installFromConda(ctx context.Context, env condaEnvironment) string {
	dir := filepath.Join(f.cache, "conda-forge", env.folder)
	if micromamba, err := exec.LookPath("micromamba"); err == nil && !slices.Contains(f.triedConda, env.folder) {
		f.triedConda = append(f.triedConda, env.folder)
		err := createOnce(ctx, dir, func(work string) error {
			return unlessFailedRecently(ctx, dir+".failed", func() error {
				waiting := func() string { return "waiting for micromamba" }
				return f.report.step("installing "+env.title+" from conda-forge", waiting, func() error {
					return env.runMicromamba(ctx, micromamba, filepath.Join(work, "env"))
				})
			})
		})
		if err != nil {
			fmt.Fprintf(f.report.out, "fleet: not using conda-forge: %s\n", err)
		}
	}
	if !exists(dir) {
		return ""
	}
	return filepath.Join(dir, "env", "bin")
}

// unlessFailedRecently runs a task and records its failure in a file, so that later calls don't wait for it again.
func unlessFailedRecently(ctx context.Context, record string, task func() error) error {
	if info, err := os.Stat(record); err == nil && time.Since(info.ModTime()) < condaRetry {
		return fmt.Errorf("it failed recently; %s says why; delete that file to try again", record)
	}
	err := task()
	// An interruption says nothing about the task.
	if err == nil || ctx.Err() != nil {
		return err
	}
	return errors.Join(err, os.WriteFile(record, []byte(err.Error()+"\n"), 0o644))
}

// runMicromamba installs the packages. Their programs contain no absolute paths, so the folder can move afterwards.
func (env condaEnvironment) runMicromamba(ctx context.Context, micromamba, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, downloadLimit)
	defer cancel()
	args := []string{"create", "--yes", "--quiet", "--prefix", prefix, "--override-channels", "--channel", "conda-forge"}
	command := exec.CommandContext(ctx, micromamba, append(args, env.packages...)...)
	// The temporary folder must not appear in the user's list of environments.
	command.Env = append(os.Environ(), "MAMBA_REGISTER_ENVS=false")
	if _, err := output(command); err != nil {
		return err
	}
	return env.verify(ctx, filepath.Join(prefix, "bin"))
}

// haveOneRelease checks that all programs run on this machine, and that they belong to the same release.
func haveOneRelease(ctx context.Context, bin string) error {
	first := ""
	for _, name := range inConda {
		args := []string{"--version"}
		if name == "kubectl" {
			args = []string{"version", "--client"}
		}
		out, err := output(exec.CommandContext(ctx, filepath.Join(bin, name), args...))
		if err != nil {
			return err
		}
		found := string(release.Find(out))
		if first == "" {
			first = found
		}
		if found != first {
			return fmt.Errorf("%s is %s, but %s is %s", inConda[0], first, name, found)
		}
	}
	return nil
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// inConda lists the programs that come from conda-forge. Its etcd is too old.
var inConda = []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "kubelet"}

// condaRetry is how long a failure is remembered. The network may recover, and conda-forge may get the version.
const condaRetry = 24 * time.Hour

// conda returns the folder with conda-forge's programs, or "" if another source must provide them.
func (f *finder) conda(ctx context.Context) string {
	dir := filepath.Join(f.cache, "conda-forge", f.kubernetes)
	if micromamba, err := exec.LookPath("micromamba"); err == nil && !f.triedConda {
		f.triedConda = true
		err := createOnce(ctx, dir, func(work string) error {
			return unlessFailedRecently(ctx, dir+".failed", func() error {
				waiting := func() string { return "waiting for micromamba" }
				return f.report.step("installing Kubernetes "+f.kubernetes+" from conda-forge", waiting, func() error {
					return f.runMicromamba(ctx, micromamba, filepath.Join(work, "env"))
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
func (f *finder) runMicromamba(ctx context.Context, micromamba, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, downloadLimit)
	defer cancel()
	// "=1.34" selects the newest 1.34.x. The server's package depends on the kubelet's.
	version := strings.TrimPrefix(f.kubernetes, "v")
	command := exec.CommandContext(ctx, micromamba, "create", "--yes", "--quiet", "--prefix", prefix,
		"--override-channels", "--channel", "conda-forge", "kubernetes-server="+version, "kubernetes-client="+version)
	// The temporary folder must not appear in the user's list of environments.
	command.Env = append(os.Environ(), "MAMBA_REGISTER_ENVS=false")
	if _, err := output(command); err != nil {
		return err
	}
	return haveOneRelease(ctx, filepath.Join(prefix, "bin"))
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

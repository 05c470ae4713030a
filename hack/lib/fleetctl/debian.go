package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// inDebian has the package of each program that comes from Debian. The packages are only unpacked: installed, they
// would start a service, and replace the machine's own containerd or BusyBox.
var inDebian = map[string]string{
	"containerd": "containerd", "containerd-shim-runc-v2": "containerd", "ctr": "containerd",
	"ptp": cniPackage, "host-local": cniPackage, "loopback": cniPackage,
	"busybox": "busybox-static",
}

const cniPackage = "containernetworking-plugins"

// fromDebian returns the path of a program in inDebian. hack/fleet sets WINDLASS_HACK to the folder of its helpers.
func fromDebian(ctx context.Context, name string) (string, error) {
	script := filepath.Join(os.Getenv("WINDLASS_HACK"), "debian-package")
	out, err := output(exec.CommandContext(ctx, script, inDebian[name]))
	if err != nil {
		return "", fmt.Errorf("can't get Debian's package %s: %w", inDebian[name], err)
	}
	for _, folder := range []string{"bin", "usr/bin", "usr/lib/cni"} {
		if path := filepath.Join(strings.TrimSpace(string(out)), folder, name); exists(path) {
			return path, nil
		}
	}
	return "", fmt.Errorf("the package %s has no program %s", inDebian[name], name)
}

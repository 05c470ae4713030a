package main

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// loadImage imports the archive args[0] on the clusters args[1:], or on all.
func loadImage(ctx context.Context, dir string, args []string) error {
	present, err := loadRealState(dir)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		return errors.New("load needs a directory and an image archive")
	}
	names := args[1:]
	if len(names) == 0 {
		names = clusterNames(present.Members)
	}
	for _, name := range names {
		c, err := present.cluster(dir, name)
		if err != nil {
			return err
		}
		if err := c.load(ctx, filepath.Join(present.Bin, "ctr"), args[0]); err != nil {
			return err
		}
	}
	return nil
}

func (c cluster) load(ctx context.Context, ctr, archive string) error {
	file, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer file.Close()
	line, err := enter(c.dir, nodeName(c.name), "--net", "--mount", "--pid")
	if err != nil {
		return err
	}
	line = append(line, ctr, "--namespace=k8s.io", "images", "import", "-")
	command := exec.CommandContext(ctx, line[0], line[1:]...)
	command.Stdin = file
	_, err = output(command)
	return err
}

// writeBusyboxImage writes an archive in the format of docker save. The image sleeps by default, so it also serves as
// the sandbox of every Pod.
func writeBusyboxImage(ctx context.Context, busybox, target string) error {
	program, err := os.ReadFile(busybox)
	if err != nil {
		return err
	}
	applets, err := output(exec.CommandContext(ctx, busybox, "--list"))
	if err != nil {
		return err
	}
	files := []tarEntry{
		{Header: tar.Header{Name: "tmp/", Mode: 0o1777}},
		{Header: tar.Header{Name: "bin/", Mode: 0o755}},
		tarFile("bin/busybox", program),
	}
	for _, applet := range strings.Fields(string(applets)) {
		if applet != "busybox" {
			files = append(files, tarEntry{Header: tar.Header{Name: "bin/" + applet, Typeflag: tar.TypeSymlink, Linkname: "busybox"}})
		}
	}
	layer, err := tarOf(files...)
	if err != nil {
		return err
	}
	config := fmt.Appendf(nil, `{"os":"linux","architecture":%q,"config":{"Env":["PATH=/bin"],"Cmd":["sleep","infinity"]},`+
		`"rootfs":{"type":"layers","diff_ids":["sha256:%x"]}}`, runtime.GOARCH, sha256.Sum256(layer))
	manifest := []byte(`[{"Config":"config.json","RepoTags":["localhost/busybox:1"],"Layers":["layer.tar"]}]`)
	archive, err := tarOf(tarFile("layer.tar", layer), tarFile("config.json", config), tarFile("manifest.json", manifest))
	if err != nil {
		return err
	}
	return os.WriteFile(target, archive, 0o600)
}

type tarEntry struct {
	tar.Header
	content []byte
}

func tarFile(name string, content []byte) tarEntry {
	return tarEntry{tar.Header{Name: name, Mode: 0o755, Size: int64(len(content))}, content}
}

func tarOf(entries ...tarEntry) ([]byte, error) {
	var out bytes.Buffer
	writer := tar.NewWriter(&out)
	for _, entry := range entries {
		if err := writer.WriteHeader(&entry.Header); err != nil {
			return nil, err
		}
		if _, err := writer.Write(entry.content); err != nil {
			return nil, err
		}
	}
	err := writer.Close()
	return out.Bytes(), err
}

package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

func cacheDir() (string, error) {
	if dir := os.Getenv("WINDLASS_CACHE"); dir != "" {
		return filepath.Abs(dir)
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("no cache directory, set WINDLASS_CACHE: %w", err)
	}
	return filepath.Join(dir, "windlass"), nil
}

// createOnce fills a folder of the cache unless it exists. It fills a temporary folder and renames that, so the cache
// never holds half a build. A lock makes a second caller wait for the first.
func createOnce(ctx context.Context, dir string, fill func(work string) error) error {
	if exists(dir) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	unlock, err := lock(ctx, dir+".lock")
	if err != nil {
		return err
	}
	defer unlock()
	if exists(dir) {
		return nil
	}
	// The lock is held, so an existing folder belongs to a build that was killed.
	work := dir + ".building"
	if err := os.RemoveAll(work); err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := os.Mkdir(work, 0o755); err != nil {
		return err
	}
	if err := fill(work); err != nil {
		return err
	}
	return os.Rename(work, dir)
}

// linkAll returns one folder with links to programs from different folders.
func linkAll(ctx context.Context, cache string, paths []string) (string, error) {
	key := sha256.Sum256([]byte(strings.Join(paths, "\n")))
	dir := filepath.Join(cache, "bin", fmt.Sprintf("%x", key[:8]))
	return dir, createOnce(ctx, dir, func(work string) error {
		for _, path := range paths {
			if err := os.Symlink(path, filepath.Join(work, filepath.Base(path))); err != nil {
				return err
			}
		}
		return nil
	})
}

// reporter prints the steps that take time.
type reporter struct {
	out   io.Writer
	every time.Duration
}

// step prints the progress of a task at intervals, and one line with its duration at the end.
func (r reporter) step(what string, progress func() string, task func() error) error {
	began := time.Now()
	took := func() time.Duration { return time.Since(began).Round(time.Second) }
	result := make(chan error, 1)
	go func() { result <- task() }()
	ticker := time.NewTicker(r.every)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			fmt.Fprintf(r.out, "fleet:   %s: %s (%s)\n", what, progress(), took())
		case err := <-result:
			outcome := "done in"
			if err != nil {
				outcome = "failed after"
			}
			fmt.Fprintf(r.out, "fleet: %s: %s %s\n", what, outcome, took())
			return err
		}
	}
}

// lock waits for another process that builds the same programs.
func lock(ctx context.Context, path string) (func(), error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	for waiting := false; ; waiting = true {
		err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err == nil {
			return func() { file.Close() }, nil
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			file.Close()
			return nil, fmt.Errorf("locking %s: %w", path, err)
		}
		if !waiting {
			fmt.Fprintln(os.Stderr, "fleet: waiting for another build of the same programs")
		}
		select {
		case <-ctx.Done():
			file.Close()
			return nil, ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func tail(text string, lines int) string {
	all := strings.Split(strings.TrimRight(text, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"
)

// watchdogProcess removes a fleet when its owner has ended. A test that is killed can't do that itself.
const watchdogProcess = "watchdog"

func startWatchdog(dir string, owner int) error {
	identity, err := processIdentity(owner)
	if err != nil {
		return fmt.Errorf("--owner %d is not a running process", owner)
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	_, err = startProcess(dir, watchdogProcess, []string{self, watchdogProcess, dir, strconv.Itoa(owner), identity})
	return err
}

// watchOwner takes the owner's pid and identity.
func watchOwner(ctx context.Context, dir string, args []string) error {
	if len(args) != 2 || !exists(stateFile(dir)) {
		return errors.New("only up --owner starts a watchdog")
	}
	pid, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}
	for owner := (process{Pid: pid, Identity: args[1]}); owner.alive(); {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
	unlock, err := lockDirectory(dir)
	if err != nil {
		return err
	}
	defer unlock()
	// Otherwise, removeFleet would end this process.
	if err := os.Remove(pidFile(dir, watchdogProcess)); err != nil {
		return err
	}
	if err := removeFleet(dir); err != nil {
		return err
	}
	// The directory was new, so the other files are the owner's.
	return os.RemoveAll(dir)
}

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// routerProcess holds the network namespace to which each cluster with a real node has its only link. No namespace
// has a name, so each ends with its processes, and all fleets can use the same addresses.
const routerProcess = "router"

// routerAddress is also the address of clients outside the clusters.
const routerAddress = "10.99.0.1"

// linkRules has the router's firewall rule for a cluster's link, by the command that sets it.
var linkRules = map[string]string{
	"connect":    "-j RETURN",
	"isolate":    "! -s " + routerAddress + " ! -d " + routerAddress + " -j DROP",
	"disconnect": "-j DROP",
}

// withoutProxy is for processes in the fleet's network, from which no proxy can be reached.
var withoutProxy = []string{"NO_PROXY=*", "no_proxy=*", "HTTPS_PROXY=", "https_proxy=", "HTTP_PROXY=", "http_proxy="}

func startRouter(ctx context.Context, dir string, clusters []string) error {
	if _, err := startProcess(dir, routerProcess, []string{"sleep", "infinity"}); err != nil {
		return fmt.Errorf("real nodes need the right to create namespaces; a container must be privileged: %w", err)
	}
	lines := []string{
		"echo 1 >/proc/sys/net/ipv4/ip_forward",
		"ip link set lo up",
		// Packets for a cluster without power end here, so that their sender gets no error.
		"ip link add void arp off up type bridge",
		"ip address add " + routerAddress + "/24 dev void",
	}
	for _, name := range clusters {
		lines = append(lines, "iptables -w -N "+name, "iptables -w -A "+name+" "+linkRules["connect"])
		for _, traffic := range []string{"INPUT -i", "OUTPUT -o", "FORWARD -i", "FORWARD -o"} {
			lines = append(lines, "iptables -w -A "+traffic+" "+name+" -j "+name)
		}
	}
	return onRouter(ctx, dir, lines...)
}

// enter returns the start of a command line that runs a program in these namespaces of a process.
func enter(dir, name string, namespaces ...string) ([]string, error) {
	p, err := loadProcess(dir, name)
	if err != nil {
		return nil, err
	}
	// Its pid may now belong to a process in the machine's own namespaces.
	if !p.alive() {
		return nil, fmt.Errorf("%s is %s", name, p.condition())
	}
	return append(append([]string{"nsenter", fmt.Sprint("--target=", p.Pid)}, namespaces...), "--"), nil
}

func onRouter(ctx context.Context, dir string, lines ...string) error {
	prefix, err := enter(dir, routerProcess, "--net")
	if err != nil {
		return err
	}
	return runScript(ctx, prefix, lines...)
}

func runScript(ctx context.Context, prefix []string, lines ...string) error {
	command := append(prefix, "sh", "-ec", strings.Join(lines, "\n"))
	_, err := output(exec.CommandContext(ctx, command[0], command[1:]...))
	return err
}

// runInNetwork replaces this process with a command that reaches all clusters.
func runInNetwork(dir string, command []string) error {
	present, err := loadRealState(dir)
	if err != nil {
		return err
	}
	if len(command) == 0 {
		return errors.New("run needs a directory and a command")
	}
	prefix, err := enter(dir, routerProcess, "--net")
	if err != nil {
		return err
	}
	program, err := exec.LookPath(prefix[0])
	if err != nil {
		return err
	}
	prefix = append(prefix, "env", "KUBECONFIG="+kubeconfigFile(dir, "hub"), "PATH="+os.Getenv("PATH")+":"+present.Bin)
	return syscall.Exec(program, append(append(prefix, withoutProxy...), command...), os.Environ())
}

// plugIn links the network namespace of this process to the router.
func (c cluster) plugIn(ctx context.Context) error {
	interfaces, err := net.Interfaces()
	if err != nil {
		return err
	}
	for _, one := range interfaces {
		if one.Flags&net.FlagUp != 0 {
			return errors.New("a cluster needs a new network namespace; use power-on")
		}
	}
	err = onRouter(ctx, c.dir,
		fmt.Sprintf("ip link add %s up type veth peer name eth0 netns %d", c.name, os.Getpid()),
		fmt.Sprintf("ip address add %s peer %s dev %s", routerAddress, c.address(), c.name),
		fmt.Sprintf("ip route add %s via %s", c.podNetwork(), c.address()))
	if err != nil {
		return err
	}
	return runScript(ctx, nil, "ip link set lo up", "ip link set eth0 up",
		"ip address add "+c.address()+"/32 dev eth0",
		"ip route add default via "+routerAddress+" dev eth0 onlink")
}

// unplug deletes the cluster's link, if it has one.
func (c cluster) unplug(ctx context.Context) error {
	return onRouter(ctx, c.dir, "ip link delete "+c.name+" || ! ip link show "+c.name)
}

// setLink takes one of linkRules. The rule outlasts a power cut.
func (c cluster) setLink(ctx context.Context, rule string) error {
	return onRouter(ctx, c.dir, "iptables -w -R "+c.name+" 1 "+rule)
}

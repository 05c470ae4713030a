package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"k8s.io/client-go/rest"
)

// Fleet is a process with the simulated API servers of a hub and its members.
type Fleet struct {
	cmd        *exec.Cmd
	in         io.WriteCloser
	out        *bufio.Scanner
	kubeconfig string // of the hub
}

// startFleet returns when the members have joined.
func startFleet(windlass, dir string, clusters int) (*Fleet, error) {
	logf("starting %d simulated members ...", clusters)
	cmd := exec.Command(windlass, "simulate-fleet", "--clusters", strconv.Itoa(clusters), "--dir", dir)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	f := &Fleet{cmd: cmd, in: in, out: bufio.NewScanner(out), kubeconfig: filepath.Join(dir, "hub.kubeconfig")}
	return f, f.awaitReady()
}

func (f *Fleet) awaitReady() error {
	for f.out.Scan() {
		if f.out.Text() == "ready" {
			return nil
		}
	}
	return fmt.Errorf("the simulated fleet has ended: %v", f.cmd.Wait())
}

func (f *Fleet) send(line string) error {
	if _, err := fmt.Fprintln(f.in, line); err != nil {
		return err
	}
	return f.awaitReady()
}

func (f *Fleet) pid() int { return f.cmd.Process.Pid }

func (f *Fleet) stop() {
	_ = f.cmd.Process.Kill()
	_ = f.cmd.Wait()
}

// client connects to the hub's API server.
func (f *Fleet) client() (*Raw, error) {
	text, err := os.ReadFile(f.kubeconfig)
	if err != nil {
		return nil, err
	}
	var config struct {
		Clusters [1]struct {
			Cluster struct {
				Server    string
				Authority []byte `json:"certificate-authority-data"`
			}
		}
		Users [1]struct{ User struct{ Token string } }
	}
	if err := json.Unmarshal(text, &config); err != nil {
		return nil, err
	}
	cluster := config.Clusters[0].Cluster
	return newRaw(&rest.Config{
		Host: cluster.Server, BearerToken: config.Users[0].User.Token, QPS: -1,
		TLSClientConfig: rest.TLSClientConfig{CAData: cluster.Authority},
	})
}

// hubRequests are the requests that a hub has sent. Its writes exclude heartbeats and the Lease.
type hubRequests struct{ hub, members, writes int }

// requests reads them from the hub's metrics.
func (b *Bench) requests() (sum hubRequests) {
	answer, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/metrics", b.hubPort[0]))
	b.must(err)
	defer answer.Body.Close()
	for lines := bufio.NewScanner(answer.Body); lines.Scan(); {
		labels, value, _ := strings.Cut(lines.Text(), "} ")
		if !strings.HasPrefix(labels, "windlass_api_requests_total{") {
			continue
		}
		count, err := strconv.Atoi(value)
		b.must(err)
		if strings.Contains(labels, `target="hub"`) {
			sum.hub += count
		} else {
			sum.members += count
		}
		isRead := false
		for _, verb := range []string{"get", "list", "watch"} {
			isRead = isRead || strings.Contains(labels, `verb="`+verb+`"`)
		}
		if !isRead && !strings.Contains(labels, "leases") && !strings.Contains(labels, "memberclusters/status") {
			sum.writes += count
		}
	}
	return sum
}

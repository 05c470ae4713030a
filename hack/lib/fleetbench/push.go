package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"time"
)

const (
	// The members in a group of `windlass simulate-fleet`.
	pushGroup = 100
	// The changes in one measurement, because the kernel counts CPU time in steps of 10 ms.
	pushChanges = 5
)

// Push measures a hub that applies objects on simulated members itself.
type Push struct {
	*Bench
	fleet    *Fleet
	versions map[string]int // by placement
}

func runPush(ctx context.Context, o *Options, name string, steps func(*Push, context.Context)) error {
	dir := filepath.Join(o.Dir, name)
	fleet, err := startFleet(o.simulator(), dir, o.Clusters)
	if err != nil {
		return err
	}
	defer fleet.stop()
	b := &Bench{o: o, env: &Env{dir: dir, kubeconfig: fleet.kubeconfig}}
	if b.raw, err = fleet.client(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b.crps = watchLatest(ctx, b.raw, pathCRP)
	p := &Push{Bench: b, fleet: fleet, versions: map[string]int{}}
	defer func() { b.hub.stop(o.StopGrace) }()

	fmt.Printf("\n### %s: %d clusters\n\n", name, o.Clusters)
	fmt.Println("| step | wall s | hub CPU s | simulator CPU s | requests to the hub | to members | writes | hub RSS MiB | peak MiB |")
	fmt.Println("|---|--:|--:|--:|--:|--:|--:|--:|--:|")
	p.start(ctx, "start")
	steps(p, ctx)
	return nil
}

// small measures many small apps.
func (p *Push) small(ctx context.Context) {
	o := p.o
	p.must(p.place(ctx, 0, 1))
	p.changes(ctx, "with 1 placement")
	p.step(ctx, fmt.Sprintf("place %d more", o.Placements-1), func(ctx context.Context) error {
		return p.place(ctx, 1, o.Placements)
	})
	p.changes(ctx, fmt.Sprintf("with %d placements", o.Placements))
	p.step(ctx, fmt.Sprintf("%v at rest", o.Idle), func(ctx context.Context) error { return pause(ctx, o.Idle) })
	p.start(ctx, "restart")
	p.hanging(ctx)
}

// step prints what an action costs.
func (p *Push) step(ctx context.Context, name string, act func(context.Context) error) {
	logf("%s ...", name)
	var before hubRequests
	var cpu float64
	if p.hub != nil {
		before = p.requests()
		resetPeak(p.hub.pid())
		cpu = cpuSeconds(p.hub.pid())
	}
	simulator, began := cpuSeconds(p.fleet.pid()), time.Now()
	ctx, cancel := context.WithTimeout(ctx, p.o.Timeout)
	defer cancel()
	p.must(act(ctx))
	wall := time.Since(began).Seconds()
	cpu, simulator = cpuSeconds(p.hub.pid())-cpu, cpuSeconds(p.fleet.pid())-simulator
	rss, peak := rssMiB(p.hub.pid())
	after := p.requests()
	fmt.Printf("| %s | %.1f | %.2f | %.2f | %d | %d | %d | %.0f | %.0f |\n", name, wall, cpu, simulator,
		after.hub-before.hub, after.members-before.members, after.writes-before.writes, rss, peak)
}

// start starts a new hub, and waits until it has nothing left to do.
func (p *Push) start(ctx context.Context, name string) {
	p.hub.stop(p.o.StopGrace)
	p.hub = nil
	p.step(ctx, name, func(ctx context.Context) error {
		if err := p.startHub(ctx); err != nil {
			return err
		}
		return p.settle(ctx)
	})
}

// settle waits until the hub and the simulator together use less than a fifth of a core.
func (p *Push) settle(ctx context.Context) error {
	used := func() float64 { return cpuSeconds(p.hub.pid()) + cpuSeconds(p.fleet.pid()) }
	for {
		before := used()
		if err := pause(ctx, p.o.Quiet); err != nil {
			return err
		}
		if used()-before < p.o.Quiet.Seconds()/5 {
			return nil
		}
	}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func appName(i int) string { return fmt.Sprintf("app-%04d", i) }

// place creates the apps with these numbers, each for one group of members, and waits until they are available.
func (p *Push) place(ctx context.Context, from, to int) error {
	each, groups := min(pushGroup, p.o.Clusters), max(1, p.o.Clusters/pushGroup)
	names := make([]string, to-from)
	err := parallel(8, len(names), func(i int) error {
		names[i] = appName(from + i)
		return p.createApp(ctx, names[i], pickGroup((from+i)%groups, each))
	})
	if err != nil {
		return err
	}
	if _, ok, note := p.awaitAvailable(ctx, names, each, ""); !ok {
		return fmt.Errorf("%s", note)
	}
	return p.settle(ctx)
}

// createApp creates a Namespace with one ConfigMap, and its placement.
func (p *Push) createApp(ctx context.Context, name string, policy obj) error {
	for _, o := range []struct {
		path string
		body obj
	}{
		{"/api/v1/namespaces", namespace(name)},
		{"/api/v1/namespaces/" + name + "/configmaps", configMap(name, 0, 16, 0)},
		{pathCRP, placement(name, name, policy, rollingAtOnce())},
	} {
		if _, err := p.raw.post(ctx, o.path, mustJSON(o.body)); err != nil {
			return err
		}
	}
	return nil
}

// change writes a new version of an app, and returns the index of its snapshot.
func (p *Push) change(ctx context.Context, name string) int {
	p.versions[name]++
	body := mustJSON(configMap(name, 0, 16, p.versions[name]))
	p.must(p.raw.put(ctx, "/api/v1/namespaces/"+name+"/configmaps/cm-00", body))
	return p.versions[name]
}

func (p *Push) changes(ctx context.Context, when string) {
	name := appName(0)
	p.step(ctx, fmt.Sprintf("%d changes of one app, %s", pushChanges, when), func(ctx context.Context) error {
		for range pushChanges {
			before := itoa(p.change(ctx, name) - 1)
			if _, ok, note := p.awaitAvailable(ctx, []string{name}, min(pushGroup, p.o.Clusters), before); !ok {
				return fmt.Errorf("%s", note)
			}
		}
		return nil
	})
}

// hanging compares a change on nine tenths of the members with one on all of them, of which one tenth hangs.
func (p *Push) hanging(ctx context.Context) {
	steady := obj{"placementType": "PickAll", "affinity": obj{"clusterAffinity": obj{
		"requiredDuringSchedulingIgnoredDuringExecution": obj{"clusterSelectorTerms": []any{
			obj{"labelSelector": obj{"matchLabels": obj{"flaky": "false"}}},
		}},
	}}}
	for _, c := range []struct {
		name, step, hang string
		policy           obj
	}{
		{"steady", "a change on 90 % of the members, 100 ms away", "false", steady},
		{"all", "the same while the other 10 % hang", "true", pickAll()},
	} {
		p.must(p.fleet.send("delay 0"))
		p.must(p.createApp(ctx, c.name, c.policy))
		p.must(p.settle(ctx))
		p.must(p.fleet.send("delay 100"))
		p.must(p.fleet.send("hang " + c.hang))
		wctx, stop := context.WithCancel(ctx)
		bindings := watchLatest(wctx, p.raw, pathBinding+"?"+parentLabel+"="+c.name)
		for range p.o.Repeat {
			p.must(p.settle(ctx))
			p.step(ctx, c.step, func(ctx context.Context) error {
				snapshot := fmt.Sprintf("%s-%d-snapshot", c.name, p.change(ctx, c.name))
				return awaitBindings(ctx, bindings, snapshot, p.o.Clusters-p.o.Clusters/10)
			})
		}
		stop()
	}
}

// awaitBindings waits until so many bindings report that a snapshot is available.
func awaitBindings(ctx context.Context, bindings *Latest, snapshot string, want int) error {
	_, n, ok := bindings.awaitSome(ctx, bindings.names(), want, func(raw json.RawMessage) bool {
		var v struct {
			Status struct {
				Snapshot   string      `json:"observedResourceSnapshotName"`
				Conditions []condition `json:"conditions"`
			} `json:"status"`
		}
		return json.Unmarshal(raw, &v) == nil && v.Status.Snapshot == snapshot && isTrue(v.Status.Conditions, "Available", 0)
	})
	if !ok {
		return fmt.Errorf("%s is available on %d of %d clusters", snapshot, n, want)
	}
	return nil
}

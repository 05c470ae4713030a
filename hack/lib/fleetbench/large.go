package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
)

// createLarge creates the objects of the large app on the hub, and returns their size.
func (b *Bench) createLarge(ctx context.Context) int {
	all, bytes := largeApp()
	for _, o := range all {
		_, err := b.raw.post(ctx, o.path, mustJSON(o.body))
		b.must(err)
	}
	return bytes
}

func (b *Bench) placeLarge(ctx context.Context) error {
	if _, err := b.raw.post(ctx, pathCRP, mustJSON(largePlacement())); err != nil {
		return err
	}
	return b.awaitLarge(ctx, "")
}

// changeLarge changes one ConfigMap of the large app.
func (b *Bench) changeLarge(ctx context.Context, version int) error {
	before := parsePlacement(b.crps.get(largeName)).Status.Index
	if err := b.raw.put(ctx, "/api/v1/namespaces/"+largeName+"/configmaps/cm-03", mustJSON(largeConfig(3, version))); err != nil {
		return err
	}
	return b.awaitLarge(ctx, before)
}

func (b *Bench) awaitLarge(ctx context.Context, not string) error {
	if _, ok, note := b.awaitAvailable(ctx, []string{largeName}, b.o.Clusters, not); !ok {
		return errors.New(note)
	}
	return nil
}

// large measures the large app in push mode.
func (p *Push) large(ctx context.Context) {
	bytes := p.createLarge(ctx)
	p.step(ctx, fmt.Sprintf("place %d objects with %d bytes", largeObjects, bytes), func(ctx context.Context) error {
		return errors.Join(p.placeLarge(ctx), p.settle(ctx))
	})
	for k := range p.o.Repeat {
		p.step(ctx, "change one ConfigMap", func(ctx context.Context) error { return p.changeLarge(ctx, k+1) })
	}
	p.start(ctx, "restart")
	p.step(ctx, "compare it, with ReportDiff", p.compareLarge)
}

// compareLarge adds a placement that only compares the large app. The hub then keeps what it has read on each cluster.
func (p *Push) compareLarge(ctx context.Context) error {
	report := largePlacement()
	report["metadata"].(obj)["name"] = largeName + "-diff"
	report["spec"].(obj)["strategy"].(obj)["applyStrategy"] = obj{"type": "ReportDiff"}
	if _, err := p.raw.post(ctx, pathCRP, mustJSON(report)); err != nil {
		return err
	}
	return p.settle(ctx)
}

// largeWithAgents measures the large app with a real API server for the hub, and our agent for each simulated member.
func (b *Bench) largeWithAgents(ctx context.Context) {
	o, dir := b.o, filepath.Join(b.env.dir, "members")
	fleet, err := startFleet(o.simulator(), dir, o.Clusters)
	b.must(err)
	defer fleet.stop()
	for i := range o.Clusters {
		agent, err := startProc("agent", filepath.Join(dir, clusterName(i)+".log"), nil, o.HubBin, "agent",
			"--name="+clusterName(i), "--hub-kubeconfig="+filepath.Join(b.env.dir, "admin.kubeconfig"),
			"--kubeconfig="+filepath.Join(dir, fmt.Sprintf("member-%d.kubeconfig", i+1)),
			"--metrics-bind-address=0", "--leader-elect=false")
		b.must(err)
		defer agent.stop(o.StopGrace)
	}
	b.watchHub(ctx)
	b.must(b.startHub(ctx))
	b.join(ctx, "large-join")
	bytes := b.createLarge(ctx)
	// The API server writes each definition again when it establishes it.
	for written := -1; b.env.writtenBytes()-written > 1<<16; b.must(pause(ctx, o.Quiet)) {
		written = b.env.writtenBytes()
	}
	b.measureWrites(ctx, "large-place", fmt.Sprintf("%d objects with %d bytes", largeObjects, bytes), b.placeLarge)
	for k := range o.Repeat {
		b.measureWrites(ctx, "large-change", "one ConfigMap changed", func(ctx context.Context) error { return b.changeLarge(ctx, k+1) })
	}
}

// measureWrites also notes what a cluster adds to etcd: all that anybody writes, except for the one copy in snapshots.
func (b *Bench) measureWrites(ctx context.Context, name, detail string, act func(context.Context) error) {
	written, snapshots := b.env.writtenBytes(), b.listedBytes(ctx, pathSnapshot)
	r := b.measure(ctx, name, detail, true, untilDone(act))
	written, snapshots = b.env.writtenBytes()-written, b.listedBytes(ctx, pathSnapshot)-snapshots
	stored := b.listedBytes(ctx, pathWork) + b.listedBytes(ctx, pathBinding)
	r.Note += fmt.Sprintf(" per cluster, %d bytes written to etcd, and %d in Works and bindings; %d in snapshots",
		(written-snapshots)/b.o.Clusters, stored/b.o.Clusters, snapshots)
}

func (b *Bench) listedBytes(ctx context.Context, path string) int {
	list, err := b.raw.get(ctx, path)
	b.must(err)
	return len(list)
}

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"
)

const stagedApp, stagedPlacement = "bench-g", "crp-g"

func (b *Bench) staged(ctx context.Context) {
	b.content(ctx, stagedApp, 10, true)
	b.must(b.create(ctx, placementGV, "clusterstagedupdatestrategies", "", stagedStrategy("three")))
	b.must(b.create(ctx, placementGV, "clusterresourceplacements", "", placement(stagedPlacement, stagedApp, pickAll(), external())))
	sctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	_, _, ok := b.crps.await(sctx, []string{stagedPlacement}, func(raw json.RawMessage) bool {
		p := parsePlacement(raw)
		return isTrue(p.Status.Conditions, "ClusterResourcePlacementScheduled", p.Meta.Generation) && len(p.Status.Clusters) == b.o.Clusters
	})
	cancel()
	if !ok {
		logf("  staged: placement not scheduled in 90 s")
	}
	time.Sleep(b.o.Gap)
	detail := fmt.Sprintf("External strategy, update run over %d stages, maxConcurrency 100%%, no waits", nStages)
	run := untilDone(func(ctx context.Context) error { return b.updateRun(ctx, "run-g") })
	r := b.measure(ctx, "g-staged", detail, true, func(ctx context.Context) (time.Time, bool, string) {
		t, ok, note := run(ctx)
		if n, _ := parsePlacement(b.crps.get(stagedPlacement)).availableOn(""); ok && n < b.o.Clusters {
			note = fmt.Sprintf("placement status lagged: %d/%d available when the run succeeded", n, b.o.Clusters)
		}
		return t, ok, note
	})
	r.CRPUpdates = b.crps.eventCount(stagedPlacement)
}

// updateRun rolls the latest version out.
func (b *Bench) updateRun(ctx context.Context, name string) error {
	if err := b.create(ctx, placementGV, "clusterstagedupdateruns", "", stagedRun(name, stagedPlacement, "three")); err != nil {
		return err
	}
	return b.awaitRun(ctx, name)
}

func (b *Bench) awaitRun(ctx context.Context, name string) error {
	_, _, ok := b.runs.await(ctx, []string{name}, func(raw json.RawMessage) bool {
		return isTrue(parsePlacement(raw).Status.Conditions, "Succeeded", 0)
	})
	if !ok {
		return errors.New("TIMED OUT")
	}
	return nil
}

// rollBack rolls a change of the staged app out, and undoes it with the hub binary's command.
func (b *Bench) rollBack(ctx context.Context) {
	b.must(b.raw.put(ctx, "/api/v1/namespaces/"+stagedApp+"/configmaps/cm-03", mustJSON(configMap(stagedApp, 3, 1024, 2))))
	time.Sleep(b.o.Gap)
	b.measure(ctx, "rollback-change", "an update run for one changed ConfigMap", true, untilDone(func(ctx context.Context) error {
		return b.updateRun(ctx, "run-change")
	}))
	b.measure(ctx, "rollback", "windlass rollback --now", true, untilDone(func(ctx context.Context) error {
		kubeconfig, before := filepath.Join(b.env.dir, "admin.kubeconfig"), len(b.runs.names())
		out, err := exec.CommandContext(ctx, b.o.HubBin, "rollback", stagedPlacement, "--now", "--kubeconfig", kubeconfig).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		for len(b.runs.names()) == before && err == nil {
			err = pause(ctx, 10*time.Millisecond)
		}
		for _, name := range b.runs.names() {
			err = errors.Join(err, b.awaitRun(ctx, name))
		}
		return err
	}))
}

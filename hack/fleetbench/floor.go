package main

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"
)

// parallel runs fn(0..n-1) on w goroutines and returns the first error.
func parallel(w, n int, fn func(i int) error) error {
	var mu sync.Mutex
	var first error
	next := 0
	var wg sync.WaitGroup
	for g := 0; g < w; g++ {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for {
				mu.Lock()
				i := next
				next++
				stop := first != nil
				mu.Unlock()
				if stop || i >= n {
					return
				}
				if err := fn(i); err != nil {
					mu.Lock()
					if first == nil {
						first = err
					}
					mu.Unlock()
					return
				}
			}
		}()
	}
	wg.Wait()
	return first
}

// floorPlace does what an ideal hub would do for placements x clusters: one
// binding and one Work each, one binding status once the member has answered,
// and one placement status. Nothing is read, nothing is written twice.
func (b *Bench) floorPlace(ctx context.Context, name string, placements, clusters, cms int, deploy bool) {
	manifests := []any{namespace("floor")}
	for i := 0; i < cms; i++ {
		manifests = append(manifests, configMap("floor", i, 1024, 1))
	}
	if deploy {
		manifests = append(manifests, deployment("floor"))
	}
	total := placements * clusters
	id := func(i int) string { return fmt.Sprintf("%s-%d", name, i) }
	cluster := func(i int) string { return clusterName((i/clusters*clusters + i%clusters) % b.o.Clusters) }

	// A second watch on the Works stands for the hub's own.
	answered := make(chan int, total)
	wctx, stop := context.WithCancel(ctx)
	defer stop()
	seen := map[string]bool{}
	index := map[string]int{}
	for i := 0; i < total; i++ {
		index[id(i)] = i
	}
	go b.raw.watch(wctx, pathWork, func(typ string, o json.RawMessage) {
		var w workView
		if json.Unmarshal(o, &w) != nil || typ == "DELETED" {
			return
		}
		i, mine := index[w.Meta.Name]
		if !mine || seen[w.Meta.Name] || !isTrue(w.Status.Conditions, "Available", w.Meta.Generation) {
			return
		}
		seen[w.Meta.Name] = true
		answered <- i
	})
	time.Sleep(300 * time.Millisecond)

	r := b.measure(ctx, name, fmt.Sprintf("ideal writes for %d placement(s) x %d clusters", placements, clusters), false, func(ctx context.Context) (time.Time, bool, string) {
		var wg sync.WaitGroup
		wg.Add(1)
		var err error
		go func() {
			defer wg.Done()
			err = parallel(b.o.FloorWorkers, total, func(int) error {
				select {
				case <-ctx.Done():
					return ctx.Err()
				case i := <-answered:
					st := obj{"status": obj{"conditions": []condition{
						cond("RolloutStarted", "True", 1), cond("Overridden", "True", 1), cond("WorkSynchronized", "True", 1),
						cond("Applied", "True", 1), cond("Available", "True", 1)}}}
					return b.raw.mergePatch(ctx, pathBinding+"/"+id(i)+"/status", mustJSON(st))
				}
			})
		}()
		b.must(parallel(b.o.FloorWorkers, total, func(i int) error {
			bind := obj{"apiVersion": placementGV, "kind": "ClusterResourceBinding", "metadata": obj{"name": id(i), "labels": obj{parentLabel: name}},
				"spec": obj{"state": "Bound", "resourceSnapshotName": name + "-snap", "schedulingPolicySnapshotName": name + "-pol", "targetCluster": cluster(i),
					"clusterDecision": obj{"clusterName": cluster(i), "selected": true, "reason": "picked"}}}
			if _, err := b.raw.post(ctx, pathBinding, mustJSON(bind)); err != nil {
				return err
			}
			w := obj{"apiVersion": placementGV, "kind": "Work",
				"metadata": obj{"name": id(i), "namespace": memberNS + cluster(i), "labels": obj{parentLabel: name, "kubernetes-fleet.io/parent-resource-binding": id(i)}},
				"spec":     obj{"workload": obj{"manifests": manifests}}}
			_, err := b.raw.post(ctx, "/apis/"+placementGV+"/namespaces/"+memberNS+cluster(i)+"/works", mustJSON(w))
			return err
		}))
		wg.Wait()
		b.must(err)
		return time.Now(), true, ""
	})
	r.Note = fmt.Sprintf("%d hub-side writes + %d member writes; %.0f writes/s", 3*total, total, float64(4*total)/r.WallS)
}

// floorJoin does what an ideal hub would do for joining all clusters.
func (b *Bench) floorJoin(ctx context.Context) {
	n := b.o.Clusters
	r := b.measure(ctx, "floor-a", fmt.Sprintf("ideal writes for joining %d clusters", n), false, func(ctx context.Context) (time.Time, bool, string) {
		b.must(parallel(b.o.FloorWorkers, n, func(i int) error {
			c := clusterName(i)
			ns := memberNS + c
			if _, err := b.raw.post(ctx, pathMC, mustJSON(memberCluster(i, 60))); err != nil {
				return err
			}
			if _, err := b.raw.post(ctx, "/api/v1/namespaces", mustJSON(namespace(ns))); err != nil {
				return err
			}
			rb := "/apis/rbac.authorization.k8s.io/v1/namespaces/" + ns
			if _, err := b.raw.post(ctx, rb+"/roles", mustJSON(obj{"metadata": obj{"name": "role"},
				"rules": []any{obj{"apiGroups": []string{"placement.kubernetes-fleet.io"}, "resources": []string{"*"}, "verbs": []string{"*"}}}})); err != nil {
				return err
			}
			if _, err := b.raw.post(ctx, rb+"/rolebindings", mustJSON(obj{"metadata": obj{"name": "rb"},
				"roleRef":  obj{"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "role"},
				"subjects": []any{obj{"kind": "User", "apiGroup": "rbac.authorization.k8s.io", "name": c}}})); err != nil {
				return err
			}
			if _, err := b.raw.post(ctx, "/apis/"+clusterGV+"/namespaces/"+ns+"/internalmemberclusters", mustJSON(obj{
				"apiVersion": clusterGV, "kind": "InternalMemberCluster", "metadata": obj{"name": c, "namespace": ns}, "spec": obj{"state": "Join"}})); err != nil {
				return err
			}
			return b.raw.mergePatch(ctx, pathMC+"/"+c+"/status", mustJSON(obj{"status": obj{"conditions": []condition{cond("Joined", "True", 1), cond("ReadyToJoin", "True", 1)}}}))
		}))
		return time.Now(), true, ""
	})
	r.Note = fmt.Sprintf("%d writes; %.0f writes/s", 7*n, float64(7*n)/r.WallS)
}

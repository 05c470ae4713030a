package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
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

// floorApp is what an ideal hub writes for placements x clusters: one binding and one Work each, and one status of the
// binding once the member has answered. Nothing is read, and nothing is written twice.
type floorApp struct {
	*Bench
	name       string
	total      int
	configMaps int
	deploy     bool
	generation int64
	// The resourceVersions after the last round.
	bindings, works []string
	answers         chan answer
}

// answer says that the Work with this number is available.
type answer struct {
	work            int
	resourceVersion string
}

func (b *Bench) newFloorApp(ctx context.Context, name string, total, configMaps int, deploy bool) *floorApp {
	f := &floorApp{b, name, total, configMaps, deploy, 0, make([]string, total), make([]string, total), make(chan answer, total)}
	go f.watchAnswers(ctx)
	return f
}

func (f *floorApp) id(i int) string { return fmt.Sprintf("%s-%d", f.name, i) }

// watchAnswers watches the app's Works, as a hub would. One watch serves all rounds, because a new one would first get
// all existing Works, and slow down the round.
func (f *floorApp) watchAnswers(ctx context.Context) {
	numbers, answered := map[string]int{}, map[string]int64{}
	for i := range f.total {
		numbers[f.id(i)] = i
	}
	f.raw.watch(ctx, pathWork+"?"+parentLabel+"="+f.name, func(_ string, o json.RawMessage) {
		w, err := withoutSpec(o)
		if err != nil || answered[w.Meta.Name] == w.Meta.Generation {
			return
		}
		if isTrue(w.Status.Conditions, "Available", w.Meta.Generation) {
			answered[w.Meta.Name] = w.Meta.Generation
			f.answers <- answer{numbers[w.Meta.Name], w.Meta.RV}
		}
	})
}

// reportedWork is what the floor reads of a Work.
type reportedWork struct {
	Meta   meta `json:"metadata"`
	Status struct {
		Conditions []condition `json:"conditions"`
	} `json:"status"`
}

// withoutSpec decodes a Work without its manifests, which would take the floor longer than a hub. An API server sorts
// the fields, so the spec is between the metadata and the status.
func withoutSpec(work []byte) (w reportedWork, err error) {
	head, rest, hasSpec := bytes.Cut(work, []byte(`,"spec":{"workload"`))
	if !hasSpec {
		err = json.Unmarshal(work, &w)
		return w, err
	}
	if _, conditions, hasStatus := bytes.Cut(rest, []byte(`"status":{"conditions":`)); hasStatus {
		err = json.NewDecoder(bytes.NewReader(conditions)).Decode(&w.Status.Conditions)
	}
	err = errors.Join(err, json.Unmarshal(slices.Concat(head, []byte("}")), &w))
	return w, err
}

// round creates the objects, or updates them if they exist.
func (f *floorApp) round(ctx context.Context, scenario string) {
	f.generation++
	manifests := []any{namespace("floor")}
	for i := range f.configMaps {
		manifests = append(manifests, configMap("floor", i, 1024, int(f.generation)))
	}
	if f.deploy {
		manifests = append(manifests, deployment("floor"))
	}
	encoded := json.RawMessage(mustJSON(manifests))
	time.Sleep(f.o.Gap)
	r := f.measure(ctx, scenario, fmt.Sprintf("ideal writes for %d bindings", f.total), false, untilDone(func(ctx context.Context) error {
		statuses := make(chan error, 1)
		go func() {
			statuses <- parallel(f.o.FloorWorkers, f.total, func(int) error {
				select {
				case <-ctx.Done():
					return ctx.Err()
				case a := <-f.answers:
					f.works[a.work] = a.resourceVersion
					return f.writeStatus(ctx, a.work)
				}
			})
		}()
		if err := parallel(f.o.FloorWorkers, f.total, func(i int) error { return f.writeSpecs(ctx, i, encoded) }); err != nil {
			return err
		}
		return <-statuses
	}))
	r.Note += fmt.Sprintf("%d hub-side writes + %d member writes; %.0f writes/s", 3*f.total, f.total, float64(4*f.total)/r.WallS)
}

func (f *floorApp) binding(i int) obj {
	cluster := clusterName(i % f.o.Clusters)
	return obj{"apiVersion": placementGV, "kind": "ClusterResourceBinding", "metadata": obj{"name": f.id(i), "labels": obj{parentLabel: f.name}},
		"spec": obj{"state": "Bound", "resourceSnapshotName": fmt.Sprintf("%s-%d", f.name, f.generation), "schedulingPolicySnapshotName": f.name + "-pol",
			"targetCluster": cluster, "clusterDecision": obj{"clusterName": cluster, "selected": true, "reason": "picked"}}}
}

func (f *floorApp) writeSpecs(ctx context.Context, i int, manifests json.RawMessage) (err error) {
	if f.bindings[i], err = f.write(ctx, pathBinding, "", f.binding(i), f.bindings[i]); err != nil {
		return err
	}
	ns := memberNS + clusterName(i%f.o.Clusters)
	work := obj{"apiVersion": placementGV, "kind": "Work",
		"metadata": obj{"name": f.id(i), "namespace": ns, "labels": obj{parentLabel: f.name, "kubernetes-fleet.io/parent-resource-binding": f.id(i)}},
		"spec":     obj{"workload": obj{"manifests": manifests}}}
	_, err = f.write(ctx, "/apis/"+placementGV+"/namespaces/"+ns+"/works", "", work, f.works[i])
	return err
}

func (f *floorApp) writeStatus(ctx context.Context, i int) (err error) {
	var conditions []condition
	for _, name := range []string{"RolloutStarted", "Overridden", "WorkSynchronized", "Applied", "Available"} {
		conditions = append(conditions, cond(name, "True", f.generation))
	}
	binding, status := f.binding(i), obj{"conditions": conditions}
	binding["status"] = status
	if f.generation == 1 {
		f.bindings[i], err = version(ctx, f.raw.c.Patch(types.MergePatchType), pathBinding+"/"+f.id(i)+"/status", obj{"status": status})
	} else {
		f.bindings[i], err = f.write(ctx, pathBinding, "/status", binding, f.bindings[i])
	}
	return err
}

// write creates an object, or replaces that resourceVersion. An update drops the managed fields and skips the check for
// unknown fields. Both make it cheaper.
func (b *Bench) write(ctx context.Context, collection, subresource string, o obj, resourceVersion string) (string, error) {
	if resourceVersion == "" {
		return version(ctx, b.raw.c.Post(), collection, o)
	}
	metadata := o["metadata"].(obj)
	metadata["resourceVersion"], metadata["managedFields"] = resourceVersion, []obj{{}}
	return version(ctx, b.raw.c.Put().Param("fieldValidation", "Ignore"), fmt.Sprint(collection, "/", metadata["name"], subresource), o)
}

// prepare creates what the agent of a cluster needs.
func (b *Bench) prepare(ctx context.Context, cluster string) error {
	ns := memberNS + cluster
	rbac := "/apis/rbac.authorization.k8s.io/v1/namespaces/" + ns
	for _, o := range []placed{
		{"/api/v1/namespaces", namespace(ns)},
		{rbac + "/roles", obj{"metadata": obj{"name": "role"},
			"rules": []any{obj{"apiGroups": []string{"placement.kubernetes-fleet.io"}, "resources": []string{"*"}, "verbs": []string{"*"}}}}},
		{rbac + "/rolebindings", obj{"metadata": obj{"name": "rb"},
			"roleRef":  obj{"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "role"},
			"subjects": []any{obj{"kind": "User", "apiGroup": "rbac.authorization.k8s.io", "name": cluster}}}},
		{"/apis/" + clusterGV + "/namespaces/" + ns + "/internalmemberclusters", obj{
			"apiVersion": clusterGV, "kind": "InternalMemberCluster", "metadata": obj{"name": cluster, "namespace": ns}, "spec": obj{"state": "Join"}}},
	} {
		if _, err := b.raw.post(ctx, o.path, mustJSON(o.body)); err != nil {
			return err
		}
	}
	return nil
}

func joinedConditions() []condition {
	return []condition{cond("Joined", "True", 1), cond("ReadyToJoin", "True", 1)}
}

// floorCreateClusters only creates the objects of all clusters. It sets no finalizer, and waits for no agent.
func (b *Bench) floorCreateClusters(ctx context.Context) {
	n := b.o.Clusters
	b.measure(ctx, "floor-a-creates", fmt.Sprintf("the objects of %d clusters", n), false, untilDone(func(ctx context.Context) error {
		return parallel(b.o.FloorWorkers, n, func(i int) error {
			if _, err := b.raw.post(ctx, pathMC, mustJSON(memberCluster(i, 60))); err != nil {
				return err
			}
			if err := b.prepare(ctx, clusterName(i)); err != nil {
				return err
			}
			return b.raw.mergePatch(ctx, pathMC+"/"+clusterName(i)+"/status", mustJSON(obj{"status": obj{"conditions": joinedConditions()}}))
		})
	}))
}

// floorJoin joins as many more clusters with all writes that this needs: also the finalizer, and a status that has the
// agent's report.
func (b *Bench) floorJoin(ctx context.Context) {
	n := b.o.Clusters
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// The watch only reads the map.
	reports := map[string]chan obj{}
	for i := range n {
		reports[clusterName(n+i)] = make(chan obj, 1)
	}
	go b.raw.watch(ctx, pathIMC, func(_ string, o json.RawMessage) {
		var v struct {
			Meta   meta `json:"metadata"`
			Status obj  `json:"status"`
		}
		if json.Unmarshal(o, &v) == nil && v.Status["agentStatus"] != nil {
			select {
			case reports[v.Meta.Name] <- v.Status:
			default:
			}
		}
	})
	time.Sleep(b.o.Gap)
	b.measure(ctx, "floor-a", fmt.Sprintf("ideal writes for joining %d clusters", n), false, untilDone(func(ctx context.Context) error {
		return parallel(2*b.o.FloorWorkers, n, func(i int) error { return b.joinOne(ctx, n+i, reports[clusterName(n+i)]) })
	}))
}

func (b *Bench) joinOne(ctx context.Context, i int, report <-chan obj) error {
	cluster := memberCluster(i, 60)
	resourceVersion, err := b.write(ctx, pathMC, "", cluster, "")
	if err != nil {
		return err
	}
	cluster["metadata"].(obj)["finalizers"] = []string{"kubernetes-fleet.io/membercluster-finalizer"}
	if resourceVersion, err = b.write(ctx, pathMC, "", cluster, resourceVersion); err != nil {
		return err
	}
	if err := b.prepare(ctx, clusterName(i)); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case status := <-report:
		status["conditions"], cluster["status"] = joinedConditions(), status
		_, err = b.write(ctx, pathMC, "/status", cluster, resourceVersion)
		return err
	}
}

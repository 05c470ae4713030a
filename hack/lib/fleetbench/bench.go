package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
)

// Result is what one scenario cost.
type Result struct {
	Name   string `json:"scenario"`
	Detail string `json:"detail,omitempty"`
	Pair   int    `json:"pair"`
	OK     bool   `json:"ok"`
	Note   string `json:"note,omitempty"`

	WallS float64 `json:"wall_s"` // until the goal was seen

	// From the start until the hub stopped writing ("settled").
	SettledS   float64 `json:"settled_s"`
	HubCPUS    float64 `json:"hub_cpu_s"`
	HubCPUDone float64 `json:"hub_cpu_s_at_goal"`
	APICPUS    float64 `json:"apiserver_cpu_s"`
	EtcdCPUS   float64 `json:"etcd_cpu_s"`
	SelfCPUS   float64 `json:"harness_cpu_s"`
	OtherCPUS  float64 `json:"other_processes_cpu_s"` // noise: what else ran on this machine
	StealS     float64 `json:"steal_s"`
	PeriodS    float64 `json:"period_s"` // how long the CPU figures were counted

	// Seconds from the hub's first new resource snapshot to the goal: the wall
	// time without what the hub waited on purpose before it took the snapshot.
	AfterSnapshotS float64 `json:"after_snapshot_s,omitempty"`

	HubPeakMiB float64 `json:"hub_peak_rss_mib"`
	HubRSSMiB  float64 `json:"hub_rss_mib"`
	APIRSSMiB  float64 `json:"apiserver_rss_mib"`

	HubReqs     int                  `json:"hub_requests"`
	HubWrites   int                  `json:"hub_writes"`
	HubReqsDone int                  `json:"hub_requests_at_goal"`
	HubErrors   map[string]int       `json:"hub_error_answers,omitempty"`
	ByVerb      map[string]*VerbStat `json:"hub_requests_by_verb_resource"`

	AllReqs     float64 `json:"apiserver_requests_all_users"`
	TooMany     float64 `json:"apiserver_429"`
	MemberWrite int64   `json:"member_writes"`
	CRPUpdates  int     `json:"placement_update_events,omitempty"`
}

// Bench is one run against one hub.
type Bench struct {
	o       *Options
	env     *Env
	hub     *Proc
	hubPort [3]int
	raw     *Raw
	dyn     dynamic.Interface
	audit   *AuditTail
	members *Members
	crps    *Latest
	mcs     *Latest
	runs    *Latest
	results []*Result
	pair    int
}

func (b *Bench) expand(s string) string {
	r := strings.NewReplacer("{kubeconfig}", b.env.kubeconfig, "{dir}", b.env.dir,
		"{port1}", strconv.Itoa(b.hubPort[0]), "{port2}", strconv.Itoa(b.hubPort[1]), "{port3}", strconv.Itoa(b.hubPort[2]))
	return r.Replace(s)
}

func (b *Bench) startHub(ctx context.Context) error {
	for i := range b.hubPort {
		b.hubPort[i] = freePort()
	}
	env := []string{"KUBECONFIG=" + b.env.kubeconfig}
	for _, kv := range strings.Fields(b.o.HubEnv) {
		env = append(env, b.expand(kv))
	}
	var args []string
	for _, a := range strings.Fields(b.o.HubArgs) {
		args = append(args, b.expand(a))
	}
	var err error
	b.hub, err = startProc("hub", filepath.Join(b.env.dir, "hub.log"), env, b.o.HubBin, args...)
	if err != nil {
		return err
	}
	if b.o.ReadyURL == "" {
		return nil
	}
	url := b.expand(b.o.ReadyURL)
	deadline := time.Now().Add(b.o.Timeout)
	for {
		if !b.hub.alive() {
			return fmt.Errorf("the hub died at start: %v (see %s/hub.log)", b.hub.err, b.env.dir)
		}
		resp, err := http.Get(url)
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode == 200 {
				return nil
			}
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the hub is not ready at %s", url)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// mark is the state of all counters at one moment.
type mark struct {
	t                   time.Time
	hub, api, etcd, own float64
	busy, steal         float64
	all, tooMany        float64
	memberWrites        int64
}

func (b *Bench) mark(ctx context.Context) mark {
	m := mark{t: time.Now(), api: cpuSeconds(b.env.api.pid()), etcd: cpuSeconds(b.env.etcd.pid()), own: cpuSeconds(os.Getpid())}
	if b.hub != nil {
		m.hub = cpuSeconds(b.hub.pid())
	}
	m.busy, m.steal = machineBusy()
	m.memberWrites = b.members.writes.Load()
	return m
}

// measure runs one scenario: act does the change and waits for the goal; it
// returns when the goal was reached.
func (b *Bench) measure(ctx context.Context, name, detail string, settle bool, act func(ctx context.Context) (goal time.Time, ok bool, note string)) *Result {
	logf("scenario %s (%s) ...", name, detail)
	all0, tm0 := apiRequests(ctx, b.raw)
	if b.hub != nil {
		resetPeak(b.hub.pid())
	}
	m0 := b.mark(ctx)
	cctx, cancel := context.WithTimeout(ctx, b.o.Timeout)
	goal, ok, note := act(cctx)
	cancel()
	r := &Result{Name: name, Pair: b.pair, Detail: detail, OK: ok, Note: note, WallS: goal.Sub(m0.t).Seconds()}
	m1 := b.mark(ctx)
	r.HubCPUDone = m1.hub - m0.hub
	b.audit.poll()
	r.HubReqsDone, _, _, _ = b.audit.summarize(m0.t, goal)
	end := m1
	if settle && b.hub != nil {
		deadline := time.Now().Add(b.o.SettleMax)
		for {
			time.Sleep(500 * time.Millisecond)
			b.audit.poll()
			last := b.audit.lastWrite(m0.t)
			if time.Since(last) > b.o.Quiet || time.Now().After(deadline) {
				r.SettledS = last.Sub(m0.t).Seconds()
				break
			}
		}
		end = b.mark(ctx)
	}
	r.HubCPUS, r.APICPUS, r.EtcdCPUS, r.SelfCPUS = end.hub-m0.hub, end.api-m0.api, end.etcd-m0.etcd, end.own-m0.own
	r.OtherCPUS = max(0, end.busy-m0.busy-r.HubCPUS-r.APICPUS-r.EtcdCPUS-r.SelfCPUS)
	r.StealS, r.PeriodS = end.steal-m0.steal, end.t.Sub(m0.t).Seconds()
	r.MemberWrite = end.memberWrites - m0.memberWrites
	b.audit.poll()
	r.HubReqs, r.HubWrites, r.ByVerb, r.HubErrors = b.audit.summarize(m0.t, end.t)
	if s := r.ByVerb["create clusterresourcesnapshots"]; s != nil {
		r.AfterSnapshotS = r.WallS - s.FirstS
	}
	if b.hub != nil {
		r.HubRSSMiB, r.HubPeakMiB = rssMiB(b.hub.pid())
		if !b.hub.alive() {
			r.OK, r.Note = false, r.Note+" THE HUB DIED"
		}
	}
	r.APIRSSMiB, _ = rssMiB(b.env.api.pid())
	all1, tm1 := apiRequests(ctx, b.raw)
	r.AllReqs, r.TooMany = all1-all0, tm1-tm0
	if e, _ := b.members.lastErr.Load().(string); b.members.failures.Load() > 0 {
		r.Note += fmt.Sprintf(" member write failures: %d (%s)", b.members.failures.Load(), e)
	}
	b.results = append(b.results, r)
	logf("  -> ok=%v wall=%.2fs settled=%.2fs hubCPU=%.2fs apiCPU=%.2fs hubReqs=%d peakRSS=%.0fMiB %s",
		r.OK, r.WallS, r.SettledS, r.HubCPUS, r.APICPUS, r.HubReqs, r.HubPeakMiB, r.Note)
	return r
}

// untilDone turns an action into one that measure accepts. Its goal is reached when it returns.
func untilDone(act func(context.Context) error) func(context.Context) (time.Time, bool, string) {
	return func(ctx context.Context) (time.Time, bool, string) {
		if err := act(ctx); err != nil {
			return time.Now(), false, err.Error()
		}
		return time.Now(), true, ""
	}
}

func (b *Bench) create(ctx context.Context, gv, res, ns string, o obj) error {
	u := &unstructured.Unstructured{}
	if err := json.Unmarshal(mustJSON(o), &u.Object); err != nil {
		return err
	}
	var err error
	if ns == "" {
		_, err = b.dyn.Resource(gvr(gv, res)).Create(ctx, u, metav1.CreateOptions{})
	} else {
		_, err = b.dyn.Resource(gvr(gv, res)).Namespace(ns).Create(ctx, u, metav1.CreateOptions{})
	}
	return err
}

func (b *Bench) must(err error) {
	if err != nil {
		panic(fmt.Errorf("set-up failed: %w", err))
	}
}

// content creates namespace ns with n ConfigMaps of 1 KiB and maybe a Deployment.
func (b *Bench) content(ctx context.Context, ns string, n int, deploy bool) {
	b.must(b.create(ctx, "v1", "namespaces", "", namespace(ns)))
	for i := 0; i < n; i++ {
		b.must(b.create(ctx, "v1", "configmaps", ns, configMap(ns, i, 1024, 1)))
	}
	if deploy {
		b.must(b.create(ctx, "apps/v1", "deployments", ns, deployment(ns)))
	}
}

func parsePlacement(raw json.RawMessage) *placementView {
	p := &placementView{}
	_ = json.Unmarshal(raw, p)
	return p
}

func (b *Bench) awaitAvailable(ctx context.Context, names []string, want int, not string) (time.Time, bool, string) {
	best := 0
	t, n, ok := b.crps.await(ctx, names, func(raw json.RawMessage) bool {
		p := parsePlacement(raw)
		idx := p.Status.Index
		if not != "" && (idx == not || idx == "") {
			return false
		}
		got, all := p.availableOn(idx)
		best = max(best, got)
		return all && got >= want
	})
	note := ""
	if !ok {
		note = fmt.Sprintf("TIMED OUT: %d/%d placements complete, best cluster count %d/%d", n, len(names), best, want)
	}
	return t, ok, note
}

// ---- scenarios ----

func (b *Bench) join(ctx context.Context, name string) {
	names := make([]string, b.o.Clusters)
	for i := range names {
		names[i] = clusterName(i)
	}
	b.measure(ctx, name, fmt.Sprintf("%d MemberClusters created at once", b.o.Clusters), true, func(ctx context.Context) (time.Time, bool, string) {
		b.must(parallel(16, len(names), func(i int) error {
			_, err := b.raw.post(ctx, pathMC, mustJSON(memberCluster(i, int(b.o.Heartbeat.Seconds()))))
			return err
		}))
		t, n, ok := b.mcs.await(ctx, names, func(raw json.RawMessage) bool {
			var v struct {
				Meta   meta `json:"metadata"`
				Status struct {
					Conditions []condition `json:"conditions"`
					Agents     []struct {
						Conditions []condition `json:"conditions"`
					} `json:"agentStatus"`
				} `json:"status"`
			}
			_ = json.Unmarshal(raw, &v)
			return isTrue(v.Status.Conditions, "Joined", 0) && len(v.Status.Agents) > 0 && isTrue(v.Status.Agents[0].Conditions, "Healthy", 0)
		})
		note := ""
		if !ok {
			note = fmt.Sprintf("TIMED OUT: %d/%d joined", n, len(names))
		}
		return t, ok, note
	})
}

func (b *Bench) placeAll(ctx context.Context, k int) {
	ns, crp := fmt.Sprintf("bench-b%d", k), fmt.Sprintf("crp-b%d", k)
	b.content(ctx, ns, 10, true)
	time.Sleep(b.o.Gap)
	r := b.measure(ctx, "b-place", "namespace + 10 ConfigMaps of 1 KiB + Deployment, PickAll, maxUnavailable 100%", true, func(ctx context.Context) (time.Time, bool, string) {
		b.must(b.create(ctx, placementGV, "clusterresourceplacements", "", placement(crp, ns, pickAll(), rollingAtOnce())))
		return b.awaitAvailable(ctx, []string{crp}, b.o.Clusters, "")
	})
	r.CRPUpdates = b.crps.eventCount(crp)
}

func (b *Bench) change(ctx context.Context, k int) {
	ns, crp := "bench-b0", "crp-b0"
	time.Sleep(b.o.Gap)
	before := parsePlacement(b.crps.get(crp)).Status.Index
	ev := b.crps.eventCount(crp)
	r := b.measure(ctx, "c-change", "one ConfigMap changed", true, func(ctx context.Context) (time.Time, bool, string) {
		b.must(b.raw.put(ctx, "/api/v1/namespaces/"+ns+"/configmaps/cm-03", mustJSON(configMap(ns, 3, 1024, 2+k))))
		return b.awaitAvailable(ctx, []string{crp}, b.o.Clusters, before)
	})
	r.CRPUpdates = b.crps.eventCount(crp) - ev
}

func (b *Bench) spread(ctx context.Context, k int) {
	ns, crp := fmt.Sprintf("bench-d%d", k), fmt.Sprintf("crp-d%d", k)
	b.content(ctx, ns, 10, true)
	time.Sleep(b.o.Gap)
	n := b.o.Clusters / 2 / nRegions * nRegions
	if n == 0 {
		n = 1
	}
	r := b.measure(ctx, "d-spread", fmt.Sprintf("PickN %d with required + preferred affinity and topology spread", n), true, func(ctx context.Context) (time.Time, bool, string) {
		b.must(b.create(ctx, placementGV, "clusterresourceplacements", "", placement(crp, ns, pickSpread(n), rollingAtOnce())))
		return b.awaitAvailable(ctx, []string{crp}, n, "")
	})
	r.CRPUpdates = b.crps.eventCount(crp)
}

func (b *Bench) many(ctx context.Context) {
	p := b.o.Placements
	names := make([]string, p)
	b.must(parallel(8, p, func(i int) error {
		names[i] = fmt.Sprintf("crp-e%04d", i)
		ns := fmt.Sprintf("bench-e%04d", i)
		if err := b.create(ctx, "v1", "namespaces", "", namespace(ns)); err != nil {
			return err
		}
		for j := 0; j < 2; j++ {
			if err := b.create(ctx, "v1", "configmaps", ns, configMap(ns, j, 1024, 1)); err != nil {
				return err
			}
		}
		return nil
	}))
	time.Sleep(b.o.Gap)
	want := min(perGroup, b.o.Clusters)
	groups := max(1, b.o.Clusters/perGroup)
	b.measure(ctx, "e-many", fmt.Sprintf("%d placements x %d clusters at once (namespace + 2 ConfigMaps each)", p, want), true, func(ctx context.Context) (time.Time, bool, string) {
		b.must(parallel(16, p, func(i int) error {
			_, err := b.raw.post(ctx, pathCRP, mustJSON(placement(names[i], fmt.Sprintf("bench-e%04d", i), pickGroup(i%groups, want), rollingAtOnce())))
			return err
		}))
		return b.awaitAvailable(ctx, names, want, "")
	})
}

func (b *Bench) idle(ctx context.Context, heartbeats bool) {
	name, d := "f-idle", fmt.Sprintf("%v, heartbeats every %v per cluster", b.o.Idle, b.o.Heartbeat)
	if !heartbeats {
		name, d = "f0-idle", fmt.Sprintf("%v, no heartbeats", b.o.Idle)
		b.members.paused.Store(true)
		defer b.members.paused.Store(false)
		time.Sleep(2 * time.Second)
	}
	b.measure(ctx, name, d, false, func(ctx context.Context) (time.Time, bool, string) {
		time.Sleep(b.o.Idle)
		return time.Now(), true, ""
	})
}

func (b *Bench) remove(ctx context.Context, k int) {
	crp := fmt.Sprintf("crp-d%d", k)
	if b.crps.get(crp) == nil {
		return
	}
	n := b.members.worksOf(crp)
	b.measure(ctx, "h-delete", fmt.Sprintf("placement with %d Works deleted", n), true, func(ctx context.Context) (time.Time, bool, string) {
		b.must(b.dyn.Resource(gvr(placementGV, "clusterresourceplacements")).Delete(ctx, crp, metav1.DeleteOptions{}))
		for {
			if b.crps.get(crp) == nil && b.members.worksOf(crp) == 0 {
				return time.Now(), true, ""
			}
			select {
			case <-ctx.Done():
				return time.Now(), false, fmt.Sprintf("TIMED OUT: %d Works left, placement gone: %v", b.members.worksOf(crp), b.crps.get(crp) == nil)
			case <-time.After(20 * time.Millisecond):
			}
		}
	})
}

// restart measures a cold start on the state that the other scenarios left.
func (b *Bench) restart(ctx context.Context, name string, first bool) error {
	stopped := ""
	if !first {
		t := time.Now()
		b.hub.stop(b.o.StopGrace)
		stopped = fmt.Sprintf("the old one ended %.1f s after SIGTERM", time.Since(t).Seconds())
		if time.Since(t) > b.o.StopGrace {
			stopped = fmt.Sprintf("the old one had not ended %v after SIGTERM and was killed", b.o.StopGrace)
		}
	}
	var err error
	detail := "hub started on the state that is there, until its writes stop"
	if first {
		detail = "hub started on an empty fleet, until its requests stop"
	}
	logf("scenario %s (%s) ...", name, detail)
	all0, _ := apiRequests(ctx, b.raw)
	m0 := b.mark(ctx)
	m0.hub = 0
	if err = b.startHub(ctx); err != nil {
		return err
	}
	ready := time.Now()
	deadline := time.Now().Add(b.o.SettleMax)
	for {
		time.Sleep(500 * time.Millisecond)
		b.audit.poll()
		last := b.audit.lastWrite(ready)
		if first {
			last = b.audit.lastAny(ready)
		}
		if time.Since(last) > b.o.Quiet || time.Now().After(deadline) {
			break
		}
	}
	end := b.mark(ctx)
	r := &Result{Name: name, Pair: b.pair, Detail: detail, OK: b.hub.alive(), WallS: ready.Sub(m0.t).Seconds(), Note: "wall = until the readiness URL answers 200"}
	r.SettledS = b.audit.lastWrite(m0.t).Sub(m0.t).Seconds()
	if first {
		r.SettledS = b.audit.lastAny(m0.t).Sub(m0.t).Seconds()
	} else {
		r.Note += "; " + stopped
	}
	r.HubCPUS, r.APICPUS, r.EtcdCPUS, r.SelfCPUS = end.hub, end.api-m0.api, end.etcd-m0.etcd, end.own-m0.own
	r.OtherCPUS = max(0, end.busy-m0.busy-r.HubCPUS-r.APICPUS-r.EtcdCPUS-r.SelfCPUS)
	r.StealS, r.PeriodS = end.steal-m0.steal, end.t.Sub(m0.t).Seconds()
	r.HubReqs, r.HubWrites, r.ByVerb, r.HubErrors = b.audit.summarize(m0.t, end.t)
	r.HubRSSMiB, r.HubPeakMiB = rssMiB(b.hub.pid())
	r.APIRSSMiB, _ = rssMiB(b.env.api.pid())
	all1, _ := apiRequests(ctx, b.raw)
	r.AllReqs = all1 - all0
	b.results = append(b.results, r)
	logf("  -> ready=%.2fs settled=%.2fs hubCPU=%.2fs hubReqs=%d rss=%.0fMiB threads=%d", r.WallS, r.SettledS, r.HubCPUS, r.HubReqs, r.HubRSSMiB, threads(b.hub.pid()))
	return nil
}

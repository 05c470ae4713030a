package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"sort"
	"strings"
	"syscall"
	"time"

	"k8s.io/client-go/dynamic"
)

// Options are the command line.
type Options struct {
	EnvOpts
	Label, CRDs, HubBin, HubArgs, HubEnv, ReadyURL, Namespaces, Scenarios, Out, Dir string
	Clusters, Placements, Repeat, Pairs, Workers, FloorWorkers                      int
	Heartbeat, Timeout, Quiet, SettleMax, Gap, Idle, Warmup, StopGrace              time.Duration
	SimulatorBin                                                                    string
	Keep                                                                            bool
}

// The scenarios that need a hub and agents.
var withAgents = strings.Fields("start a b c d e f f0 g rollback h restart")

// The scenarios that bring their own fleet.
var onTheirOwn = strings.Fields("floor verbs push large-push large-agents")

// simulator is the binary that simulates members.
func (o *Options) simulator() string { return cmp.Or(o.SimulatorBin, o.HubBin) }

func (o *Options) wants(scenario string) bool {
	return slices.Contains(strings.Split(o.Scenarios, ","), scenario)
}

func logf(f string, a ...any) {
	fmt.Fprintf(os.Stderr, time.Now().Format("15:04:05 ")+f+"\n", a...)
}

func main() {
	o := &Options{}
	flag.StringVar(&o.EtcdBin, "etcd", "etcd", "etcd binary")
	flag.StringVar(&o.APIBin, "kube-apiserver", "kube-apiserver", "kube-apiserver binary")
	flag.StringVar(&o.KCMBin, "kube-controller-manager", "", "kube-controller-manager binary; when set, its garbage collector and namespace controllers run too")
	flag.BoolVar(&o.Fsync, "etcd-fsync", false, "let etcd fsync (off by default: CPU is compared, not the disk)")
	flag.StringVar(&o.APIArgs, "kube-apiserver-args", "", "more arguments for kube-apiserver, split on blanks")
	flag.BoolVar(&o.APF, "apf", true, "leave API priority and fairness on")
	flag.StringVar(&o.CRDs, "crds", "", "folder with the CRDs to apply")
	flag.StringVar(&o.HubBin, "hub-bin", "", "hub binary under test")
	flag.StringVar(&o.SimulatorBin, "simulator-bin", "", "windlass binary that simulates the members of push and the large scenarios (default: the hub binary)")
	flag.StringVar(&o.HubArgs, "hub-args", "", "its arguments, split on blanks; {kubeconfig} {dir} {port1} {port2} {port3} are replaced")
	flag.StringVar(&o.HubEnv, "hub-env", "", "K=V pairs for it, split on blanks, same placeholders (KUBECONFIG is always set)")
	flag.StringVar(&o.ReadyURL, "hub-ready-url", "", "URL that answers 200 once the hub is ready, same placeholders")
	flag.StringVar(&o.Namespaces, "namespaces", "fleet-system", "namespaces to create before the hub starts, comma separated")
	flag.StringVar(&o.Scenarios, "scenarios", "floor,a,b,c,e,g,restart", "what to run: "+strings.Join(slices.Concat(onTheirOwn, withAgents), " "))
	flag.IntVar(&o.Clusters, "clusters", 100, "member clusters N")
	flag.IntVar(&o.Placements, "placements", 100, "placements P of the scenarios e and push")
	flag.IntVar(&o.Repeat, "repeat", 3, "how often a placement or a change is measured")
	flag.IntVar(&o.Pairs, "pairs", 1, "how often the floors and the scenarios with agents run in turn, each time on a new control plane")
	flag.IntVar(&o.Workers, "member-workers", 16, "concurrent status writers of the fake members")
	flag.IntVar(&o.FloorWorkers, "floor-workers", 32, "concurrent writers of the floor")
	flag.DurationVar(&o.Heartbeat, "heartbeat", time.Minute, "heartbeat period of each member cluster")
	flag.DurationVar(&o.Timeout, "timeout", 20*time.Minute, "longest wait for one scenario's goal")
	flag.DurationVar(&o.Quiet, "quiet", 3*time.Second, "a scenario is settled when the hub wrote nothing for so long")
	flag.DurationVar(&o.SettleMax, "settle-max", 45*time.Second, "longest wait for that")
	flag.DurationVar(&o.Gap, "gap", 2*time.Second, "pause between set-up and start of a scenario")
	flag.DurationVar(&o.Idle, "idle", time.Minute, "length of the idle scenarios")
	flag.DurationVar(&o.Warmup, "warmup", 5*time.Second, "pause after the hub's start")
	flag.DurationVar(&o.StopGrace, "stop-grace", 10*time.Second, "how long the hub may take to end after SIGTERM before it is killed")
	flag.StringVar(&o.Label, "label", "", "name of this run in the report")
	flag.StringVar(&o.Out, "out", "", "file for the JSON report")
	flag.StringVar(&o.Dir, "dir", "", "folder for logs and data (default: a new temporary one)")
	flag.BoolVar(&o.Keep, "keep", false, "keep the temporary folder")
	compares := flag.Bool("compare", false, "print the medians of the JSON reports given as arguments side by side, and end")
	flag.Parse()
	if *compares {
		if err := compare(flag.Args()); err != nil {
			logf("ERROR: %v", err)
			os.Exit(1)
		}
		return
	}
	if err := run(o); err != nil {
		logf("ERROR: %v", err)
		os.Exit(1)
	}
}

func run(o *Options) (err error) {
	for name := range strings.SplitSeq(o.Scenarios, ",") {
		if !slices.Contains(withAgents, name) && !slices.Contains(onTheirOwn, name) {
			return fmt.Errorf("there is no scenario %q; see --help", name)
		}
	}
	if o.wants("c") && !o.wants("b") {
		return errors.New("scenario c changes the app of b; add b")
	}
	if o.wants("rollback") && !o.wants("g") {
		return errors.New("scenario rollback changes the app of g; add g")
	}
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer cancel()
	isTemporary := o.Dir == "" && !o.Keep
	if o.Dir == "" {
		if o.Dir, err = os.MkdirTemp("", "fleetbench-"); err != nil {
			return err
		}
	} else if err = os.MkdirAll(o.Dir, 0o755); err != nil {
		return err
	}
	logf("logs and data: %s", o.Dir)
	b := &Bench{o: o}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
		err = errors.Join(err, b.report())
		if isTemporary && err == nil {
			os.RemoveAll(o.Dir)
		}
	}()
	for b.pair = range o.Pairs {
		b.runParts(ctx)
	}
	if o.wants("push") {
		b.must(runPush(ctx, o, "push", (*Push).small))
	}
	if o.wants("large-push") {
		b.must(runPush(ctx, o, "large-push", (*Push).large))
	}
	for _, r := range b.results {
		if !r.OK {
			return fmt.Errorf("scenario %s has failed: %s", r.Name, r.Note)
		}
	}
	return nil
}

// runParts gives each part a control plane of its own.
func (b *Bench) runParts(ctx context.Context) {
	for _, part := range []struct {
		name      string
		isWanted  bool
		scenarios func(context.Context)
	}{
		{"verbs", b.o.wants("verbs"), b.verbCosts},
		{"floor", b.o.wants("floor"), b.floors},
		{"hub", slices.ContainsFunc(withAgents, b.o.wants), b.withHub},
		{"large-agents", b.o.wants("large-agents"), b.largeWithAgents},
	} {
		if b.pair > 0 {
			part.name += "-" + itoa(b.pair+1)
		}
		if part.isWanted {
			b.must(b.onControlPlane(ctx, part.name, part.scenarios))
		}
	}
}

// onControlPlane starts an API server, and runs scenarios on it.
func (b *Bench) onControlPlane(ctx context.Context, name string, scenarios func(context.Context)) error {
	o, dir := b.o, filepath.Join(b.o.Dir, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	env, err := startEnv(dir, o.EnvOpts)
	if err != nil {
		return err
	}
	b.env = env
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		b.hub.stop(o.StopGrace)
		b.hub = nil
		env.stop()
	}()
	cfg := env.config(env.ownToken, "fleetbench")
	if b.raw, err = newRaw(cfg); err != nil {
		return err
	}
	if b.dyn, err = dynamic.NewForConfig(cfg); err != nil {
		return err
	}
	n, err := applyCRDs(ctx, b.dyn, o.CRDs)
	if err != nil {
		return err
	}
	logf("control plane is up, %d CRDs established", n)
	for _, ns := range strings.Split(o.Namespaces, ",") {
		if ns != "" {
			b.must(b.create(ctx, "v1", "namespaces", "", namespace(ns)))
		}
	}
	if b.audit, err = openAudit(env.auditLog); err != nil {
		return err
	}
	mraw, err := newRaw(env.config(env.ownToken, "fleetbench-members"))
	if err != nil {
		return err
	}
	b.members = newMembers(mraw, o.Heartbeat)
	scenarios(ctx)
	return nil
}

func (b *Bench) floors(ctx context.Context) {
	o := b.o
	b.members.run(ctx, o.Workers)
	b.floorCreateClusters(ctx)
	isAlone := !slices.ContainsFunc(withAgents, o.wants)
	var apps []*floorApp
	for k := 0; k < o.Repeat && (isAlone || o.wants("b")); k++ {
		apps = append(apps, b.newFloorApp(ctx, fmt.Sprintf("floor-b%d", k), o.Clusters, 10, true))
		apps[k].round(ctx, "floor-b")
	}
	for k := 0; k < o.Repeat && (isAlone || o.wants("c")); k++ {
		apps[0].round(ctx, "floor-c")
	}
	if isAlone || o.wants("e") {
		b.newFloorApp(ctx, "floor-e", o.Placements*min(perGroup, o.Clusters), 2, false).round(ctx, "floor-e")
	}
	b.floorJoin(ctx)
}

func (b *Bench) watchHub(ctx context.Context) {
	b.crps = watchLatest(ctx, b.raw, pathCRP)
	b.mcs = watchLatest(ctx, b.raw, pathMC)
	b.runs = watchLatest(ctx, b.raw, pathRun)
}

func (b *Bench) withHub(ctx context.Context) {
	o := b.o
	b.members.run(ctx, o.Workers)
	b.watchHub(ctx)
	if o.wants("start") {
		b.must(b.restart(ctx, "start", true))
	} else {
		b.must(b.startHub(ctx))
	}
	time.Sleep(o.Warmup)
	b.join(ctx, "a-join")
	rep := func(k string, fn func(int)) {
		for i := 0; o.wants(k) && i < o.Repeat && ctx.Err() == nil; i++ {
			fn(i)
		}
	}
	rep("b", func(i int) { b.placeAll(ctx, i) })
	rep("c", func(i int) { b.change(ctx, i) })
	rep("d", func(i int) { b.spread(ctx, i) })
	for _, s := range []struct {
		k  string
		fn func()
	}{
		{"e", func() { b.many(ctx) }}, {"f", func() { b.idle(ctx, true) }}, {"f0", func() { b.idle(ctx, false) }},
		{"g", func() { b.staged(ctx) }}, {"rollback", func() { b.rollBack(ctx) }},
	} {
		if o.wants(s.k) && ctx.Err() == nil {
			s.fn()
		}
	}
	rep("h", func(i int) { b.remove(ctx, i) })
	if o.wants("restart") && ctx.Err() == nil {
		b.must(b.restart(ctx, "restart", false))
	}
}

// report prints the tables and writes the JSON.
func (b *Bench) report() error {
	o := b.o
	if len(b.results) == 0 {
		return nil
	}
	if o.Out != "" {
		host := map[string]any{"cpus": runtime.NumCPU(), "go": runtime.Version()}
		doc := map[string]any{
			"label": o.Label, "clusters": o.Clusters, "placements": o.Placements, "hub_bin": o.HubBin, "hub_args": o.HubArgs,
			"heartbeat_s": o.Heartbeat.Seconds(), "apf": o.APF, "etcd_fsync": o.Fsync, "host": host,
			"finished": time.Now().UTC().Format(time.RFC3339), "results": b.results,
		}
		j, err := json.MarshalIndent(doc, "", " ")
		if err != nil {
			return err
		}
		if err := os.WriteFile(o.Out, j, 0o644); err != nil {
			return err
		}
	}
	fmt.Printf("\n### %s: N=%d, P=%d\n\n", o.Label, o.Clusters, o.Placements)
	fmt.Println("| scenario | wall s | after snapshot s | settled s | hub CPU s | api CPU s | etcd CPU s | harness CPU s | other CPU s | hub reqs | writes | errors | members' writes | hub RSS peak MiB | api RSS MiB | note |")
	fmt.Println("|---|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|---|--:|--:|--:|---|")
	for _, r := range b.results {
		note := r.Note
		if !r.OK {
			note = "**FAILED** " + note
		}
		fmt.Printf("| %s | %.2f | %.2f | %.2f | %.2f | %.2f | %.2f | %.2f | %.2f | %d | %d | %s | %d | %.0f | %.0f | %s |\n", r.Name, r.WallS, r.AfterSnapshotS, r.SettledS,
			r.HubCPUS, r.APICPUS, r.EtcdCPUS, r.SelfCPUS, r.OtherCPUS, r.HubReqs, r.HubWrites, errs(r.HubErrors), r.MemberWrite, r.HubPeakMiB, r.APIRSSMiB, note)
	}
	printRatios(b.results)
	for _, r := range b.results {
		if len(r.ByVerb) == 0 {
			continue
		}
		fmt.Printf("\n%s: %s\n\n", r.Name, r.Detail)
		keys := make([]string, 0, len(r.ByVerb))
		for k := range r.ByVerb {
			keys = append(keys, k)
		}
		sort.Slice(keys, func(i, j int) bool {
			a, c := r.ByVerb[keys[i]], r.ByVerb[keys[j]]
			if a.Count != c.Count {
				return a.Count > c.Count
			}
			return keys[i] < keys[j]
		})
		rest := 0
		for i, k := range keys {
			v := r.ByVerb[k]
			if i >= 14 || (v.Count < 3 && (strings.HasPrefix(k, "watch") || strings.HasPrefix(k, "list"))) {
				rest += v.Count
				continue
			}
			e := ""
			if v.Errors > 0 {
				e = fmt.Sprintf(" (%d errors)", v.Errors)
			}
			fmt.Printf("  %6d  %s%s  [%.2f..%.2f s, mean %.1f ms]\n", v.Count, k, e, v.FirstS, v.LastS, v.MeanMs)
		}
		if rest > 0 {
			fmt.Printf("  %6d  others\n", rest)
		}
	}
	return nil
}

func errs(m map[string]int) string {
	if len(m) == 0 {
		return "-"
	}
	var s []string
	for k, v := range m {
		s = append(s, fmt.Sprintf("%s:%d", k, v))
	}
	sort.Strings(s)
	return strings.Join(s, " ")
}

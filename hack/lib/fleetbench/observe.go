package main

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"
)

// Latest keeps the newest raw object per name of one watched collection.
type Latest struct {
	mu      sync.Mutex
	raw     map[string]json.RawMessage
	at      map[string]time.Time
	events  map[string]int
	dirty   map[string]bool
	changed chan struct{}
}

func watchLatest(ctx context.Context, raw *Raw, path string) *Latest {
	l := &Latest{
		raw: map[string]json.RawMessage{}, at: map[string]time.Time{},
		events: map[string]int{}, dirty: map[string]bool{}, changed: make(chan struct{}, 1),
	}
	go raw.watch(ctx, path, func(typ string, o json.RawMessage) {
		now := time.Now()
		var v struct {
			Meta struct {
				Name string `json:"name"`
			} `json:"metadata"`
		}
		if json.Unmarshal(o, &v) != nil {
			return
		}
		l.mu.Lock()
		n := v.Meta.Name
		l.events[n]++
		if typ == "DELETED" {
			delete(l.raw, n)
		} else {
			l.raw[n], l.at[n] = append(json.RawMessage(nil), o...), now
		}
		l.dirty[n] = true
		l.mu.Unlock()
		select {
		case l.changed <- struct{}{}:
		default:
		}
	})
	return l
}

// await calls ok for every object that changed (at most every 50 ms, on its
// newest state) until it has been true once for each of names. It returns when
// the last of them arrived.
func (l *Latest) await(ctx context.Context, names []string, ok func(raw json.RawMessage) bool) (time.Time, int, bool) {
	return l.awaitSome(ctx, names, len(names), ok)
}

// awaitSome is like await, for any want of the names.
func (l *Latest) awaitSome(ctx context.Context, names []string, want int, ok func(raw json.RawMessage) bool) (time.Time, int, bool) {
	open := map[string]bool{}
	for _, n := range names {
		open[n] = true
	}
	var last time.Time
	first := true
	for len(names)-len(open) < want {
		if !first {
			select {
			case <-ctx.Done():
				return time.Now(), len(names) - len(open), false
			case <-l.changed:
			case <-time.After(500 * time.Millisecond):
			}
			time.Sleep(50 * time.Millisecond)
		}
		type item struct {
			n string
			r json.RawMessage
			t time.Time
		}
		var todo []item
		l.mu.Lock()
		for n := range open {
			if r, have := l.raw[n]; have && (first || l.dirty[n]) {
				todo = append(todo, item{n, r, l.at[n]})
				delete(l.dirty, n)
			}
		}
		l.mu.Unlock()
		first = false
		for _, it := range todo {
			if ok(it.r) {
				delete(open, it.n)
				if it.t.After(last) {
					last = it.t
				}
			}
		}
	}
	return last, want, true
}

func (l *Latest) names() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.raw))
}

func (l *Latest) get(name string) json.RawMessage {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.raw[name]
}

func (l *Latest) eventCount(name string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.events[name]
}

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sort"
	"strings"
)

type doc struct {
	Label    string   `json:"label"`
	Clusters int      `json:"clusters"`
	Results  []Result `json:"results"`
}

func median(v []float64) float64 {
	sort.Float64s(v)
	return (v[len(v)/2] + v[(len(v)-1)/2]) / 2
}

// printRatios compares the wall times of the hub with those of the floors. Each pair of runs gives one ratio of medians.
func printRatios(results []*Result) {
	walls := map[string]map[int][]float64{}
	for _, r := range results {
		if walls[r.Name] == nil {
			walls[r.Name] = map[int][]float64{}
		}
		walls[r.Name][r.Pair] = append(walls[r.Name][r.Pair], r.WallS)
	}
	heading := "\n| scenario | floor | hub s | floor s | ratio | range |\n|---|---|--:|--:|--:|--:|\n"
	for _, names := range [][2]string{
		{"a-join", "floor-a"}, {"a-join", "floor-a-creates"}, {"b-place", "floor-b"},
		{"c-change", "floor-c"}, {"c-change", "floor-b"}, {"e-many", "floor-e"},
	} {
		var hubs, floors, ratios []float64
		for pair, hub := range walls[names[0]] {
			if floor := walls[names[1]][pair]; floor != nil {
				hubs, floors = append(hubs, median(hub)), append(floors, median(floor))
				ratios = append(ratios, median(hub)/median(floor))
			}
		}
		if ratios != nil {
			fmt.Printf("%s| %s | %s | %.2f | %.2f | %.2f | %.2f to %.2f |\n", heading, names[0], names[1],
				median(hubs), median(floors), median(ratios), slices.Min(ratios), slices.Max(ratios))
			heading = ""
		}
	}
}

// compare prints the medians of several reports side by side.
func compare(files []string) error {
	type col struct {
		d  doc
		by map[string][]Result
	}
	var cols []col
	var order []string
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			return err
		}
		c := col{by: map[string][]Result{}}
		if err := json.Unmarshal(b, &c.d); err != nil {
			return fmt.Errorf("%s: %w", f, err)
		}
		for _, r := range c.d.Results {
			known := false
			for _, o := range order {
				known = known || o == r.Name
			}
			if !known {
				order = append(order, r.Name)
			}
			c.by[r.Name] = append(c.by[r.Name], r)
		}
		cols = append(cols, c)
	}
	metrics := []struct {
		name string
		get  func(Result) float64
		prec int
	}{
		{"wall s", func(r Result) float64 { return r.WallS }, 2},
		{"after snapshot s", func(r Result) float64 { return r.AfterSnapshotS }, 2},
		{"hub CPU s", func(r Result) float64 { return r.HubCPUS }, 2},
		{"apiserver CPU s", func(r Result) float64 { return r.APICPUS }, 2},
		{"hub requests", func(r Result) float64 { return float64(r.HubReqs) }, 0},
		{"hub writes", func(r Result) float64 { return float64(r.HubWrites) }, 0},
		{"conflicts (409)", func(r Result) float64 { return float64(r.HubErrors["409"]) }, 0},
		{"hub peak RSS MiB", func(r Result) float64 { return r.HubPeakMiB }, 0},
		{"other processes' CPU s", func(r Result) float64 { return r.OtherCPUS }, 1},
	}
	fmt.Print("| scenario | median of |")
	for _, c := range cols {
		fmt.Printf(" %s (N=%d) |", c.d.Label, c.d.Clusters)
	}
	fmt.Print("\n|---|---|" + strings.Repeat("--:|", len(cols)) + "\n")
	for _, s := range order {
		for _, m := range metrics {
			any := false
			line := fmt.Sprintf("| %s | %s |", s, m.name)
			for _, c := range cols {
				rs := c.by[s]
				if len(rs) == 0 {
					line += " |"
					continue
				}
				var v []float64
				failed := ""
				for _, r := range rs {
					v = append(v, m.get(r))
					if !r.OK {
						failed = " (FAILED)"
					}
				}
				x := median(v)
				any = any || x != 0
				line += fmt.Sprintf(" %.*f%s |", m.prec, x, failed)
			}
			if any {
				fmt.Println(line)
			}
		}
	}
	return nil
}

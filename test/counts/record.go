package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
)

const (
	recordPath    = "test/counts/record.json"
	recordCommand = ".ci/counts -record HEAD"
)

// record is the content of the file at recordPath.
type record struct {
	Commit  string          `json:"commit"`
	Margins map[kind]margin `json:"margins"`
	// Slack multiplies the margins of the loads whose goroutines race, by the name of the load.
	Slack map[string]float64 `json:"slack"`
	// Counts has the commit's results on Platform, by load.
	Platform string                      `json:"platform"`
	Counts   map[string]map[kind]float64 `json:"counts"`
}

// margin is how much a count may grow: a percentage of it, plus a fixed amount for each pair or
// handover.
type margin struct {
	Percent float64 `json:"percent"`
	Plus    float64 `json:"plus"`
}

// limit returns the most that a count may grow to.
func (r record) limit(load string, k kind, count float64) float64 {
	m := r.Margins[k]
	return count + (count*m.Percent/100+m.Plus)*cmp.Or(r.Slack[load], 1)
}

func readRecord(path string) (r record, err error) {
	text, err := os.ReadFile(path) //nolint:gosec // a file of the repository
	if err != nil {
		return r, fmt.Errorf("%w; run .ci/counts", err)
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("reading %s: %w", path, err)
	}
	return r, nil
}

func (r record) write(path string) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o600)
}

// results returns the recorded counts. They have no sources.
func (r record) results() results {
	all := results{}
	for load, totals := range r.Counts {
		all[load] = counts{}
		for k, total := range totals {
			all[load][k] = count{total: total}
		}
	}
	return all
}

// totals returns the counts without their sources, rounded for the record.
func (r results) totals() map[string]map[kind]float64 {
	all := map[string]map[kind]float64{}
	for load, measured := range r {
		all[load] = map[kind]float64{}
		for k, c := range measured {
			all[load][k] = math.Round(c.total*1000) / 1000
		}
	}
	return all
}

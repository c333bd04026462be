package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/load"
)

// The workers of the other languages have the same values.
const (
	// places is the limit of the semaphore, the size of the pool and the most callers, so no caller waits.
	places = 8
	// atLeast outlasts an empty block, and is over early in the next turn.
	atLeast = 20 * time.Millisecond
)

// A block runs an empty function under one kind of lock. Only one caller uses ownKey.
type block func(c *client.Client, ownKey string) error

// goBlocks measures the form that the manual teaches. Unlike a bare acquire and release, the block of a pool
// or a schedule reports its outcome.
func (s *suite) goBlocks() {
	members := make([]string, places)
	for i := range members {
		members[i] = fmt.Sprint("gpu/", i)
	}
	nothing := func(context.Context) error { return nil }

	s.compareBlocks("Go", []*row{
		blockRow("a plain lock", func(c *client.Client, ownKey string) error {
			return c.Do(s.ctx, ownKey, nothing)
		}),
		blockRow("a semaphore", func(c *client.Client, _ string) error {
			return c.Do(s.ctx, "slots", nothing, client.Limit(places))
		}),
		blockRow("a pool", func(c *client.Client, _ string) error {
			return c.DoAny(s.ctx, members, nothing)
		}),
		blockRow("a schedule", func(c *client.Client, _ string) error {
			return c.Do(s.ctx, orderKey(), nothing, client.WithoutWait(), client.WithAtLeast(atLeast))
		}),
	})
}

// blockRow returns a row whose callers share one Go client.
func blockRow(name string, run block) *row {
	return &row{setup: lockServer(name), generator: func(s *suite, v *service, w load.Workload) (turn, error) {
		c, err := v.lockClient()
		if err != nil {
			return nil, err
		}
		callers := make([]caller, w.Connections)
		for i := range callers {
			key := fmt.Sprint("bench/", i)
			callers[i] = func(*load.Histogram) (int, error) { return 1, run(c, key) }
		}
		return s.repeat(v, callers), nil
	}}
}

// blocksOf is like goBlocks for the client in a folder of client/.
func (s *suite) blocksOf(folder string) {
	if err := s.lendWorker(folder); err != nil {
		s.fail("client/"+folder+" of "+s.against, "copying the worker", err)
		return
	}
	s.withWorker(folder, blockLoads, s.compareBlocks)
}

// workerSources has the source of each worker, below its client's folder.
var workerSources = map[string]string{"python": "tools/bench.py", "typescript": "bench/*.js", "java": "benchmark/src"}

// lendWorker copies a worker into the tree of -against, whose own may lack a kind of lock.
func (s *suite) lendWorker(folder string) error {
	if s.beforeRoot == "" {
		return nil
	}
	list, err := output(s.ctx, s.root, "git", "ls-files", filepath.Join("client", folder, workerSources[folder]))
	if err != nil {
		return err
	}
	tree, err := os.OpenRoot(s.beforeRoot)
	if err != nil {
		return err
	}
	defer func() { _ = tree.Close() }()

	for name := range strings.FieldsSeq(list) {
		source, err := os.ReadFile(filepath.Join(s.root, name))
		if err != nil {
			return err
		}
		if err := tree.WriteFile(name, source, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// compareBlocks compares each row with the first, which is the plain lock.
func (s *suite) compareBlocks(language string, rows []*row) {
	s.compare(connections(places, 1), rows...)

	t := s.table("Blocks under each kind of lock", "blocks per second (µs of CPU)",
		"1 caller", "ratio to a plain lock", fmt.Sprintf("%d callers", places), "ratio to a plain lock")
	t.heading(language)
	plain := rows[0]
	for _, r := range rows {
		var cells []string
		for _, w := range connections(1, places) {
			share := ""
			if r != plain {
				share = ratioOf(r.results[w], plain.results[w], perSecond).plain()
			}
			cells = append(cells, rateAndCost(r.results[w]), share)
		}
		t.add(r.name, cells...)
	}
}

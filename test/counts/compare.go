package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

// kind is what a count counts.
type kind string

const (
	instructions kind = "instructions"
	allocations  kind = "allocations"
	systemCalls  kind = "system calls"
	wakeUps      kind = "wake-ups"
	clockReads   kind = "clock reads"
)

var kinds = []kind{instructions, allocations, systemCalls, wakeUps, clockReads}

type count struct {
	total float64
	// sources splits the total by function or by system call, if that is known.
	sources map[string]float64
}

func (c *count) add(source string, n float64) {
	if c.sources == nil {
		c.sources = map[string]float64{}
	}
	c.total += n
	c.sources[source] += n
}

// counts holds what one load costs.
type counts map[kind]count

// results are the counts of one tree, by the name of the load.
type results map[string]counts

type verdict string

const (
	same       verdict = ""
	grew       verdict = "GREW"
	fell       verdict = "fell"
	unrecorded verdict = "NOT RECORDED"
)

// row compares one count of one load.
type row struct {
	load        string
	kind        kind
	before, now count
	limit       float64
	verdict     verdict
}

func rowsOf(before, now results, margins record) (rows []row) {
	for _, l := range loads {
		for _, k := range kinds {
			old, recorded := before[l.name][k]
			r := row{load: l.name, kind: k, before: old, now: now[l.name][k], limit: margins.limit(l.name, k, old.total)}
			switch {
			case !recorded:
				r.verdict = unrecorded
			case r.now.total > r.limit:
				r.verdict = grew
			case old.total > margins.limit(l.name, k, r.now.total):
				r.verdict = fell
			}
			rows = append(rows, r)
		}
	}
	return rows
}

// compare prints both sides, and returns an error that names the counts beyond their margins.
func compare(w io.Writer, before, now results, margins record) error {
	rows := rowsOf(before, now, margins)
	printTable(w, rows)
	var failures strings.Builder
	for _, r := range rows {
		switch r.verdict {
		case grew:
			fmt.Fprintf(&failures, "%s: %s grew from %.2f to %.2f\n%s", r.load, r.kind, r.before.total, r.now.total, r.causes())
		case unrecorded:
			fmt.Fprintf(&failures, "%s: the record has no %s\n", r.load, r.kind)
		}
	}
	if failures.Len() > 0 {
		return fmt.Errorf("the working tree fails the comparison:\n%sIf that is intended, commit it and run '%s'", &failures, recordCommand)
	}
	if slices.ContainsFunc(rows, func(r row) bool { return r.verdict == fell }) {
		_, _ = fmt.Fprintf(w, "\nSome counts fell by more than their margins. To protect the gain, commit it and run '%s'.\n", recordCommand)
	}
	return nil
}

func printTable(w io.Writer, rows []row) {
	_, _ = fmt.Fprintf(w, "\n%-22s %-13s %10s %10s %10s\n", "for each", "", "recorded", "now", "limit")
	for _, r := range rows {
		if r.kind != kinds[0] {
			r.load = ""
		}
		line := fmt.Sprintf("%-22s %-13s %10.2f %10.2f %10.2f  %s", r.load, r.kind, r.before.total, r.now.total, r.limit, r.verdict)
		_, _ = fmt.Fprintln(w, strings.TrimRight(line, " "))
	}
}

const maxCauses = 5

// causes lists the sources that grew most, one on each line.
func (r row) causes() (lines string) {
	if r.before.sources == nil && r.before.total > 0 {
		return "" // The record has only totals.
	}
	growth := func(source string) float64 { return r.now.sources[source] - r.before.sources[source] }
	sources := slices.SortedFunc(maps.Keys(r.now.sources), func(a, b string) int { return cmp.Compare(growth(b), growth(a)) })
	for _, source := range sources[:min(len(sources), maxCauses)] {
		if growth(source) > (r.now.total-r.before.total)/20 {
			name, _, _ := strings.Cut(source, "[") // without type arguments
			lines += fmt.Sprintf("  %+10.2f  %s\n", growth(source), path.Base(name))
		}
	}
	return lines
}

package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// report collects Markdown tables. It is printed at the end, because several sections add to one table.
type report struct {
	tables   []*table
	notes    []string
	failures int
}

type table struct {
	title string
	rows  [][]string // The first is the header.
}

// table returns the table with the given title. The first call sets its header.
func (r *report) table(title string, header ...string) *table {
	if i := slices.IndexFunc(r.tables, func(t *table) bool { return t.title == title }); i >= 0 {
		return r.tables[i]
	}
	t := &table{title, [][]string{header}}
	r.tables = append(r.tables, t)
	return t
}

// heading adds a row that names the rows below it.
func (t *table) heading(text string) { t.rows = append(t.rows, []string{"*" + text + "*"}) }

// add adds a row, unless it has no figure.
func (t *table) add(name string, cells ...string) {
	if strings.Join(cells, "") != "" {
		t.rows = append(t.rows, append([]string{name}, cells...))
	}
}

// fail notes why a measurement has no figures.
func (r *report) fail(name, what string, err error) {
	if errors.Is(err, errUnsupported) {
		return
	}
	note := fmt.Sprintf("%s: %v.", name, err)
	if !errors.Is(err, errMissing) {
		r.failures++
		note = fmt.Sprintf("FAILED: %s, %s: %v", name, what, err)
	}
	if !slices.Contains(r.notes, note) {
		r.notes = append(r.notes, note)
		fmt.Fprintln(os.Stderr, note)
	}
}

func (r *report) print(out io.Writer, machine string) {
	var b strings.Builder
	for _, t := range r.tables {
		fmt.Fprintf(&b, "## %s\n\n", t.title)
		for i, row := range t.rows {
			row = append(row, make([]string, max(len(t.rows[0])-len(row), 0))...)
			fmt.Fprintln(&b, strings.ReplaceAll("| "+strings.Join(row, " | ")+" |", "|  ", "| "))
			if i == 0 {
				fmt.Fprintln(&b, strings.Repeat("|---", len(row))+"|")
			}
		}
		fmt.Fprintln(&b)
	}
	fmt.Fprintf(&b, "## This run\n\n%s\n", strings.Join(append([]string{machine}, r.notes...), "\n\n"))
	_, _ = io.WriteString(out, b.String())
}

// short formats a number with three significant digits, and NaN as nothing.
func short(value float64) string {
	if math.IsNaN(value) {
		return ""
	}
	value, _ = strconv.ParseFloat(strconv.FormatFloat(value, 'g', 3, 64), 64)
	switch {
	case value >= 1e6:
		return fmt.Sprintf("%.3gM", value/1e6)
	case value >= 1e4:
		return fmt.Sprintf("%.3gk", value/1e3)
	case value >= 1e3:
		return fmt.Sprintf("%d,%03d", int(value)/1000, int(value)%1000)
	}
	return strconv.FormatFloat(value, 'f', -1, 64)
}

// boldIf marks a figure in which caddylock loses.
func boldIf(loses bool, cell string) string {
	if loses {
		return "**" + cell + "**"
	}
	return cell
}

var (
	cpuModel      = regexp.MustCompile(`model name\s*: (.*)`)
	versionNumber = regexp.MustCompile(`\d+\.\d+\.\d+`)
)

// describeMachine names the hardware and the versions.
func (s *suite) describeMachine() string {
	model := runtime.GOARCH
	cpus, _ := os.ReadFile("/proc/cpuinfo")
	if match := cpuModel.FindSubmatch(cpus); match != nil {
		model = string(match[1])
	}
	kernel, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	facts := []string{fmt.Sprintf("%d cores of %s", runtime.NumCPU(), model), "Linux " + versionNumber.FindString(string(kernel))}
	if files, err := output(s.ctx, s.dir, "findmnt", "--noheadings", "--output", "FSTYPE", "--target", "."); err == nil {
		facts = append(facts, "data on "+files)
	}
	facts = append(facts, "Go "+strings.TrimPrefix(runtime.Version(), "go"))
	if version, err := output(s.ctx, ".", redisServer.program, "--version"); err == nil {
		facts = append(facts, "Redis "+versionNumber.FindString(version))
	}
	facts = append(facts, "etcd "+versionOf("go.etcd.io/etcd/api/v3"))
	if version, err := output(s.ctx, ".", haproxy.program, "-v"); err == nil {
		facts = append(facts, "HAProxy "+versionNumber.FindString(version))
	}
	return strings.Join(facts, ", ") + "."
}

package main

import (
	"maps"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func realRecord(t *testing.T) record {
	t.Helper()
	r, err := readRecord(filepath.Base(recordPath))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRecordHasEveryCount(t *testing.T) {
	r := realRecord(t)
	var out strings.Builder
	if err := compare(&out, r.results(), r.results(), r); err != nil || strings.Contains(out.String(), recordCommand) {
		t.Errorf("the record differs from itself: %v\n%s", err, &out)
	}
}

func TestMarginsSeparateNoiseFromGrowth(t *testing.T) {
	margins := realRecord(t)
	for _, c := range []struct {
		kind        kind
		before, now float64
		want        verdict
	}{
		{instructions, 10000, 10150, same},
		{instructions, 10000, 9850, same},
		{instructions, 10000, 10500, grew},
		{instructions, 10000, 9000, fell},
		{allocations, 0, 0.1, same},
		{allocations, 0, 1, grew},
		{systemCalls, 6, 6.1, same},
		{systemCalls, 6, 7, grew},
		{systemCalls, 6.0 / 64, 8.0 / 64, grew}, // one more for each batch of acquires or releases
		{wakeUps, 4, 4.2, same},
		{wakeUps, 4, 5, grew},
		{clockReads, 6, 8, grew},
	} {
		before, now := resultsWith(c.kind, count{total: c.before}), resultsWith(c.kind, count{total: c.now})
		var out strings.Builder
		err := compare(&out, before, now, margins)
		if (err != nil) != (c.want == grew) || err != nil && !strings.Contains(err.Error(), "handover: "+string(c.kind)+" grew") {
			t.Errorf("%s from %v to %v: got the error %v, want the verdict %q", c.kind, c.before, c.now, err, c.want)
		}
		if strings.Contains(out.String(), recordCommand) != (c.want == fell) {
			t.Errorf("%s from %v to %v: want advice to move the record only after a gain, got\n%s", c.kind, c.before, c.now, &out)
		}
	}
}

// resultsWith returns results that are 0, except for one count of the handover.
func resultsWith(k kind, c count) results {
	all := results{}
	for _, l := range loads {
		all[l.name] = counts{}
		for _, k := range kinds {
			all[l.name][k] = count{}
		}
	}
	all["handover"][k] = c
	return all
}

func TestSlackWidensTheMarginsOfOneLoad(t *testing.T) {
	r := record{Margins: map[kind]margin{wakeUps: {Percent: 10, Plus: 1}}, Slack: map[string]float64{"racing": 3}}
	if plain, wide := r.limit("steady", wakeUps, 10), r.limit("racing", wakeUps, 10); plain != 12 || wide != 16 {
		t.Errorf("got the limits %v and %v, want 12 and 16", plain, wide)
	}
}

func TestFailureNamesTheSourceThatGrew(t *testing.T) {
	before := resultsWith(systemCalls, count{4, map[string]float64{"read": 4}})
	now := resultsWith(systemCalls, count{5, map[string]float64{"read": 4, "fstat": 1}})
	err := compare(new(strings.Builder), before, now, record{})
	if err == nil || !strings.Contains(err.Error(), "+1.00  fstat") || strings.Contains(err.Error(), "read") {
		t.Errorf("got %v, want an error that names only fstat", err)
	}
}

func TestLoadWithoutARecordFails(t *testing.T) {
	now := resultsWith(instructions, count{})
	before := maps.Clone(now)
	delete(before, "handover")
	if err := compare(new(strings.Builder), before, now, record{}); err == nil || !strings.Contains(err.Error(), "handover") {
		t.Errorf("got %v, want an error about the handover", err)
	}
}

func TestMissingCommitNeedsCountsFromTheSamePlatform(t *testing.T) {
	r := realRecord(t)
	r.Commit, r.Platform = strings.Repeat("0", 40), platform
	if got, err := baseline(r, t.TempDir()); err != nil || !reflect.DeepEqual(got.totals(), r.Counts) {
		t.Errorf("got %v and %v, want the recorded counts", got, err)
	}
	r.Platform = "go1.0 plan9/386"
	if _, err := baseline(r, t.TempDir()); err == nil || !strings.Contains(err.Error(), "--unshallow") {
		t.Errorf("got %v, want an error that says to fetch the commit", err)
	}
}

func TestOutliersAmongWindowsAreIgnored(t *testing.T) {
	var all []counts
	for _, total := range []float64{900, 500, 10, 700, 500, 800, 600, 500} {
		all = append(all, counts{instructions: {sources: map[string]float64{"serve": total}}})
	}
	all[1][instructions].sources["timer"] = 5000
	if got := steadyCounts(all, 10)[instructions].total; got != 50 {
		t.Errorf("got %v instructions for each unit, want 50", got)
	}
}

func TestTraceCountsEachCallOnceUnlessItWaits(t *testing.T) {
	got := parseTrace(`SYSCALL[7,1](0) sys_read ( 4, 0x1f, 20 ) --> [async] ...
SYSCALL[7,2](202) sys_futex ( 0x25, 129, 1, 0x0, 0x0 ) --> [async] ...
SYSCALL[7,1](0) ... [async] --> Success(0x8)
SYSCALL[7,1](110) sys_getppid ()[sync] --> Success(0x6)
SYSCALL[7,1](3) sys_close ( 4 )[sync] --> Success(0x0)
SYSCALL[7,1](110) sys_getppid ()[sync] --> Success(0x6)
SYSCALL[7,1](1) sys_write ( 1, 0x1f, 1 ) --> [async] ...
SYSCALL[7,1](232) sys_epoll_wait ( 5, 0x1f, 16, 0 ) --> [async] ...
SYSCALL[7,1](233) sys_epoll_ctl ( 5, 3, 8, 0x1f )SYSCALL[7,2](204) sched_getaffinity ( 0, 8, 0x1f )
SYSCALL[7,1](110) sys_getppid ()[sync] --> Success(0x6)
SYSCALL[7,1](3) sys_close ( 4 )[sync] --> Success(0x0)`)
	want := []count{{1, map[string]float64{"read": 1}}, {2, map[string]float64{"epoll_ctl": 1, "sched_getaffinity": 1}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestProfileCountsOwnCostsUnlessTheFunctionWaits(t *testing.T) {
	functions := map[uint64]function{
		1: newFunction("m/session/conn.go", "serve"),
		2: newFunction("m/internal/eventloop/loop.go", "m/internal/eventloop.(*loop).wait"),
		3: newFunction("time/time.go", "time.Now"),
		4: newFunction("runtime/proc.go", "runtime.gopark"),
		5: newFunction("runtime/memmove_amd64.s", "runtime.memmove"),
		6: newFunction("runtime/malloc.go", "runtime.mallocgc"),
		7: newFunction("runtime/malloc.go", "runtime.mallocgcTiny"),
	}
	got := parseProfile(`summary: 9999
fn=misnamed
0x1 10
cfn=time.Now
calls=2 0x3 
0x1 500
calls=3 0x4 
0x1 600
0x1 20
0x2 700
calls=40 0x3 
0x2 800
0x3 900
0x4 900
0x5 7
calls=4 0x6 
0x1 300
calls=4 0x7 
0x6 200
`, func(address uint64) function { return functions[address] })
	want := counts{
		instructions: {37, map[string]float64{"serve": 30, "runtime.memmove": 7}},
		allocations:  {4, map[string]float64{"serve": 4}},
		clockReads:   {2, map[string]float64{"serve": 2}},
		wakeUps:      {3, map[string]float64{"serve": 3}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

package main

import (
	"debug/elf"
	"debug/gosym"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// How long a process waits, and how often it polls meanwhile, depends on the machine's speed. So the
// counts leave out the system calls that wait, the event loop's functions that wait, and the parts of
// the runtime whose work depends on time or chance. What that would hide has counts of its own: system
// calls, wake-ups, clock reads and allocations.
var (
	waitingCall     = regexp.MustCompile(`^(epoll_p?wait|futex|nanosleep|sched_yield|clock_gettime)$`)
	waitingFunction = regexp.MustCompile(`/internal/eventloop\.(\S+\.)?(wait|poll|spin|watchdog)`)
	unsteadyFile    = regexp.MustCompile(`^(time|syscall|internal/runtime/syscall|golang\.org/x/sys[^/]*)/|^runtime/(` +
		`proc|lock\w*|netpoll\w*|preempt|list_manual|histogram|stubs|` + // the scheduler
		`time\w*|os_\w+|sys_\w+|asm_\w+|signal_\w+|` + // clocks and threads
		`stack|stkframe|symtab|traceback|` + // growing stacks, as after the watchdog has replaced a runner
		`mgc\w*|iface` + // the collector's triggers, and caches that fill at random
		`)\.(go|s)$`)
)

// countedCalls matches the functions whose calls are counts. A goroutine that parks or starts must be
// woken.
var countedCalls = map[kind]*regexp.Regexp{
	allocations: regexp.MustCompile(`^runtime\.mallocgc`),
	wakeUps:     regexp.MustCompile(`^runtime\.(gopark|newproc)$`),
	clockReads:  regexp.MustCompile(`^time\.(Now|Since|Until)$`),
}

func valgrindFlags(dir string) []string {
	return []string{
		"--tool=callgrind", "--callgrind-out-file=" + filepath.Join(dir, "profile"),
		"--zero-before=main.beginWindow", "--dump-before=main.endWindow",
		"--dump-instr=yes", "--dump-line=no", "--compress-pos=no",
		"--trace-syscalls=yes", "--log-file=" + filepath.Join(dir, "trace"),
		"--vgdb=no", "--fair-sched=yes", // Otherwise a thread that polls can starve the others.
	}
}

// readWindows reads Valgrind's files, and returns the counts of the windows after the warm-up.
func readWindows(program, dir string) (all []counts, err error) {
	functionAt, err := readFunctions(program)
	if err != nil {
		return nil, err
	}
	trace, err := os.ReadFile(filepath.Join(dir, "trace")) //nolint:gosec // a temporary file
	if err != nil {
		return nil, err
	}
	calls := parseTrace(string(trace))
	if profiles, _ := filepath.Glob(filepath.Join(dir, "profile.*")); len(profiles) != 1+windows || len(calls) != 1+windows {
		return nil, fmt.Errorf("got %d profiles and %d traces from Valgrind, want %d", len(profiles), len(calls), 1+windows)
	}
	for i := range calls {
		profile, err := os.ReadFile(filepath.Join(dir, "profile."+strconv.Itoa(i+1))) //nolint:gosec // a temporary file
		if err != nil {
			return nil, err
		}
		all = append(all, parseProfile(string(profile), functionAt))
		all[i][systemCalls] = calls[i]
	}
	for _, k := range kinds {
		if all[0][k].total == 0 {
			return nil, fmt.Errorf("found no %s even in the start; adapt test/counts/valgrind.go to this Go or Valgrind", k)
		}
	}
	return all[1:], nil
}

// systemCall matches the beginning of a call, and its first argument if that is standard input or
// output. The end of a call that blocks has "..." for a name.
var systemCall = regexp.MustCompile(`SYSCALL\[[\d,]+\]\( *\d+\) (?:sys_)?((?:read|write) \( [01],|\w+)`)

// parseTrace returns the system calls of each window.
func parseTrace(trace string) (all []count) {
	window, inWindow := count{}, true
	for _, match := range systemCall.FindAllStringSubmatch(trace, -1) {
		switch name := match[1]; {
		case name == "getppid": // the subject's mark
			if inWindow {
				all = append(all, window)
			}
			window, inWindow = count{}, !inWindow
		case !waitingCall.MatchString(name) && !strings.HasSuffix(name, ","):
			window.add(name, 1)
		}
	}
	return all
}

// parseProfile returns the instructions and the counted calls in a profile of Callgrind. It looks up
// each address itself, because Callgrind names the wrong function after goroutines switch.
func parseProfile(profile string, functionAt func(address uint64) function) counts {
	all := counts{}
	add := func(k kind, f function, amount string) {
		c := all[k]
		c.add(f.name, float64(number(amount)))
		all[k] = c
	}
	var call []string
	for line := range strings.Lines(profile) {
		// A call has two lines: "calls=NUMBER TARGET", and its address with the callee's cost.
		if rest, ok := strings.CutPrefix(line, "calls="); ok {
			call = strings.Fields(rest)
		}
		fields := strings.Fields(line)
		if len(fields) != 2 || !strings.HasPrefix(line, "0x") {
			continue
		}
		switch f := functionAt(number(fields[0])); {
		case call == nil && !f.ignored:
			add(instructions, f, fields[1])
		case call != nil:
			// An allocation counts wherever it is, but once, although the allocator calls itself.
			if k := functionAt(number(call[1])).countsAs; k != "" && k != f.countsAs && (!f.ignored || k == allocations) {
				add(k, f, call[0])
			}
		}
		call = nil
	}
	return all
}

func number(s string) uint64 {
	n, _ := strconv.ParseUint(s, 0, 64)
	return n
}

// function is a function of the subject.
type function struct {
	name    string
	ignored bool
	// countsAs is what a call of the function counts as, or empty.
	countsAs kind
}

func newFunction(file, name string) function {
	f := function{name: name, ignored: unsteadyFile.MatchString(file) || waitingFunction.MatchString(name)}
	for k, pattern := range countedCalls {
		if pattern.MatchString(name) {
			f.countsAs = k
		}
	}
	return f
}

// readFunctions returns a function that looks up an address of a Go program.
func readFunctions(program string) (func(address uint64) function, error) {
	file, err := elf.Open(program)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	lines, err := file.Section(".gopclntab").Data()
	if err != nil {
		return nil, err
	}
	table, err := gosym.NewTable(nil, gosym.NewLineTable(lines, file.Section(".text").Addr))
	if err != nil {
		return nil, err
	}
	known := map[*gosym.Func]function{nil: {name: "unknown"}}
	return func(address uint64) function {
		f := table.PCToFunc(address)
		if _, ok := known[f]; !ok {
			source, _, _ := table.PCToLine(f.Entry)
			known[f] = newFunction(source, f.Name)
		}
		return known[f]
	}, nil
}

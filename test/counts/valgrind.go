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
// counts leave out the system calls that wait, the event loop's functions that wait, and the runtime's
// scheduler, clocks and collector. What that would hide has counts of its own: system calls, wake-ups,
// clock reads and allocations. runtime/iface.go is left out because it fills its caches at random.
var (
	waitingFile = regexp.MustCompile(`^(time|syscall|internal/runtime/syscall|golang\.org/x/sys[^/]*)/|` +
		`^runtime/(proc|time\w*|lock\w*|os_\w+|sys_\w+|asm_\w+|netpoll\w*|stubs|preempt|signal_\w+|list_manual|histogram|iface|mgc\w*|mstats)\.(go|s)$`)
	waitingFunction = regexp.MustCompile(`/internal/eventloop\.(\S+\.)?(wait|poll|spin|watchdog)`)
	waitingCall     = regexp.MustCompile(`^(epoll_p?wait|futex|nanosleep|sched_yield|clock_gettime)$`)

	// A goroutine that parks or starts must be woken.
	wakeUp    = regexp.MustCompile(`^runtime\.(gopark|newproc)$`)
	clockRead = regexp.MustCompile(`^time\.(Now|Since|Until)$`)
)

func valgrindFlags(dir string) []string {
	return []string{
		"--tool=callgrind", "--callgrind-out-file=" + filepath.Join(dir, "profile"), "--dump-before=main.mark",
		"--dump-instr=yes", "--dump-line=no", "--compress-pos=no",
		"--trace-syscalls=yes", "--log-file=" + filepath.Join(dir, "trace"),
		"--vgdb=no", "--fair-sched=yes", // Otherwise a thread that polls can starve the others.
	}
}

// readWindows reads Valgrind's files, and returns the counts of the windows after the warm-up.
func readWindows(program, dir string, mallocs []float64) (all []counts, err error) {
	functionAt, err := readFunctions(program)
	if err != nil {
		return nil, err
	}
	trace, err := os.ReadFile(filepath.Join(dir, "trace")) //nolint:gosec // a temporary file
	if err != nil {
		return nil, err
	}
	calls := parseTrace(string(trace))
	if len(calls) != len(mallocs) {
		return nil, fmt.Errorf("the trace of system calls has %d windows, want %d", len(calls), len(mallocs))
	}
	if profiles, _ := filepath.Glob(filepath.Join(dir, "profile.*")); len(profiles) != len(mallocs) {
		return nil, fmt.Errorf("got %d profiles from Callgrind, want %d", len(profiles), len(mallocs))
	}
	for i := 1; i < len(mallocs); i++ {
		profile, err := os.ReadFile(filepath.Join(dir, "profile."+strconv.Itoa(i+1))) //nolint:gosec // a temporary file
		if err != nil {
			return nil, err
		}
		c := parseProfile(string(profile), functionAt)
		c[systemCalls], c[allocations] = calls[i], count{total: mallocs[i] - mallocs[i-1]}
		if c[instructions].total == 0 || c[systemCalls].total == 0 {
			return nil, fmt.Errorf("window %d has no instructions or no system calls; has Valgrind changed its output?", i)
		}
		all = append(all, c)
	}
	return all, nil
}

// systemCall matches the beginning of a call. The end of a call that blocks has "..." for a name.
var systemCall = regexp.MustCompile(`SYSCALL\[[\d,]+\]\( *\d+\) (?:sys_)?(\w+)`)

// parseTrace returns the system calls of each window.
func parseTrace(trace string) (all []count) {
	var window count
	for _, match := range systemCall.FindAllStringSubmatch(trace, -1) {
		switch name := match[1]; {
		case name == "getppid": // the subject's mark
			all, window = append(all, window), count{}
		case !waitingCall.MatchString(name):
			window.add(name, 1)
		}
	}
	return all
}

// parseProfile returns the instructions, wake-ups and clock reads in a profile of Callgrind. It looks
// up each address itself, because Callgrind names the wrong function after goroutines switch.
func parseProfile(profile string, functionAt func(address uint64) function) counts {
	var own, wakes, clocks count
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
		case f.waits:
		case call == nil:
			own.add(f.name, float64(number(fields[1])))
		case wakeUp.MatchString(functionAt(number(call[1])).name):
			wakes.add(f.name, float64(number(call[0])))
		case clockRead.MatchString(functionAt(number(call[1])).name):
			clocks.add(f.name, float64(number(call[0])))
		}
		call = nil
	}
	return counts{instructions: own, wakeUps: wakes, clockReads: clocks}
}

func number(s string) uint64 {
	n, _ := strconv.ParseUint(s, 0, 64)
	return n
}

// function is a function of the subject.
type function struct {
	name  string
	waits bool
}

func newFunction(file, name string) function {
	return function{name, waitingFile.MatchString(file) || waitingFunction.MatchString(name)}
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

package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// buildTimeout is how long a worker may take to fetch its dependencies and to compile.
const buildTimeout = 10 * time.Minute

// A worker is "check.sh bench" of a client in another language. It finds the servers in LOCK_ADDR and
// REDIS_ADDR, and its loadSet in BENCH_LOADS. Its messages are the lines that begin with "bench", with tabs
// between the fields.
//
// First it announces each load with "library LANGUAGE NAME", and says "ready". Then, for each line
// "INDEX CALLERS MILLISECONDS" on its input, it runs that load and answers "PAIRS SECONDS". It exits
// when its input ends.
type worker struct {
	*process
	input    io.WriteCloser
	output   *os.File
	messages *bufio.Scanner
}

// A loadSet selects the loads that a worker offers.
type loadSet string

const (
	// libraryLoads has a pair through caddylock's client, and through each Redis library.
	libraryLoads loadSet = "libraries"
	// blockLoads has a block under each kind of lock.
	blockLoads loadSet = "blocks"
)

// warmUps is the number of further turns that a language's compiler needs to reach its speed. Java's
// blocks share one process and most of their code.
var warmUps = map[loadSet]map[string]int{
	libraryLoads: {"typescript": 8, "java": 80},
	blockLoads:   {"typescript": 16, "java": 40},
}

// librariesOf compares the client in a folder of client/ with the Redis libraries of its language, or with
// the client and the server of -against.
func (s *suite) librariesOf(folder string) {
	s.withWorker(folder, libraryLoads, func(language string, rows []*row) {
		// The many callers go first, because the single one leaves a compiler only half of the cores.
		s.compare(connections(manyCallers, 1), rows...)
		addRates(s.libraryTable(language), connections(1, manyCallers), rows...)
	})
}

// withWorker starts a client's worker, and with -against that commit's and a control. It calls measure for each language of the worker.
func (s *suite) withWorker(folder string, loads loadSet, measure func(language string, rows []*row)) {
	languages, rows, stop, err := s.startWorker(s.root, folder, loads, lockServer("caddylock"))
	if err != nil {
		s.fail("client/"+folder, "check.sh bench", err)
		return
	}
	defer stop()

	if before, ok := s.earlier(lockServer("caddylock")); ok {
		_, earlier, stop, err := s.startWorker(cmp.Or(s.beforeRoot, s.root), folder, loads, before)
		if err != nil {
			s.fail("client/"+folder+" of "+s.against, "check.sh bench", err)
			return
		}
		defer stop()
		_, controls, stop, err := s.startWorker(s.root, folder, loads, controlOf(lockServer("caddylock")))
		if err != nil {
			s.fail("the control of client/"+folder, "check.sh bench", err)
			return
		}
		defer stop()
		for _, language := range languages {
			pairRows(language, rows[language], earlier[language], controls[language])
		}
	}

	for _, language := range languages {
		measure(language, rows[language])
	}
}

// pairRows gives each row its control, and the earlier row of its name. It adds the language to the names,
// because the table of changes has no headings.
func pairRows(language string, rows, earlier, controls []*row) {
	for place, r := range rows {
		i := slices.IndexFunc(earlier, func(e *row) bool { return e.name == r.name })
		if i < 0 {
			continue
		}
		r.name = language + ", " + r.name
		r.before, r.control = earlier[i], controls[place]
		r.before.name, r.control.name = r.name+", before", controlOf(r.setup).name
	}
}

// startWorker starts the worker of a source tree with its servers, and returns its loads by language.
func (s *suite) startWorker(root, folder string, loads loadSet, server setup) (languages []string, rows map[string][]*row, stop func(), err error) {
	script := filepath.Join(root, "client", folder, "check.sh")
	if _, err := output(s.ctx, root, script, "tools"); err != nil {
		return nil, nil, nil, fmt.Errorf("%w, because its tools are missing: %w", errMissing, err)
	}
	locks, err := s.start(server)
	if err != nil {
		return nil, nil, nil, err
	}
	cmd := exec.Command(script, "bench")
	cmd.Env = append(os.Environ(), "LOCK_ADDR="+locks.addrs[0], "REDIS_ADDR=", "BENCH_LOADS="+string(loads))
	var redis *service
	if loads == libraryLoads {
		redis, err = s.start(redisWith("Redis"))
		if err == nil {
			cmd.Env = append(cmd.Env, "REDIS_ADDR="+redis.addrs[0])
		} else {
			s.fail("Redis", "for client/"+folder, err)
		}
	}
	w, err := newWorker(s.dir, cmd)
	if err != nil {
		return nil, nil, nil, err
	}
	rows = map[string][]*row{}
	for index := 0; ; index++ {
		fields, err := w.receive(buildTimeout)
		if err != nil {
			w.stop()
			return nil, nil, nil, err
		}
		if len(fields) != 3 {
			return languages, rows, w.stop, nil
		}
		language, name, v := fields[1], fields[2], locks
		if loads == libraryLoads && name != "caddylock" {
			v = redis
		}
		if !slices.Contains(languages, language) {
			languages = append(languages, language)
		}
		rows[language] = append(rows[language], &row{
			setup: setup{name: name, product: v.product}, service: v, generator: w.library(index), warmUps: warmUps[loads][folder],
		})
	}
}

func newWorker(dir string, cmd *exec.Cmd) (w *worker, err error) {
	ours, theirs, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = theirs.Close() }()
	w, cmd.Stdout = &worker{output: ours, messages: bufio.NewScanner(ours)}, theirs
	if w.input, err = cmd.StdinPipe(); err == nil {
		w.process, err = startProcess(dir, cmd)
	}
	return w, err
}

// library returns the generator for the library that was announced at index.
func (w *worker) library(index int) generator {
	return func(s *suite, v *service, callers load.Workload) (turn, error) {
		return func(*load.Histogram) (sample, error) {
			return v.timed(func() (float64, time.Duration, error) { return w.run(index, callers.Connections, s.slice) })
		}, nil
	}
}

func (w *worker) run(index, callers int, d time.Duration) (pairs float64, elapsed time.Duration, err error) {
	if _, err := fmt.Fprintln(w.input, index, callers, max(d.Milliseconds(), 1)); err != nil {
		return 0, 0, err
	}
	fields, err := w.receive(d + patience)
	if err != nil {
		return 0, 0, err
	}
	var seconds float64
	_, err = fmt.Sscan(strings.Join(fields, " "), &pairs, &seconds)
	return pairs, time.Duration(seconds * float64(time.Second)), err
}

// receive returns the fields of the next message.
func (w *worker) receive(timeout time.Duration) ([]string, error) {
	_ = w.output.SetReadDeadline(time.Now().Add(timeout))
	var noise strings.Builder
	for w.messages.Scan() {
		// A build tool may leave the start of a line behind, such as a terminal's escape code.
		if _, message, ok := strings.Cut(w.messages.Text(), "bench\t"); ok {
			return strings.Split(message, "\t"), nil
		}
		fmt.Fprintln(&noise, w.messages.Text())
	}
	return nil, fmt.Errorf("%w:\n%s%s", cmp.Or(w.messages.Err(), errors.New("it has exited")), &noise, w.logged())
}

func (w *worker) stop() {
	_ = w.input.Close()
	select {
	case <-w.Exited():
	case <-time.After(patience):
		w.kill()
	}
	_ = w.output.Close()
}

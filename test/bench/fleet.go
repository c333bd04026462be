package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	fleetTitle = "A fleet"
	// fleetPatience is how long the clients of a fleet may take for one step.
	fleetPatience = 2 * time.Minute
	// nodePause is how long a node pauses. A ping has more time.
	nodePause = 2 * time.Second
)

// A disruption happens to the active node of a fleet. It returns when the clients should call, with the
// node that will serve them and the time of its signal.
type disruption func(*suite, *service) (serving *process, began time.Time, err error)

// fleetEvent is a row of the fleet's table.
type fleetEvent struct {
	name, replication string
	disrupt           disruption
	// resets makes a firewall reset all connections of the clients after the disruption.
	resets bool
	// loaded makes the clients call with short deadlines, from before the disruption until long after it.
	loaded bool
}

// causesRush reports whether the clients may all need new handshakes.
func (e fleetEvent) causesRush() bool { return e.resets || e.replication == "" }

// fleetCost is what one disruption has cost.
type fleetCost struct {
	failedCalls, notBack, lostLocks, lostPlaces, dials, connections int
	nodeTrouble
	pause, serverCPU, clientCPU time.Duration
}

// nodeTrouble is what the nodes have logged. stalls counts their pauses and failed self-checks.
type nodeTrouble struct{ takeovers, stalls int }

// fleet measures what maintenance, a crash, a reset and a pause cost many clients with TLS.
func (s *suite) fleet() {
	core, err := serverCore()
	if err != nil {
		s.fail("the placement on cores", "a fleet", err)
		return
	}
	for _, e := range []fleetEvent{
		{name: "handoff", replication: "quorum", disrupt: takeoverAfter(syscall.SIGTERM)},
		{name: "`kill -9`", replication: "quorum", disrupt: takeoverAfter(syscall.SIGKILL)},
		{name: "reload with a new certificate", replication: "quorum", disrupt: reloadWithNewCertificate},
		{name: "reset of all connections", replication: "quorum", disrupt: keepActive, resets: true},
		{name: "restart of a single node", disrupt: restartActive},
		{name: "pause of a single node, under short deadlines", disrupt: pauseActive, loaded: true},
	} {
		if e.resets && s.quota == 100 && s.only.MatchString(e.name) {
			// The clients' one core would have to keep up with the handshakes of three nodes, and is the limit then.
			s.fail(e.name, "a fleet", fmt.Errorf("%w, because it needs a -quota below 100", errMissing))
			continue
		}
		u := setup{name: e.name, product: initialized, replication: e.replication, core: core}
		s.addFleetRow(u, s.root, e)
		if s.beforeRoot != "" && e.causesRush() {
			mixed := u
			mixed.name += ", with the clients of " + s.against
			s.addFleetRow(mixed, s.beforeRoot, e)
		}
		if before, ok := s.earlier(u); ok {
			s.addFleetRow(before, cmp.Or(s.beforeRoot, s.root), e)
		}
	}
}

// addFleetRow measures the Go client of a source tree. Harm at today's cluster fails the run.
func (s *suite) addFleetRow(u setup, tree string, e fleetEvent) {
	if !s.only.MatchString(u.name) {
		return
	}
	program := filepath.Join(s.dir, "clients-of-"+filepath.Base(tree))
	_, err := output(s.ctx, tree, "go", "build", "-o", program, filepath.Join(s.root, "test", "bench", "fleetclients", "main.go"))
	if err != nil {
		s.fail(u.name, "building the clients", err)
		return
	}
	var c fleetCost
	placementErr := s.apart(func() { c, err = s.measureFleet(u, program, e) })
	if err := errors.Join(err, placementErr); err != nil {
		s.fail(u.name, "a fleet", err)
		return
	}

	t := s.table(fleetTitle, fmt.Sprintf("%d clients, %d%% of a core", s.clients, s.quota),
		"failed calls", "not back", "lost locks", "lost places", "dials", "new connections", "takeovers", "stalls", "pause, s", "server's CPU, s", "clients' CPU, s")
	t.add(u.name, strconv.Itoa(c.failedCalls), strconv.Itoa(c.notBack), strconv.Itoa(c.lostLocks), strconv.Itoa(c.lostPlaces),
		strconv.Itoa(c.dials), strconv.Itoa(c.connections), strconv.Itoa(c.takeovers), strconv.Itoa(c.stalls),
		short(c.pause.Seconds()), short(c.serverCPU.Seconds()), short(c.clientCPU.Seconds()))
	switch {
	case e.loaded && tree == s.root && !u.before:
		if c.lostLocks+c.lostPlaces+c.connections > 0 {
			s.fail(u.name, "a fleet", errors.New("the clients lost locks, places or connections"))
		}
	case u.nodes() == 1 || u.before:
	case e.resets: // The reset lasts as long as a call waits for a server, so calls fail and waiters leave.
		if c.lostLocks+c.takeovers+c.stalls > 0 {
			s.fail(u.name, "a fleet", errors.New("the clients lost locks, or their rush disturbed the nodes"))
		}
	case c.failedCalls+c.lostLocks+c.lostPlaces > 0:
		s.fail(u.name, "a fleet", errors.New("the clients lost calls, locks or places"))
	}
}

func (s *suite) measureFleet(u setup, program string, e fleetEvent) (c fleetCost, err error) {
	defer s.stopServices()
	v, err := s.start(u)
	if err != nil {
		return c, err
	}
	w, err := newWorker(s.dir, exec.Command("sh", "-aec", `. "$1"; shift; exec "$@"`, "sh", v.teamFile,
		program, fmt.Sprint("-clients=", s.clients), fmt.Sprint("-firewall=", e.resets)))
	if err != nil {
		return c, err
	}
	defer w.stop()
	defer w.kill() // The clients may be in the middle of a step.
	if _, err := w.fleetStep("connect"); err != nil {
		return c, err
	}
	if err := v.throttle(s.quota); err != nil {
		return c, err
	}

	if e.loaded {
		if _, err := w.fleetStep("load"); err != nil {
			return c, err
		}
	}

	troubleBefore := v.trouble()
	before, err := cpuTimes(append([]*process{w.process}, v.processes...)...)
	if err != nil {
		return c, err
	}
	serving, began, err := e.disrupt(s, v)
	if err != nil {
		return c, err
	}
	if e.resets {
		if _, err := w.fleetStep("reset"); err != nil {
			return c, err
		}
	}
	if _, err := w.fleetStep("call"); err != nil {
		return c, err
	}
	c.pause = time.Since(began)
	after, err := cpuTimes(w.process, serving)
	if err != nil {
		return c, err
	}
	c.serverCPU, c.clientCPU = after[serving]-before[serving], after[w.process]-before[w.process]

	counts, err := w.fleetStep("release")
	if err != nil {
		return c, err
	}
	for p, now := range v.trouble() {
		if earlier, ok := troubleBefore[p]; ok { // The start of a new process is no takeover.
			c.takeovers += now.takeovers - earlier.takeovers
		}
		c.stalls += now.stalls - troubleBefore[p].stalls
	}
	_, err = fmt.Sscan(counts, &c.failedCalls, &c.notBack, &c.lostLocks, &c.lostPlaces, &c.dials, &c.connections)
	return c, err
}

// trouble returns what each node has logged since its start.
func (v *service) trouble() map[*process]nodeTrouble {
	trouble := map[*process]nodeTrouble{}
	for _, p := range v.processes {
		log := p.logged()
		count := func(event string) int { return strings.Count(log, `"event":"`+event+`"`) }
		trouble[p] = nodeTrouble{takeovers: count("became-active"), stalls: count("paused") + count("own-address-silent")}
	}
	return trouble
}

// fleetStep has the command fleetclients take a step, and returns its counts.
func (w *worker) fleetStep(step string) (string, error) {
	if _, err := fmt.Fprintln(w.input, step); err != nil {
		return "", err
	}
	fields, err := w.receive(fleetPatience)
	if err != nil {
		return "", fmt.Errorf("waiting for the clients to %s: %w", step, err)
	}
	return fields[0], nil
}

func cpuTimes(processes ...*process) (times map[*process]time.Duration, err error) {
	times = map[*process]time.Duration{}
	for _, p := range processes {
		times[p], err = p.cpuTime()
		if err != nil {
			return nil, err
		}
	}
	return times, nil
}

// takeoverAfter signals the active node, and waits until another is active.
func takeoverAfter(signal syscall.Signal) disruption {
	return func(s *suite, v *service) (*process, time.Time, error) {
		return s.awaitLogged(v.processes[1:], `"event":"became-active"`, func() error { return v.active().Cmd.Process.Signal(signal) })
	}
}

func keepActive(_ *suite, v *service) (*process, time.Time, error) {
	return v.active(), time.Now(), nil
}

func pauseActive(_ *suite, v *service) (*process, time.Time, error) {
	began := time.Now()
	if err := v.active().freeze(); err != nil {
		return nil, began, err
	}
	time.Sleep(nodePause)
	return v.active(), began, v.active().thaw()
}

func reloadWithNewCertificate(s *suite, v *service) (*process, time.Time, error) {
	if _, err := output(s.ctx, v.dir, v.executable, "lock", "renew-certs", "--dir", v.initDir()); err != nil {
		return nil, time.Time{}, err
	}
	return s.awaitLogged(v.processes[:1], "successfully reloaded config", v.active().reload)
}

// awaitLogged calls cause, and returns the first of the nodes that logs a text after that.
func (s *suite) awaitLogged(nodes []*process, text string, cause func() error) (node *process, began time.Time, err error) {
	known := map[*process]int{}
	for _, p := range nodes {
		known[p] = strings.Count(p.logged(), text)
	}
	began = time.Now()
	if err := cause(); err != nil {
		return nil, began, err
	}
	err = nodes[0].await(s.ctx, func(context.Context) error {
		for _, node = range nodes {
			if strings.Count(node.logged(), text) > known[node] {
				return nil
			}
		}
		return fmt.Errorf("no node has logged %s", text)
	})
	return node, began, err
}

// restartActive stops the node and starts it again, without waiting until it listens.
func restartActive(s *suite, v *service) (*process, time.Time, error) {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	began := time.Now()
	if err := stopActive(ctx, v); err != nil {
		return nil, began, err
	}
	if err := v.startAgain(0); err != nil {
		return nil, began, err
	}
	return v.active(), began, v.throttle(s.quota)
}

package session_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
)

// matrix sends every request for every combination of client, rights and holder, and compares the
// replies with a model. The tests differ in the event between the acquires and the requests.
type matrix struct {
	t *testing.T
	// clients are anonymous, known to the strict rules, or unknown to them. The last two kinds each
	// appear with an access token and with a certificate.
	clients []*batchClient
	// holders acquire the locks. The nil holder leaves its keys free.
	holders []*batchClient
	// cells are the keys that each client sends requests for. queues are the keys that it waits
	// for.
	cells, queues map[*batchClient][]*cell
	// strict reports whether the node under test has the strict rules.
	strict bool
	// active is the address of the active node if the node under test is a standby.
	active string
}

// cell is one combination, which has its own key.
type cell struct {
	keyRule
	modelLock
	key string
	// tag is the tag of the last acquire.
	tag int
}

func newMatrix(t *testing.T) *matrix {
	t.Helper()
	t.Parallel()
	m := &matrix{t: t, cells: make(map[*batchClient][]*cell), queues: make(map[*batchClient][]*cell)}
	m.clients = []*batchClient{{}, {token: teamA}, {certificate: teamA}, {token: former}, {certificate: former}}
	m.holders = []*batchClient{{}, {token: teamA}, {token: teamB}, {token: former}, nil}
	for i, a := range append(m.clients, m.holders[:4]...) {
		a.t, a.id = t, fmt.Sprintf("client%010d", i)
		a.nextTag(len(keyRules())) // for the acquires that wait
	}
	for i, a := range m.clients {
		for _, r := range keyRules() {
			for j := range m.holders {
				m.cells[a] = append(m.cells[a], &cell{keyRule: r, modelLock: modelLock{token: "1"}, tag: 1, key: fmt.Sprint(r.prefix(), i, "/", j)})
			}
			m.queues[a] = append(m.queues[a], &cell{keyRule: r, key: fmt.Sprint(r.prefix(), i, "/line")})
		}
	}
	return m
}

// principal returns the identity of a under the current rules.
func (m *matrix) principal(a *batchClient) principal {
	if m.strict && a.token+a.certificate == former {
		return principal{anonymous, a.token == former}
	}
	return principal{a.token + a.certificate, false}
}

func (m *matrix) rights(a *batchClient, c *cell) rights {
	if m.strict {
		return c.keyRule.rights(m.principal(a))
	}
	return "arq"
}

// ask sends request for each cell and compares the replies with the model.
func (m *matrix) ask(a *batchClient, request string, cells []*cell) {
	m.t.Helper()
	lines, first := make([]string, len(cells)), a.nextTag(len(cells))
	for i, c := range cells {
		lines[i] = c.fill(request, first+i)
		if request[0] == 'A' {
			c.tag = first + i
		}
	}
	a.send(lines...)
	m.compare(a, request, cells, a.receiveAll(first, len(cells)))
}

// fill replaces the upper-case placeholders in request.
func (c *cell) fill(request string, tag int) string {
	for _, word := range [][2]string{{"TAG", strconv.Itoa(tag)}, {"GRANT", strconv.Itoa(c.tag)}, {"TOKEN", c.token}, {"KEY", c.key}} {
		request = strings.Replace(request, word[0], word[1], 1)
	}
	return request
}

func (m *matrix) compare(a *batchClient, request string, cells []*cell, answers []outcome) {
	m.t.Helper()
	sender, wrong := m.principal(a), 0
	for i, c := range cells {
		got, want := answers[i], c.answer(request[0], strings.Contains(request, "TOKEN"), sender, m.rights(a, c))
		switch {
		case a.rejected:
			want = "need-hello"
		case m.active != "":
			want = "moved to " + m.active
		}
		if got.result != want {
			if wrong++; wrong < 5 {
				m.t.Errorf("%+v sent %q for %s in state %+v: got %q, want %q", sender, request, c.key, c.modelLock, got.result, want)
			}
		}
		switch {
		case got.token != "":
			c.modelLock = modelLock{true, sender.identity, got.token}
		case request[0] == 'R' && got.result == "done":
			c.held = false
		}
	}
}

// acquireLocks lets the holders acquire their cells where permitted. team-b also acquires the keys
// in queues.
func (m *matrix) acquireLocks(n *hosttest.ClusterNode) {
	m.t.Helper()
	for j, h := range m.holders[:4] {
		h.connect(n)
		var cells []*cell
		for _, a := range m.clients {
			for i := j; i < len(m.cells[a]); i += len(m.holders) {
				cells = append(cells, m.cells[a][i])
			}
			if h.token == teamB {
				cells = append(cells, m.queues[a]...)
			}
		}
		m.ask(h, "A#TAG 3600 try KEY", cells)
	}
}

// wait sends the acquires that wait.
func (m *matrix) wait(a *batchClient) {
	lines := make([]string, len(m.queues[a]))
	for i, c := range m.queues[a] {
		lines[i] = fmt.Sprintf("A#%d 3600 600 %s", i+1, c.key)
	}
	a.send(lines...)
	a.catchUp()
}

// free force-releases the keys in queues and checks which waiters get them.
func (m *matrix) free(n *hosttest.ClusterNode) {
	m.t.Helper()
	for _, a := range m.clients {
		for _, c := range m.queues[a] {
			var token uint64
			_, _ = fmt.Sscan(c.token, &token)
			if _, err := n.Node.ForceRelease(c.key, token); err != nil {
				m.t.Fatal(err)
			}
			c.held = false
		}
		m.compare(a, "A", m.queues[a], a.receiveAll(1, len(m.queues[a])))
	}
}

// askAll sends every kind of request, with the key's last token and with a wrong one.
func (m *matrix) askAll() {
	m.t.Helper()
	for _, a := range m.clients {
		for _, request := range []string{
			"C#TAG GRANT KEY", "Q#TAG KEY", "A#TAG 3600 try KEY", "A#TAG 3600 0.001 KEY",
			"K#TAG 1 3600 KEY", "R#TAG 1 KEY", "K#TAG TOKEN 3600 KEY", "R#TAG TOKEN KEY", "R#TAG TOKEN KEY",
			"A#TAG 3600 try KEY", "Q#TAG KEY", "K#TAG TOKEN 3600 KEY", "A#TAG 3600 try KEY", "R#TAG TOKEN KEY",
		} {
			m.ask(a, request, m.cells[a])
		}
		m.leave(a)
	}
}

// leave pings and then gives up the client's connection. Neither needs a right.
func (m *matrix) leave(a *batchClient) {
	m.t.Helper()
	a.catchUp()
	tag, want := a.nextTag(1), "done"
	if a.rejected {
		want = "need-hello"
	}
	a.send(fmt.Sprintf("X#%d %d", tag, a.number))
	if got := a.receiveAll(tag, 1); got[0].result != want {
		m.t.Errorf("%+v gave up its connection: got %q, want %q", m.principal(a), got[0].result, want)
	}
}

// reload replaces the access rules of n.
func reload(n *hosttest.ClusterNode, rules *access.Rules) {
	n.Options.Access = rules
	n.Node.Reconfigure(n.Settings())
}

// connect reconnects the clients and checks which hellos are accepted.
func (m *matrix) connect(n *hosttest.ClusterNode) {
	m.t.Helper()
	for _, a := range m.clients {
		a.connect(n)
		if a.rejected != m.principal(a).unknown {
			m.t.Errorf("%+v: rejected = %t, want the opposite", m.principal(a), a.rejected)
		}
	}
}

// enqueue connects the clients and queues them behind team-b. After a restart or on another node,
// this resends the same acquires.
func (m *matrix) enqueue(n *hosttest.ClusterNode) {
	m.t.Helper()
	m.connect(n)
	for _, a := range m.clients {
		m.wait(a)
	}
}

// patientWith sets the rules, and a failure timeout so long that a slow machine causes neither a
// failover nor buffered requests.
func patientWith(rules *access.Rules) func(*replication.Options) {
	return func(o *replication.Options) { o.Access, o.FailureTimeout = rules, 20*time.Second }
}

func TestRightsMatrixOnSingleNode(t *testing.T) {
	m := newMatrix(t)
	m.strict = true
	n := hosttest.StartCluster(t, 1, patientWith(strictRules()))[0]
	m.connect(n)
	m.acquireLocks(n)
	m.askAll()
}

func TestRightsMatrixAfterReload(t *testing.T) {
	m := newMatrix(t)
	n := hosttest.StartCluster(t, 1, patientWith(openRules()))[0]
	m.acquireLocks(n)
	m.enqueue(n)
	reload(n, strictRules())
	m.strict = true
	m.free(n)
	m.askAll()
	for _, h := range m.holders[:4] {
		h.catchUp() // The holders must still be connected.
	}
}

func TestRightsMatrixAfterRestart(t *testing.T) {
	m := newMatrix(t)
	n := hosttest.StartCluster(t, 1, patientWith(openRules()))[0]
	m.acquireLocks(n)
	m.enqueue(n)
	n.Stop()
	n.Options.Access, m.strict = strictRules(), true
	n.Start()
	hosttest.AwaitSettled(t, n)
	m.enqueue(n)
	m.free(n)
	m.askAll()
}

// twoNodes starts an active node with the open rules and a standby with the strict ones.
func (m *matrix) twoNodes() (active, standby *hosttest.ClusterNode) {
	m.t.Helper()
	nodes := hosttest.NewCluster(m.t, 2, patientWith(openRules()))
	nodes[1].Options.Access = strictRules()
	nodes[0].Start()
	nodes[1].Start()
	hosttest.AwaitSettled(m.t, nodes[0], nodes[1])
	m.acquireLocks(nodes[0])
	m.enqueue(nodes[0])
	poll.Until(m.t, "the standby has all locks", func() bool {
		return nodes[0].Node.Status().Position == nodes[1].Node.Status().Position
	})
	return nodes[0], nodes[1]
}

func TestRightsMatrixAfterFailover(t *testing.T) {
	m := newMatrix(t)
	active, standby := m.twoNodes()
	active.Kill()
	hosttest.AwaitSettled(t, standby)
	m.strict = true
	m.enqueue(standby)
	m.free(standby)
	m.askAll()
}

func TestRightsMatrixAfterHandoff(t *testing.T) {
	m := newMatrix(t)
	active, standby := m.twoNodes()
	if _, err := active.Node.Handoff(t.Context(), replication.HandoffRequest{Keep: time.Hour}); err != nil {
		t.Fatal(err)
	}
	hosttest.AwaitSettled(t, standby)
	m.strict = true
	m.enqueue(standby)
	m.free(standby)
	m.askAll()
}

// A standby redirects regardless of its rules. The active node applies its own.
func TestRightsMatrixOnStandby(t *testing.T) {
	m := newMatrix(t)
	active, standby := m.twoNodes()
	m.active, m.strict = active.Addr, true
	m.connect(standby)
	m.askAll()
	reload(active, strictRules())
	reload(standby, openRules())
	m.strict = false
	m.connect(standby)
	m.askAll()
	m.active, m.strict = "", true
	m.connect(active)
	m.askAll()
}

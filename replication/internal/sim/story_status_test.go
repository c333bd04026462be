package sim

import (
	"cmp"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication"
)

// This file has the story steps that check a node's role, locks, counters and log.

func (s *story) areInSync(args []string) {
	var want []string
	if args[0] != "nobody" {
		want = s.addrs(args[0])
	}
	if got := s.active().proc.node.Status().Synced; !slices.Equal(got, want) {
		s.fail("in sync: %v, want %v", got, want)
	}
}

func (s *story) hasRole(args []string) {
	if got := s.running(args[0]).node.Status().Role; string(got) != args[1] {
		s.fail("%s has the role %s, want %s", args[0], got, args[1])
	}
}

func (s *story) hasStopped(args []string) {
	if s.node(args[0]).proc != nil {
		s.fail("%s is still running", args[0])
	}
}

func (s *story) reportsStorage(args []string) {
	if got := s.running(args[0]).node.Status().StorageError; (got != "") != (args[1] == "a") {
		s.fail("storage error of %s: got %q, want %s failure", args[0], got, args[1])
	}
}

// reportsTrouble checks the problem that a node's status shows for a peer.
func (s *story) reportsTrouble(args []string) {
	name, want := cmp.Or(args[1], args[2]), args[3]
	peers := s.running(args[0]).node.Status().Peers
	i := slices.IndexFunc(peers, func(p replication.Peer) bool { return p.Address == addr(name) })
	if i < 0 {
		s.fail("%s does not list %s", args[0], name)
	}
	if got := peers[i].Trouble; !strings.Contains(got, want) || want == "" && got != "" {
		s.fail("trouble with %s: got %q, want %q", name, got, want)
	}
}

func (s *story) standbyWasDisconnected(args []string) {
	reasons := map[string]sometimes{"lagging": sometimesStandbyLagged, "stalling": sometimesStandbyStalled}
	if s.w.counts[reasons[args[0]]] == 0 {
		s.fail("no standby was disconnected for %s", args[0])
	}
}

func (s *story) counts(args []string) {
	node := s.running(args[0]).node
	stats, moves := node.Stats(), node.Status().Moves
	var got int
	switch args[2] {
	case "lock", "locks":
		got = stats.Held
	case "waiter", "waiters":
		got = stats.Waiting
	case "conflict", "conflicts":
		got = int(stats.Conflicts)
	case "failover", "failovers":
		got = int(moves.Failovers.Count)
	case "handoff", "handoffs":
		got = int(moves.Handoffs.Count)
	case "failed handoff", "failed handoffs":
		got = int(moves.FailedHandoffs)
	case "unreceived entry", "unreceived entries":
		got = int(moves.Unreceived)
	default:
		s.fail("there is no counter of %s", args[2])
	}
	if got != s.number(args[1]) {
		s.fail("%s counts %d %s, want %s", args[0], got, args[2], args[1])
	}
}

// logEvent is an event in the log of a host.
type logEvent struct {
	host *host
	name string
}

// logs checks that a node has logged an event since the story last asked for it.
func (s *story) logs(args []string) {
	event := logEvent{s.node(args[0]), args[1]}
	if got := s.logged[event]; args[2] == "" && got == 0 || args[2] != "" && got != s.number(args[2]) {
		s.fail("%s has logged %s %d times, want %s", args[0], args[1], got, cmp.Or(args[2], "at least 1"))
	}
	delete(s.logged, event)
}

func (s *story) doesNotLog(args []string) { s.logs([]string{args[0], args[1], "0"}) }

func (s *story) logsOnce(args []string) { s.logs([]string{args[0], args[1], "1"}) }

// areActive checks that exactly the named nodes are deciding.
func (s *story) areActive(args []string) {
	var active []string
	for _, h := range s.w.hosts {
		if h.proc != nil && h.proc.node.Serving() {
			active = append(active, h.name)
		}
	}
	want := names(args[0])
	if args[0] == "nobody" {
		want = nil
	}
	if !slices.Equal(active, want) {
		s.fail("active nodes: got %v, want %v", active, want)
	}
}

func (s *story) follows(args []string) {
	if st := s.running(args[0]).node.Status(); st.Active != addr(args[1]) || st.Position.SyncingGeneration != 0 {
		s.fail("status of %s: got %+v, want a complete copy from %s", args[0], st, args[1])
	}
}

// inventory returns the locks of the named node, or of the active node if name is empty.
func (s *story) inventory(name string) *inventory {
	if name == "" {
		name = s.active().name
	}
	p := s.running(name)
	if inv := s.inventories[p]; inv == nil || inv.at != s.w.now {
		s.inventories[p] = takeInventory(p)
	}
	return s.inventories[p]
}

// clientIDs returns the IDs of a list of callers.
func (s *story) clientIDs(list string) (ids []string) {
	if list == "nobody" {
		return nil
	}
	for _, name := range names(list) {
		ids = append(ids, s.caller(name).id())
	}
	return ids
}

// holds checks a key's holders and the order of their tokens.
func (s *story) holds(args []string) {
	var holding []string
	for _, h := range s.inventory(args[2]).held[args[1]] {
		holding = append(holding, h.client)
	}
	if want := s.clientIDs(args[0]); !slices.Equal(holding, want) {
		s.fail("holders of %s: got %v, want %v", args[1], holding, want)
	}
}

// waitFor checks a key's waiters and their order.
func (s *story) waitFor(args []string) {
	var waiting []string
	for _, a := range s.inventory(args[2]).queue[args[1]] {
		waiting = append(waiting, a.client)
	}
	if want := s.clientIDs(args[0]); !slices.Equal(waiting, want) {
		s.fail("waiters for %s: got %v, want %v", args[1], waiting, want)
	}
}

// reportsConflict checks that a node has logged a conflict, and consumes that report.
func (s *story) reportsConflict(args []string) {
	h := s.node(args[0])
	want := conflict{args[1], s.expand(args[2]), s.expand(args[3])}
	i := slices.Index(h.conflicts, want)
	if i < 0 {
		s.fail("%s has reported %+v, want %+v", h.name, h.conflicts, want)
	}
	h.conflicts = slices.Delete(h.conflicts, i, i+1)
}

func (s *story) doesNotRestore(args []string) {
	if h := s.node(args[0]); !slices.Equal(h.notRestored, names(args[1])) {
		s.fail("locks that %s did not restore: got %v, want %s", h.name, h.notRestored, args[1])
	}
}

func (s *story) reportsNoMore(args []string) {
	if h := s.node(args[0]); len(h.conflicts) > 0 {
		s.fail("%s has also reported %+v", h.name, h.conflicts)
	}
}

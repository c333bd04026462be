package sim

import "slices"

// The steps of a story that compare a node's status, counters and log.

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
		s.fail("%s still runs", args[0])
	}
}

func (s *story) reportsStorage(args []string) {
	if got := s.running(args[0]).node.Status().StorageError; (got != "") != (args[1] == "a") {
		s.fail("%s reports the storage failure %q", args[0], got)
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
		s.fail("%s has logged %s %d times", args[0], args[1], got)
	}
	delete(s.logged, event)
}

func (s *story) doesNotLog(args []string) { s.logs([]string{args[0], args[1], "0"}) }

func (s *story) logsOnce(args []string) { s.logs([]string{args[0], args[1], "1"}) }

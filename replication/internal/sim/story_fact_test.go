package sim

import "github.com/caddylock/caddylock/replication/internal/oplog"

// No decision of this release has a fact, so these steps stand in for a later release.

// recordsFact adds an entry with a fact to a node's log. It releases a free key, so no copy changes.
func (s *story) recordsFact(args []string) {
	entry := oplog.Entry{Kind: oplog.Released, Key: []byte("jobs/free"), Token: 1}
	entry.Facts = oplog.AppendFact(nil, "colour", []byte("red"))
	encoded := oplog.Encoded{Bytes: oplog.AppendEntry(nil, &entry), Count: 1}

	p := s.running(args[0])
	p.call(func() { p.node.Parts().Sender.Record(nil, encoded, false) })
}

func (s *story) noteFacts(to *host, frame []byte) {
	if oplog.Kind(frame[0]) != oplog.Entries {
		return
	}

	entries, err := oplog.ReadEntries(frame[1:])
	if err == nil && oplog.HasFacts(entries.Raw) {
		s.sentFact[to] = true
	}
}

func (s *story) wasSentFact(args []string) {
	got, want := s.sentFact[s.node(args[0])], args[1] == "a"
	if got != want {
		s.fail("%s was sent a fact: %t, want %t", args[0], got, want)
	}
}

package sim

import "github.com/caddylock/caddylock/replication/internal/oplog"

// recordsFact adds an entry with an unknown fact to a node's log. It releases a free key, so no copy changes.
func (s *story) recordsFact(args []string) {
	entry := oplog.Entry{Kind: oplog.Released, Key: []byte("jobs/free"), Token: 1}
	entry.Facts = oplog.AppendFact(nil, "colour", []byte("red"))
	encoded := oplog.Encoded{Bytes: oplog.AppendEntry(nil, &entry), Count: 1}

	p := s.running(args[0])
	p.call(func() { p.node.Parts().Sender.Record(nil, encoded, false) })
}

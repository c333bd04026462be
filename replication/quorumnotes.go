package replication

import (
	"encoding/binary"
	"errors"
	"io/fs"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/quorum"
	"github.com/caddylock/caddylock/replication/journal"
)

// Two notes beside the journal have the ID of a quorum.
const (
	// memberNote names the quorum that this node belongs to. It keeps a node whose log is damaged from
	// serving alone.
	memberNote = "quorum"
	// endedNote names the last quorum that this node has left. Without it, a member that missed the end
	// could not tell this node from one that has lost its disk.
	endedNote = "ended-quorum"
)

// unknownQuorum stands for the ID of a quorum whose log and note are both unusable. Every real ID is
// greater.
const unknownQuorum = 1

// readQuorumNote returns 0 if the note is missing.
func (n *Node) readQuorumNote(name string) uint64 {
	note, err := journal.ReadNote(n.parts.Dir, name)
	switch {
	case len(note) == 8:
		return binary.LittleEndian.Uint64(note)
	case err != nil && name == memberNote:
		return unknownQuorum
	}
	return 0
}

func (n *Node) writeQuorumNote(name string, id uint64) error {
	return journal.WriteNote(n.parts.Dir, name, binary.LittleEndian.AppendUint64(nil, id))
}

// rememberMembership does nothing if the node has left that quorum meanwhile.
func (n *Node) rememberMembership(q *quorum.Engine, id uint64) {
	n.notesMu.Lock()
	defer n.notesMu.Unlock()
	if n.engine() == q && id != n.priority.EndedQuorum() {
		_ = n.writeQuorumNote(memberNote, id) // The journal reports a failing disk.
	}
}

func (n *Node) rememberEndedQuorum(id uint64) {
	n.notesMu.Lock()
	defer n.notesMu.Unlock()
	n.priority.SetEndedQuorum(id)
	err := n.writeQuorumNote(endedNote, id)
	if removeErr := n.parts.Dir.Remove(memberNote); !errors.Is(removeErr, fs.ErrNotExist) {
		err = errors.Join(err, removeErr)
	}
	if err != nil {
		n.env.Log().Warn("cannot record the end of the quorum: a node that missed it may need a recovery", zap.String("event", "quorum-end-not-stored"), zap.Error(err))
	}
}

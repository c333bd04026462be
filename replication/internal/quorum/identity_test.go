package quorum_test

import (
	"encoding/binary"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum"
)

// A barred node's heartbeats hide its Raft ID, but a peer may have sent its request before it heard them.
func TestBarredLogAnswersNoRequestForItsVote(t *testing.T) {
	t.Parallel()
	for name, isBarred := range map[string]bool{"barred": true, "not barred": false} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, env.Sizes{})
			var cluster uint64
			ids, votes := make(map[*host]uint64), 0
			const term = 100
			w.passes = func(from, to *host, r quorum.Received) bool {
				cluster, ids[to] = r.Cluster, r.Message.GetTo()
				if from == w.c && is(r, pb.MsgVoteResp) && r.Message.GetTerm() == term {
					votes++
				}
				return w.a.node != nil // No leader follows the first, because its followers would ignore the request.
			}
			w.run(timeout)

			w.a.kill()
			w.c.kill()
			if isBarred {
				w.c.disk.Put("unsaved-locks", []byte("damaged"))
			}
			w.c.start()
			w.run(2 * timeout)

			request, err := proto.Marshal(&pb.Message{
				Type: new(pb.MsgVote), From: new(ids[w.b]), To: new(ids[w.c]), Term: new(uint64(term)), LogTerm: new(uint64(term - 1)),
			})
			if err != nil {
				t.Fatal(err)
			}
			w.c.linkTo(w.b).deliver(append(binary.BigEndian.AppendUint64([]byte{'R'}, cluster), request...))
			w.run(timeout / 2)
			if (votes == 0) != isBarred {
				t.Errorf("the node has answered %d times", votes)
			}
		})
	}
}

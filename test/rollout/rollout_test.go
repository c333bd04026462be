//go:build unix

package rollout

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/languages"
)

var enabled = flag.Bool("rollout.run", false, "deploy the examples")

// team precedes the keys on the server. The replicas' output and variables leave it out.
const team = "billing/"

var keys = []string{"leader", "export"}

// finalRows has, for each key, the rows that a replica still writes after it was told to stop.
type finalRows map[string]int

// rowsWithinClose can be written in the 5 seconds for which a closing client waits, with a margin.
const rowsWithinClose = 12

// The replicas stop at once, ignore the signal for a while, and ignore it for longer than a
// closing client waits. The last one only replaces the one before it.
var replicas = []finalRows{{}, {"leader": 4, "export": rowsWithinClose}, {"export": 32}, {}}

func TestNoReplicaWritesAfterARivalsGrant(t *testing.T) {
	if !*enabled {
		t.Skip("needs -rollout.run")
	}
	server := buildServer(t)
	for _, language := range languages.All {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			command := languages.Check(t, "../../client/"+language, "example")
			d := newDeployment(t, server, strings.Split(strings.TrimSpace(command), "\t"))
			defer d.checkOrder()
			old := d.start(replicas[0])
			for i, next := range replicas[1:] {
				old = d.replace(old, replicas[i], next)
			}
			for _, key := range keys {
				d.awaitWriter(key)
			}
		})
	}
}

// replace starts a new replica and stops the old one. A rival is first in the queue of each key,
// so it is granted the key at the very moment at which the old replica gives it up.
func (d *deployment) replace(old *process, final, next finalRows) *process {
	tokens, granted := map[string]uint64{}, make(chan error, len(keys))
	for _, key := range keys {
		tokens[key] = d.awaitWriter(key)
		go func() { granted <- d.writeAsRival(key) }()
		d.await("the rival waits for "+key, func() bool { return d.query(key).Waiters == 1 })
	}
	replica := d.start(next)
	d.await("the new replica campaigns", func() bool { return d.query("leader").Waiters == 2 })

	before := len(d.writes())
	d.must(old.cmd.Process.Signal(syscall.SIGTERM))
	d.await("the old replica exits", old.exited.Load)
	for key, token := range tokens {
		if final[key] <= rowsWithinClose && d.query(key).Token == token {
			d.t.Errorf("the replica with the final rows %v has left %s to its lease", final, key)
		}
		if rows := count(d.writes()[before:], write{key, token}); rows < min(final[key], rowsWithinClose) {
			d.t.Errorf("the replica with the final rows %v wrote only %d rows of %s", final, rows, key)
		}
	}
	for range keys {
		d.must(<-granted)
	}
	return replica
}

func (d *deployment) writeAsRival(key string) error {
	ctx, cancel := context.WithTimeout(d.t.Context(), 2*patience)
	defer cancel()
	return d.rival.Do(ctx, team+key, func(ctx context.Context) error {
		_, err := fmt.Fprintf(d.log, "the rival is writing %s with token %d\n", key, client.TokenFrom(ctx))
		return err
	})
}

// awaitWriter waits until a replica holds the key and has written with it, and returns its token.
func (d *deployment) awaitWriter(key string) (token uint64) {
	d.await("a replica writes "+key, func() bool {
		token = d.query(key).Token
		return count(d.writes(), write{key, token}) > 1 // The rival writes only once.
	})
	return token
}

// checkOrder fails if a write follows one with a greater token.
func (d *deployment) checkOrder() {
	greatest, late := map[string]uint64{}, map[write]int{}
	for _, w := range d.writes() {
		if w.token < greatest[w.key] {
			late[w]++
		}
		greatest[w.key] = max(greatest[w.key], w.token)
	}
	for w, rows := range late {
		d.t.Errorf("%d writes of %s with token %d came after a rival's grant", rows, w.key, w.token)
	}
}

func count(writes []write, wanted write) (n int) {
	for _, w := range writes {
		if w == wanted {
			n++
		}
	}
	return n
}

//go:build !race

// Under the race detector, sync.Pool drops items at random.

package client_test

import (
	"bytes"
	"context"
	"net"
	"reflect"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// grantAll is a server that grants every request. It does not allocate, so a test measures only the
// client's allocations.
func grantAll(sock net.Conn) {
	in, out := make([]byte, wire.MaxLine), make([]byte, 0, wire.MaxLine)
	var request wire.Request
	for token := uint64(1); ; token++ {
		n, err := sock.Read(in)
		if err != nil {
			return
		}
		out = out[:0]
		for line := range bytes.Lines(in[:n]) {
			if wire.ParseRequest(bytes.TrimSuffix(line, []byte("\n")), &request) != nil {
				return
			}
			reply := wire.Reply{Kind: wire.Kind(request.Op), Tag: request.Tag, Key: request.Key, Token: request.Token}
			switch request.Op {
			case wire.OpHello:
				reply.Role, reply.Active, reply.Generation = wire.RoleActive, []byte("-"), 1
			case wire.OpCan:
				reply.Text = []byte(wire.ServerAbilities)
			case wire.OpAcquire:
				reply.Token = token
			}
			out = wire.AppendReply(out, &reply)
		}
		if _, err := sock.Write(out); err != nil {
			return
		}
	}
}

// This test counts allocations, so it must not run in parallel.
func TestAcquireAndReleaseAllocateOnlyTheLock(t *testing.T) {
	c, err := newClient(t, []string{nodeA}, client.WithDialer(func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go grantAll(theirs)
		return ours, nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	ctx := t.Context()
	opts := []client.LockOption{client.WithLease(client.DefaultLease), client.Shared()}
	for n := range len(opts) + 1 {
		allocs := testing.AllocsPerRun(5000, func() {
			lock, err := c.Acquire(ctx, "orders/42", opts[:n]...)
			if err == nil {
				err = lock.Release(ctx)
			}
			if err != nil {
				t.Fatal(err)
			}
		})
		if allocs != 1 {
			t.Errorf("got %v allocations per pair with %d options, want 1", allocs, n)
		}
	}
	if size := reflect.TypeFor[client.Lock]().Size(); size > 240 {
		t.Errorf("a Lock has %d bytes, want it to fit the allocator's size class of 240", size)
	}
	if err := c.Close(ctx); err != nil {
		t.Error(err)
	}
}

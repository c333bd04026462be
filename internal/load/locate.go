package load

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// locate returns the address of the node that has just granted lock. A node's own claim to be
// active is not enough, because a partitioned node also makes it. locate asks all nodes at once, so
// a frozen one does not delay it. Its error matches [client.ErrUnavailable].
func (f *Follower) locate(ctx context.Context, lock *client.Lock) (string, error) {
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, client.DefaultDialTimeout)
	defer cancel()
	answers := make(chan client.AddrError, len(f.service.Addrs))
	for _, addr := range f.service.Addrs {
		asking.Go(func() {
			err := f.renewAt(ctx, addr, lock)
			if moved, ok := errors.AsType[*MovedError](err); ok && !slices.Contains(f.service.Addrs, moved.Addr) {
				addr, err = moved.Addr, f.renewAt(ctx, moved.Addr, lock)
			}
			answers <- client.AddrError{Addr: addr, Err: err}
		})
	}
	var failures client.UnavailableError
	for range f.service.Addrs {
		answer := <-answers
		if answer.Err == nil {
			return answer.Addr, nil
		}
		failures.Addrs = append(failures.Addrs, answer)
	}
	return "", &failures
}

// renewAt renews lock on a new connection to addr. Unlike a query, that needs no extra right.
func (f *Follower) renewAt(ctx context.Context, addr string, lock *client.Lock) error {
	conn, err := f.service.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	keep := wire.Request{Op: wire.OpKeep, Token: lock.Token(), Lease: client.DefaultLease, Key: []byte(lock.Key())}
	if _, err := conn.Write(wire.AppendRequest(nil, &keep)); err != nil {
		return err
	}
	line, _, err := bufio.NewReaderSize(conn, wire.MaxLine).ReadLine()
	if err != nil {
		return err
	}
	var reply wire.Reply
	if err := wire.ParseReply(line, &reply); err != nil {
		return fmt.Errorf("reading the reply %q: %w", line, err)
	}
	if reply.Kind == wire.KindError || reply.Kind == wire.KindMoved {
		return refusal(&reply)
	}
	return nil
}

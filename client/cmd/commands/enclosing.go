package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/supervisor"
)

const (
	// enclosingVariable lists the locks of all runs around a process. LOCK_KEY and LOCK_TOKEN would
	// not do, because they describe only the nearest run, and not whether it shares its key.
	enclosingVariable = "LOCK_ENCLOSING"
	// enclosingFormat is one entry: the token, the limit on holders, the key, and the run's session,
	// process and servers. Commas separate the entries.
	enclosingFormat = "%d:%d:%x:%d:%d:%x"
)

var errEnclosed = errors.New("held by an enclosing run, which waits for this command; locks are not reentrant, so take the key only once, or start a job that is meant to run later with setsid")

// enclosingLock is a lock that a run around this process has acquired. It may have ended since, or
// belong to other servers.
type enclosingLock struct {
	key        string
	token      uint64
	maxHolders int
	// process is the ID of the run, and servers is its connection's checksum.
	process int
	servers uint32
}

// withEnclosing sets LOCK_ENCLOSING to its outer value, followed by locks.
func withEnclosing(environ []string, outer string, locks []*client.Lock, maxHolders int, servers uint32) []string {
	session, _ := supervisor.Session()
	list := outer
	for _, lock := range locks {
		list += "," + fmt.Sprintf(enclosingFormat, lock.Token(), maxHolders, lock.Key(), session, os.Getpid(), servers)
	}
	environ = slices.DeleteFunc(slices.Clone(environ), sets(enclosingVariable))
	return append(environ, enclosingVariable+"="+strings.TrimPrefix(list, ","))
}

// parseEnclosing returns the locks in LOCK_ENCLOSING whose runs wait for this process. A daemon inherits
// the variable too, so only the runs in this process's session count.
func parseEnclosing(list string) (locks []enclosingLock) {
	own, known := supervisor.Session()
	if !known {
		return nil
	}

	for entry := range strings.SplitSeq(list, ",") {
		var lock enclosingLock
		var session int
		_, err := fmt.Sscanf(entry, enclosingFormat, &lock.token, &lock.maxHolders, &lock.key, &session, &lock.process, &lock.servers)
		if err == nil && session == own {
			locks = append(locks, lock)
		}
	}
	return locks
}

// checkEnclosing returns errEnclosed if the request would wait for a run that waits for this process.
// The environment only raises the suspicion, and an attempt to acquire the key confirms it.
func (r *request) checkEnclosing(ctx context.Context, locks *client.Client) error {
	spare := 0 // how many keys the request can do without
	if r.flags.isPool() {
		spare = len(r.keys) - r.flags.take
	}

	suspects := slices.DeleteFunc(slices.Clone(r.keys), func(key string) bool { return r.excludedBy(key) == nil })
	if len(suspects) <= spare {
		return nil
	}

	for _, key := range suspects {
		lock, err := locks.TryAcquire(ctx, key, append(r.flags.sharing(), client.WithLease(r.flags.lease))...)
		if err == nil {
			err = lock.Release(ctx)
		}
		held, isHeld := errors.AsType[*client.HeldError](err)
		switch {
		case isHeld && mayHold(r.excludedBy(key), held.Holder):
			spare--
		case !isHeld && err != nil:
			return err
		}
		if spare < 0 {
			return fmt.Errorf("%q is %w", key, errEnclosed)
		}
	}
	return nil
}

// checkEnclosingHeld returns an error if a run around this process has lost its lock. A former holder
// must not start an inner command, because LOCK_TOKEN would be fresh, and pass every fence. The signal
// of that run may come too late, so this function asks the server.
func (r *request) checkEnclosingHeld(ctx context.Context, locks *client.Client) error {
	for _, lock := range r.enclosing {
		if lock.servers != r.connection.checksum || !isRunning(lock.process) {
			continue
		}
		oldest, err := locks.Holder(ctx, lock.key)
		switch {
		case errors.Is(err, client.ErrRefused):
			continue // This client may not query the key.
		case err != nil:
			return err
		case oldest.Holders == 0 || !mayHold([]uint64{lock.token}, oldest):
			return cli.ExitErrorf(cli.ExitNotHeld, "the enclosing run has lost %q, so the command was not started", lock.key)
		}
	}
	return nil
}

// isRunning reports whether a process exists, even one of another user.
func isRunning(id int) bool {
	process, err := os.FindProcess(id)
	if err != nil {
		return false
	}
	defer func() { _ = process.Release() }()
	return !errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

// excludedBy returns the tokens of the enclosing locks on key, if they leave no room for the request.
func (r *request) excludedBy(key string) (tokens []uint64) {
	room := r.flags.maxHolders()
	for _, lock := range r.enclosing {
		if lock.key == key {
			tokens = append(tokens, lock.token)
			room = min(room, lock.maxHolders)
		}
	}
	if len(tokens) < room {
		return nil
	}
	return tokens
}

// mayHold reports whether one of tokens may hold a key. The server names only the oldest holder, and
// none to a client that may not query.
func mayHold(tokens []uint64, oldest client.Holder) bool {
	switch {
	case oldest.Waiting:
		return false
	case oldest.Holders == 1:
		return slices.Contains(tokens, oldest.Token)
	}
	return oldest.Token <= slices.Max(tokens)
}

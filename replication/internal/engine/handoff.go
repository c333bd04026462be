package engine

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/role"
)

// ErrStandbyBehind means that an active node has stopped while its running standbys lacked some of its decisions.
var ErrStandbyBehind = errors.New("the node stopped before a standby had all locks")

// MaxStopHandoff bounds one attempt to hand off during a stop.
const MaxStopHandoff = time.Second

// Errors of [Engine.AwaitHandoff].
var (
	ErrHandoffFailed = errors.New("the handoff failed: this node stays active")
	ErrHandoffUnsure = errors.New("the other node has not confirmed the handoff")
)

// NotActiveError returns [role.ErrNotActive], with the address of the active node unless that is empty.
func NotActiveError(active string) error {
	if active != "" {
		return fmt.Errorf("%w; %s is", role.ErrNotActive, active)
	}
	return role.ErrNotActive
}

// ErrNoPeers is the reason why a single node cannot hand off.
var ErrNoPeers error = noSuccessorError("no other node can take over: this one has no peers")

// noSuccessorError matches [role.ErrNoSuccessor] and gives the reason.
type noSuccessorError string

func (e noSuccessorError) Error() string      { return string(e) }
func (noSuccessorError) Is(target error) bool { return target == role.ErrNoSuccessor }

// NoSuccessorError explains why the node at to cannot take over, or why no node can if to is empty.
// isPeer reports whether the engine knows that node, and obstacle says what keeps a peer from it.
func NoSuccessorError(cfg *config.Cluster, to string, isPeer bool, obstacle func(addr string) string) error {
	switch {
	case to == cfg.Advertise:
		return noSuccessorError(to + " is this node, and active already")
	case isPeer:
		return noSuccessorError(to + " cannot take over: it " + obstacle(to))
	case to != "":
		return noSuccessorError(fmt.Sprintf("%s cannot take over: it is not among the peers, which are %s", to, strings.Join(cfg.Peers, " ")))
	}
	var obstacles []string
	for _, addr := range cfg.Peers {
		if addr != cfg.Advertise {
			obstacles = append(obstacles, addr+" "+obstacle(addr))
		}
	}
	return noSuccessorError("no other node can take over: " + strings.Join(obstacles, "; "))
}

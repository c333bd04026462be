package client_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// hook chooses the action for each request that a node receives.
type hook func(s *session, r *wire.Request) action

// action is a fault for one request. With the zero value, the node executes it and replies
// normally.
type action struct {
	reply       string        // send this line instead of executing the request
	ignore      bool          // neither execute nor reply
	dropReply   bool          // execute, but do not reply
	delay       time.Duration // delay the reply
	twice       bool          // send the reply twice
	resetBefore bool          // reset the connection instead of executing
	resetAfter  bool          // execute, but reset the connection before the reply
}

// response chooses the action for one request of a sequence.
type response func(r *wire.Request) action

// sequence applies one response to each request with the given op. The last response repeats.
func sequence(op wire.Op, responses ...response) hook {
	var seen atomic.Int64
	return func(_ *session, r *wire.Request) action {
		if r.Op != op {
			return action{}
		}
		return responses[min(int(seen.Add(1)), len(responses))-1](r)
	}
}

// once applies an action to the first request with the given op.
func once(op wire.Op, act action) hook { return times(1, op, act) }

// times applies an action to the first n requests with the given op.
func times(n int, op wire.Op, act action) hook {
	return sequence(op, append(slices.Repeat([]response{withAction(act)}, n), served)...)
}

var (
	served     = withAction(action{})
	ignored    = withAction(action{ignore: true})
	replyLost  = withAction(action{dropReply: true})
	resetAfter = withAction(action{resetAfter: true})
	notReady   = refusing(wire.CodeNotReady)
	denied     = refusing(wire.CodeDenied)
)

func withAction(a action) response { return func(*wire.Request) action { return a } }

func refusing(code wire.Code) response {
	return func(r *wire.Request) action { return action{reply: refusal(r, code)} }
}

func redirecting(addr string) response {
	return func(r *wire.Request) action {
		return action{reply: formatReply(&wire.Reply{Kind: wire.KindMoved, Tag: r.Tag, Addr: []byte(addr), Op: r.Op, Key: r.Key})}
	}
}

func timedOut(r *wire.Request) action { return action{reply: fmt.Sprintf("T#%d %s", r.Tag, r.Key)} }

func refusal(r *wire.Request, code wire.Code) string {
	return formatReply(&wire.Reply{Kind: wire.KindError, Tag: r.Tag, Op: r.Op, Code: code, Key: r.Key})
}

// refuseAllAsNotReady is the hook of a node that answers only hellos, pings and X.
func refuseAllAsNotReady(_ *session, r *wire.Request) action {
	if len(r.Key) == 0 {
		return action{}
	}
	return action{reply: formatReply(&wire.Reply{
		Kind: wire.KindError, Code: wire.CodeNotReady, Tag: r.Tag, Op: r.Op, Target: r.Target, Key: r.Key,
	})}
}

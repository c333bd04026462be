package role

import "testing"

// In this file "unreachable" means that clients cannot reach the node.

func TestUnreachableNodeHandsOff(t *testing.T) {
	a := active(t)
	a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a", Unreachable: true})
	a.step(SelfChecked{Reachable: false})
	a.expect()
	a.heartbeatFrom("b", Heartbeat{Generation: clock, Active: "a"})
	a.expect("freeze", "offer b")
	a.receive("b", Message{Ready: a.handoffID()})
	a.expect("take over b", "demote", "buffer", "ask b")
	a.heartbeatFrom("b", Heartbeat{Role: Active, Generation: clock + 2})
	a.expect("redirect b 1800000002", "join b 1800000002")
}

func TestUnreachableCandidateRanksLast(t *testing.T) {
	b := started(t, "b", "a", "b")
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Unreachable: true})
	b.expect("ask a")

	a := started(t, "a", "a", "b")
	a.step(SelfChecked{Reachable: false})
	a.linked("b")
	a.heartbeatFrom("b", Heartbeat{})
	a.run(timeout/2, "b")
	a.expect()
	a.crashed("b")
	a.expect("promote 1800000000")
}

func TestNoFailbackToAnUnreachableNode(t *testing.T) {
	b := failedOver(t, 1)
	b.linked("a")
	b.heartbeatFrom("a", Heartbeat{Generation: b.Generation(), Active: "b", Unreachable: true})
	b.step(SyncChanged{Peer: "a", InSync: true})
	b.run(3*failback, "a")
	b.expect()
	b.heartbeatFrom("a", Heartbeat{Generation: b.Generation(), Active: "b"})
	b.expect("freeze", "offer a")
}

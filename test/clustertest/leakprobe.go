package clustertest

import (
	"github.com/caddylock/caddylock/test/caddytest"
)

// AnswerLeakProbe lets the test that has started this process check it for leaks. TestMain calls it
// before it runs caddy.
func AnswerLeakProbe() {
	before := openDescriptors()
	caddytest.ServeLeakProbe(func() error { return checkProcess(before) })
}

// AwaitIdle waits until the running nodes have freed all resources of their clients. Every client
// must have disconnected. The cluster also calls AwaitIdle when its test ends.
func (c *Cluster) AwaitIdle() {
	c.tb.Helper()
	for _, n := range c.Nodes {
		AwaitNoLeaks(c.tb, n.CheckLeaks)
	}
}

package priority

import (
	"cmp"
	"slices"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/role"
)

// startMachine starts a new role machine under the current address.
func (c *Controller) startMachine(lastGeneration uint64) {
	c.machine, c.fitness = role.New(c.roleConfig()), role.SelfChecked{Reachable: true}
	c.wait = peerWait{began: c.Env.Now()}
	c.transitions.since, c.transitions.predecessor = c.Env.Wall(), ""
	c.extendClockLease(c.observe())
	c.step(role.Started{Stored: lastGeneration})
	if c.Transport == nil && c.hasPeers() {
		c.Transport = c.NewTransport(linkEvents{c})
	}
	c.configureTransport()
}

// CheckReload implements [engine.Engine]. It rejects the loss of all peers while one runs, and a switch to a
// quorum that the node could not join.
func (c *Controller) CheckReload(cfg config.Cluster, o *config.Options) error {
	c.Mu.Lock()
	if c.machine == nil {
		c.Mu.Unlock()
		return nil
	}
	err := c.checkKeepsPeers(cfg)
	c.Mu.Unlock()

	if err != nil || c.Env.Options().Quorum {
		return err
	}
	return c.CheckQuorumDir(o)
}

// Reconfigure applies a new cluster configuration and the current options. A node that changes its
// address, or gains its first peer or loses its last, hands off and joins again.
func (c *Controller) Reconfigure(cfg config.Cluster) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	mustRejoin := cfg.Advertise != c.config.Advertise || (len(cfg.Peers) > 1) != c.hasPeers()
	if mustRejoin && c.isActive() && c.hasPeers() && c.machine.Successor() != "" {
		c.step(&role.HandoffRequested{})
		c.WaitWhile(c.Env.Context, c.Env.Options().FailureTimeout, c.handoffUndecided)
	}
	gainsPeers := !c.hasPeers() && len(cfg.Peers) > 1
	if mustRejoin {
		c.rejoinedAs = cmp.Or(cfg.Advertise, c.config.Advertise)
	}
	c.config = cfg
	c.Agreement.Configure(cfg)
	for addr, failure := range c.dialErrors {
		c.dialErrors[addr] = dialFailure{why: failure.why} // The reload may have mended the error, but ends no wait.
		if !slices.Contains(cfg.Peers, addr) {
			delete(c.dialErrors, addr)
		}
	}
	if mustRejoin {
		c.rejoin(gainsPeers)
		return
	}
	c.Sender.Configure(cfg.Peers)
	c.Receiver.Configure()
	c.step(role.Reconfigured{Config: c.roleConfig()})
	c.configureTransport()
}

// rejoin starts over as a new member that keeps its copy of the locks.
func (c *Controller) rejoin(gainsPeers bool) {
	c.rememberPeers() // The node need not dial a removed peer that it has seen go.
	for _, l := range c.sortedLinks() {
		c.Reconciler.ReportConflicts(&l.merge)
		l.Close(engine.ErrReconfigured)
	}
	clear(c.links)
	if c.isActive() {
		c.demote(true)
		if gainsPeers {
			// A single node has sent no notice. Without this one, a client that connected during its start
			// would take the next for a standby's promotion, and would not resend its waiters.
			c.Clients.AnnounceActive(c.config.Advertise, c.Shards.Tokens.Generation())
		}
	}
	c.Sender.DropAll()
	c.Sender.Configure(c.config.Peers)
	c.setService(service.Status{Mode: service.Buffering})
	c.startMachine(max(c.machine.Generation(), c.Shards.Tokens.GreatestGeneration(), c.startup.floor))
}

func (c *Controller) roleConfig() role.Config {
	o, peers := c.Env.Options(), c.config.Peers
	if len(peers) == 0 {
		peers = []string{c.config.Advertise}
	}
	return role.Config{Self: c.config.Advertise, Peers: peers, Heartbeat: o.Heartbeat, FailureTimeout: o.FailureTimeout, FailbackDelay: o.FailbackDelay}
}

// configureTransport keeps links to the listed peers, and to removed ones that are still alive.
func (c *Controller) configureTransport() {
	if c.Transport != nil {
		c.ConfigureTransport(&c.config, append(c.otherPeers(), c.machine.Unlisted()...))
	}
}

func (c *Controller) otherPeers() []string {
	return slices.DeleteFunc(slices.Clone(c.config.Peers), func(addr string) bool { return addr == c.config.Advertise })
}

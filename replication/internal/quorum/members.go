package quorum

import (
	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
)

// evaluateMembers brings the members one step closer to the peers list.
func (e *Engine) evaluateMembers() {
	if e.lead == nil || !e.lead.serving || e.lead.changingMembers || e.handoffs.current != nil {
		return
	}
	kind, m := e.nextChange(e.inSync)
	if m.Node == 0 || e.raft.ProposeConfChange(&pb.ConfChange{Type: kind.Enum(), NodeId: new(m.Node), Context: []byte(m.Address)}) != nil {
		return
	}
	e.lead.changingMembers = true
	switch log, peer := e.Env.Log(), zap.String("peer", m.Address); kind {
	case pb.ConfChangeAddLearnerNode:
		log.Info("adding a node to the quorum: it votes once it has caught up", zap.String("event", "member-added"), peer)
	case pb.ConfChangeAddNode:
		log.Info("a node has caught up and becomes a voter", zap.String("event", "member-promoted"), peer)
	default:
		log.Info("removing a node from the quorum: it is unlisted, or has lost its log", zap.String("event", "member-removed"), peer)
	}
}

func (e *Engine) membersChanged() {
	if e.unsettled = true; e.lead != nil {
		e.lead.changingMembers = false
	}
	e.configureTransport()
}

// CheckReload implements [engine.Engine].
func (e *Engine) CheckReload(cfg config.Cluster, o *config.Options) (err error) {
	e.handle(func() { err = e.checkConfig(cfg, o) })
	return err
}

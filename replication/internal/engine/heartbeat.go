package engine

import "go.uber.org/zap"

// tooOldTrouble describes a peer with [PeerAgreement.TooOld].
const tooOldTrouble = "it runs release 0.3 or earlier, so no locks pass between it and this node; stop all nodes, and upgrade them together"

// CompleteHeartbeat adds what both engines send with a heartbeat, unless the peer already has it. The
// caller holds Mu.
func (b *Base) CompleteHeartbeat(msg *ControlMessage, p *PeerAgreement) {
	msg.Settings = b.Agreement.UnsentSettings(p)
	msg.LastGrants = b.Shards.LastGrants.News(&p.SentGrants)
	if own := b.SelfCheck.Profile(); own != p.sentProfile {
		msg.Profile, p.sentProfile = own, own
	}
}

// HeardHeartbeat takes what the peer's CompleteHeartbeat has added, and notes in the heartbeat whether
// the access rules differ. The caller holds Mu.
func (b *Base) HeardHeartbeat(msg *ControlMessage, p *PeerAgreement) {
	b.Agreement.Heard(p, msg.Heartbeat.SecretMark, msg.Settings)
	msg.Heartbeat.OtherRules = b.Agreement.rulesDiffer(p)
	b.Shards.MergeGrants(msg.LastGrants)
	p.unreachable = msg.Heartbeat.Unreachable && !msg.Stalled

	if msg.Profile != nil {
		p.profile = *msg.Profile
	}
	if !msg.SkipsFacts && !p.TooOld {
		p.TooOld, p.profile.Version = true, "v0.3 or earlier"
		b.Env.Log().Warn("a peer's release is too old to exchange locks with this node: stop all nodes, and upgrade them together",
			zap.String("event", "copy-withheld"), zap.String("peer", p.Addr))
	}
}

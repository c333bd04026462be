package engine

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
}

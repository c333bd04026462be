package engine

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"go.uber.org/zap"
)

// mark authenticates a value between two nodes. The handshake signs a different input, so a
// mark is useless there.
func mark(secret, purpose, from, to, value string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	_, _ = mac.Write([]byte(purpose + "\n" + from + "\n" + to + "\n" + value))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// sign returns this node's mark of a value for a peer.
func (a *Agreement) sign(purpose, to, value string) string {
	if len(a.config.Secrets) == 0 {
		return ""
	}
	return mark(a.config.Secrets[0], purpose, a.config.Advertise, to, value)
}

// verify reports whether a peer made the mark from this value and one of this node's secrets.
func (a *Agreement) verify(got, purpose, from, value string) bool {
	return slices.ContainsFunc(a.config.Secrets, func(secret string) bool {
		return hmac.Equal([]byte(got), []byte(mark(secret, purpose, from, a.config.Advertise, value)))
	})
}

// compareSecrets warns about a changed secret while the link still works. Older nodes send no mark.
func (a *Agreement) compareSecrets(p *PeerAgreement, got string) {
	differs := got != "" && !a.verify(got, "heartbeat", p.Addr, "")
	if differs == p.secretDiffers {
		return
	}
	if p.secretDiffers = differs; differs {
		a.env.Log().Warn("a peer uses an unknown secret: the nodes may fail to reconnect", zap.String("event", "secrets-differ"), zap.String("peer", p.Addr))
	} else {
		a.env.Log().Info("a peer uses a known secret again", zap.String("event", "secrets-agree"), zap.String("peer", p.Addr))
	}
}

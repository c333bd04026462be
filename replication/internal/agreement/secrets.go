package agreement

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
func (c *Checker) sign(purpose, to, value string) string {
	if len(c.config.Secrets) == 0 {
		return ""
	}
	return mark(c.config.Secrets[0], purpose, c.config.Advertise, to, value)
}

// verify reports whether a peer made the mark from this value and one of this node's secrets.
func (c *Checker) verify(got, purpose, from, value string) bool {
	return slices.ContainsFunc(c.config.Secrets, func(secret string) bool {
		return hmac.Equal([]byte(got), []byte(mark(secret, purpose, from, c.config.Advertise, value)))
	})
}

// compareSecrets warns about a changed secret while the link still works. Older nodes send no mark.
func (c *Checker) compareSecrets(p *Peer, got string) {
	differs := got != "" && !c.verify(got, "heartbeat", p.Addr, "")
	if differs == p.secretDiffers {
		return
	}
	if p.secretDiffers = differs; differs {
		c.env.Log().Warn("a peer uses an unknown secret: the nodes may fail to reconnect", zap.String("event", "secrets-differ"), zap.String("peer", p.Addr))
	} else {
		c.env.Log().Info("a peer uses a known secret again", zap.String("event", "secrets-agree"), zap.String("peer", p.Addr))
	}
}

package client

import "github.com/caddylock/caddylock/lockcore/wire"

// Code is the server's reason in a [RefusedError] or a [NotHeldError]. A RefusedError also matches
// its code with [errors.Is]. Newer servers may send other codes.
type Code = wire.Code

// The codes, which docs/reference/protocol.md explains.
const (
	CodeNotHeld        = wire.CodeNotHeld
	CodeTaken          = wire.CodeTaken
	CodeBadLease       = wire.CodeBadLease
	CodeBadLimit       = wire.CodeBadLimit
	CodeBadWait        = wire.CodeBadWait
	CodeBadKey         = wire.CodeBadKey
	CodeNeedHello      = wire.CodeNeedHello
	CodeClientInUse    = wire.CodeClientInUse
	CodeTooManyKeys    = wire.CodeTooManyKeys
	CodeTooManyWaiters = wire.CodeTooManyWaiters
	CodeTooManyConns   = wire.CodeTooManyConns
	CodeNotReady       = wire.CodeNotReady
	CodeOldPeer        = wire.CodeOldPeer
	CodeDenied         = wire.CodeDenied
	CodeRevoked        = wire.CodeRevoked
)

package replication

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// These repeat unexported constants whose effects the tests observe.
const (
	startTimeout       = time.Second                    // package session
	lingerTime         = 500 * time.Millisecond         // package session
	maxBufferedBytes   = 1 << 20                        // package session
	largeInbox         = 16 << 10                       // package session
	maxReplyRatio      = 16                             // package session
	maxListedWaiters   = 1000                           // package shards
	maxRecent          = 150                            // package events
	reserveDivisor     = 16                             // package quota
	maxClockGeneration = lockcore.MaxGeneration - 1<<24 // package role
	counterMask        = 1<<lockcore.CounterBits - 1    // package shards
	nearlyFull         = counterMask + 1 - 1<<20        // package shards
)

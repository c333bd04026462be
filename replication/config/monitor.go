package config

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// maxMonitored bounds the monitored keys. Each has its own series of metrics.
const maxMonitored = 500

// Monitor names the keys whose last grant a node remembers. Each has the longest expected time
// between two grants, or 0. It must not change once a node has it.
type Monitor map[string]time.Duration

// Intervals returns the map. m may be nil.
func (m *Monitor) Intervals() map[string]time.Duration {
	if m == nil {
		return nil
	}
	return *m
}

// summary stands for all keys and intervals. It names no key, because every operator may see it.
func (m *Monitor) summary() string {
	if len(m.Intervals()) == 0 {
		return notSet
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", m.Intervals())) // Package fmt sorts the keys.
	return fmt.Sprintf("a list of %d with the digest %x", len(*m), sum[:4])
}

func (m *Monitor) validate(maxKeyBytes int) error {
	intervals := m.Intervals()
	if len(intervals) > maxMonitored {
		return fmt.Errorf("monitor names %d keys; name at most %d", len(intervals), maxMonitored)
	}
	for _, key := range slices.Sorted(maps.Keys(intervals)) {
		switch interval := intervals[key]; {
		case key == "" || !utf8.ValidString(key) || strings.ContainsAny(key, "\x00\r\n"):
			return fmt.Errorf("monitor names %q; write a key in UTF-8, without NUL or line breaks", key)
		case len(key) > maxKeyBytes:
			return fmt.Errorf("monitor names a key of %d bytes, which no client can lock; write at most %d (max_key_bytes)", len(key), maxKeyBytes)
		case strings.HasSuffix(key, "*"):
			return fmt.Errorf("monitor names %q, but a pattern cannot find a job that never ran; name each key", key)
		case interval != 0 && interval < time.Second:
			return fmt.Errorf("monitor has the interval %s for %q; write at least 1s, such as 26h", interval, key)
		}
	}
	return nil
}

package replication

import (
	"slices"
	"strconv"
	"strings"
	"testing/synctest"
	"time"
)

// This file has the story steps for the node and its storage.

func (s *story) nodeIsNotStarted([]string) {
	s.expectNoReplies()
	if s.host.node.phase == stopped {
		s.host.replaceNode(realWorld())
	}
	s.holdStart = true
}

func (s *story) nodeStarts([]string) {
	s.expectNoReplies()
	s.holdStart = false
	s.host.start()
}

func (s *story) nodeIsReconfigured([]string) {
	s.expectNoReplies()
	s.host.node.Reconfigure(s.host.settings())
}

func (s *story) nodeStops([]string) {
	s.expectNoReplies()
	_ = s.host.stop()
	s.hangUpAll()
}

// nodeBeginsToStop shuts the node down in the background.
func (s *story) nodeBeginsToStop([]string) {
	go func() { _ = s.host.stop() }()
}

func (s *story) nodeIsKilled([]string) {
	s.expectNoReplies()
	s.host.kill()
	s.hangUpAll()
}

// hangUpAll checks that a stopped node has disconnected all callers, and forgets them.
func (s *story) hangUpAll() {
	synctest.Wait()
	s.expectNoReplies()
	for name, c := range s.callers {
		if !c.isDisconnected() {
			s.fail("%s's connection is still open", name)
		}
		c.hangUp()
		delete(s.callers, name)
	}
}

func (s *story) nodeHoldsNothing([]string) {
	held, waiting := s.host.count()
	if used := s.host.node.ledger.Keys.Used(); held != 0 || waiting != 0 || used != 0 {
		s.fail("got %d locks, %d waiters and %d counted keys, want none", held, waiting, used)
	}
}

func (s *story) storageBreaks(args []string) {
	s.host.storage.breakAt(args[1], args[2], fault(args[0]))
}

func (s *story) storageWorks([]string) { s.host.storage.repair() }

func (s *story) storageIsLost([]string) { s.host.storage = newFakeStorage() }

func (s *story) storageHas(args []string) {
	if want := args[0] == ""; s.host.storage.has(args[1]) != want {
		s.fail("%s exists = %t, want the opposite", args[1], !want)
	}
}

func (s *story) logWarns(args []string) {
	if !s.host.warned(args[0]) {
		s.fail("the warning is missing, got %q", s.host.warnings())
	}
}

// optionsAre sets options for the node's next start or reconfiguration.
func (s *story) optionsAre(args []string) {
	for _, option := range strings.Split(args[0], ", ") {
		name, value, _ := strings.Cut(option, " ")
		if !setOption(&s.host.options, name, value) {
			s.fail("invalid option %q", option)
		}
	}
	if err := s.host.options.Validate(); err != nil {
		s.fail("%v", err)
	}
}

// setOption sets one option by its name in the configuration.
func setOption(o *Options, name, value string) bool {
	numbers := map[string]*int{
		"max_keys": &o.MaxKeys, "max_waiters_per_key": &o.MaxWaitersPerKey, "max_waiters": &o.MaxWaiters,
		"max_connections": &o.MaxConnections,
		"max_key_bytes":   &o.MaxKeyBytes, "max_outbox": &o.MaxOutbox,
	}
	durations := map[string]*time.Duration{
		"max_lease": &o.MaxLease, "reconnect_grace": &o.ReconnectGrace, "client_timeout": &o.ClientTimeout,
		"failure_timeout": &o.FailureTimeout, "heartbeat": &o.Heartbeat, "failback_delay": &o.FailbackDelay,
	}
	var err error
	switch {
	case numbers[name] != nil:
		*numbers[name], err = strconv.Atoi(value)
	case durations[name] != nil:
		*durations[name], err = time.ParseDuration(value)
	default:
		return false
	}
	return err == nil
}

// isStep reports whether a line of a story file is a step.
func isStep(text string) bool { return text != "" && !slices.Contains([]byte("#="), text[0]) }

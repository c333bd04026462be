package session_test

import (
	"slices"
	"strconv"
	"strings"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memstorage"
)

// This file has the story steps for the node and its storage.

func (s *story) nodeIsNotStarted([]string) {
	s.expectNoReplies()
	if s.host.HasStopped() {
		s.host.ReplaceNode(hosttest.RealWorld())
	}
	s.startDecided = true
}

func (s *story) nodeStarts([]string) {
	s.expectNoReplies()
	s.startDecided = true
	s.host.Start()
}

func (s *story) nodeIsReconfigured([]string) {
	s.expectNoReplies()
	s.host.Node.Reconfigure(s.host.Settings())
}

func (s *story) nodeStops([]string) {
	s.expectNoReplies()
	_ = s.host.Stop()
	s.hangUpAll()
}

// nodeBeginsToStop shuts the node down in the background.
func (s *story) nodeBeginsToStop([]string) {
	go func() { _ = s.host.Stop() }()
}

func (s *story) nodeIsKilled([]string) {
	s.expectNoReplies()
	s.host.Kill()
	s.hangUpAll()
}

// hangUpAll checks that a stopped node has disconnected all callers, and forgets them.
func (s *story) hangUpAll() {
	synctest.Wait()
	s.expectNoReplies()
	for name, c := range s.callers {
		if !c.IsDisconnected() {
			s.fail("%s's connection is still open", name)
		}
		c.HangUp()
		delete(s.callers, name)
	}
}

func (s *story) nodeHoldsNothing([]string) {
	held, waiting := s.host.Count()
	if used := s.host.Node.Parts().Ledger.Keys.Used(); held != 0 || waiting != 0 || used != 0 {
		s.fail("got %d locks, %d waiters and %d counted keys, want none", held, waiting, used)
	}
}

func (s *story) storageBreaks(args []string) {
	s.host.Storage.BreakAt(args[1], args[2], memstorage.Fault(args[0]))
}

func (s *story) storageWorks([]string) { s.host.Storage.Repair() }

func (s *story) storageIsLost([]string) { s.host.Storage = new(memstorage.Storage) }

func (s *story) storageHas(args []string) {
	if want := args[0] == ""; s.host.Storage.Has(args[1]) != want {
		s.fail("%s exists = %t, want the opposite", args[1], !want)
	}
}

func (s *story) logWarns(args []string) {
	if !s.host.Warned(args[0]) {
		s.fail("the warning is missing, got %q", s.host.Warnings())
	}
}

// optionsAre sets options for the node's next start or reconfiguration.
func (s *story) optionsAre(args []string) {
	for _, option := range strings.Split(args[0], ", ") {
		name, value, _ := strings.Cut(option, " ")
		if !setOption(&s.host.Options, name, value) {
			s.fail("invalid option %q", option)
		}
	}
	if err := s.host.Options.Validate(); err != nil {
		s.fail("%v", err)
	}
}

// setOption sets one option by its name in the configuration.
func setOption(o *replication.Options, name, value string) bool {
	var err error
	switch kind := config.ValueOf(name).(type) {
	case config.Number:
		*kind.Field(o), err = strconv.Atoi(value)
	case config.Duration:
		*kind.Field(o), err = time.ParseDuration(value)
	default:
		return false
	}
	return err == nil
}

// isStep reports whether a line of a story file is a step.
func isStep(text string) bool { return text != "" && !slices.Contains([]byte("#="), text[0]) }

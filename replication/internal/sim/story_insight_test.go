package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

// This file has the story steps that check what a node tells its operators about keys.

// nameOf returns the name of the caller that is this owner.
func nameOf(o *lockcore.Owner) string { return strings.TrimRight(o.Client, ".") }

// expectList compares a list with its text in a story.
func (s *story) expectList(list []string, separator, want string) {
	if got := cmp.Or(strings.Join(list, separator), "nothing"); got != want {
		s.fail("got %q, want %q", got, want)
	}
}

func (s *story) datesLastGrant(args []string) {
	p := s.running(args[0])
	keys := p.node.Stats().Monitored
	i := slices.IndexFunc(keys, func(k replication.MonitoredKey) bool { return k.Key == args[1] })
	if i < 0 {
		s.fail("%s does not monitor %s", args[0], args[1])
	}
	got := keys[i].LastGrant
	if args[2] == "never" {
		if !got.IsZero() {
			s.fail("the last grant is %v, want none", got)
		}
		return
	}
	s.token(args[2]) // It must have been named.
	named := p.host.wall().Add(s.namedAt[args[2]] - s.w.now)
	if got.After(named) || got.Before(named.Add(-2*stepTime)) {
		s.fail("the last grant is %v, want just before %v", got, named)
	}
}

func (s *story) remembers(args []string) {
	var list []string
	page := s.running(args[0]).node.History(replication.HistoryQuery{Key: args[1], Limit: 100})
	for _, r := range slices.Backward(page.Records) {
		text := cmp.Or(r.Kind.Outcome(), r.Kind.Event()) + " " + nameOf(&r.Who)
		for _, h := range r.Holders {
			text += fmt.Sprintf(", %s by %s", h.End, nameOf(&h.Who))
		}
		if r.Behind != nil {
			text += ", behind " + nameOf(r.Behind)
		}
		if by := r.ShortenedBy; by != nil {
			text += ", shortened by " + by.Identity
			if nameOf(by) != by.Identity || by.Addr == "" {
				s.fail("the lease was shortened by %+v, want the client and address of %s", by, by.Identity)
			}
		}
		list = append(list, text)
	}
	s.expectList(list, "; ", args[2])
}

func (s *story) waitIsExplained(args []string) {
	s.w.checkHistories()
	s.expectList(s.w.causesOf(s.caller(args[0]).id()), ", ", args[1])
}

// causesOf returns the causes of a client's confirmed waits, in whole seconds. It leaves out those that round to 0.
func (w *world) causesOf(client string) (list []string) {
	all, _ := w.answers()
	for _, a := range all {
		for _, c := range a.Causes {
			text := c.Reason
			if c.Who != nil {
				text += " " + strings.TrimRight(c.Who.Client, ".")
			}
			if length := time.Duration(c.For).Round(time.Second); length > 0 && a.Who.Client == client && !a.Unconfirmed {
				list = append(list, fmt.Sprint(text, " ", length))
			}
		}
	}
	return list
}

func (s *story) findsDeadlocks(args []string) {
	var circles []string
	for _, circle := range s.running(args[0]).node.Stats().Deadlocks {
		var waits []string
		for _, w := range circle.Waits {
			waits = append(waits, fmt.Sprintf("%s awaits %s of %s", nameOf(&w.Waiter), w.Key, nameOf(&w.Holder)))
		}
		slices.Sort(waits)
		circles = append(circles, strings.Join(waits, ", "))
	}
	s.expectList(circles, "; ", args[1])
}

// callerFilter selects the caller of this name.
type callerFilter string

func (f callerFilter) Selects(o *lockcore.Owner) bool { return nameOf(o) == string(f) }

// listsKeysOf searches by holder in both ways: for a list of locks, and for a directory.
func (s *story) listsKeysOf(args []string) {
	node, listing := s.running(args[0]).node, replication.Listing{Holder: callerFilter(args[1]), Limit: 100}
	locks, _, err := node.Locks(s.t.Context(), listing)
	if err != nil {
		s.fail("%v", err)
	}
	directory, err := node.Browse(s.t.Context(), listing, "")
	if err != nil {
		s.fail("%v", err)
	}
	var listed, browsed []string
	for _, l := range locks {
		listed = append(listed, l.Key)
	}
	for _, entry := range directory.Entries {
		browsed = append(browsed, entry.Name)
	}
	slices.Sort(listed)
	s.expectList(listed, ", ", args[2])
	s.expectList(browsed, ", ", args[2])
}

package operator

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// holdsOf returns the holders that a response lists.
func holdsOf(l *adminapi.Lock) []adminapi.Hold {
	switch {
	case l.HoldList != nil:
		return l.Holds
	case l.Hold != nil:
		return []adminapi.Hold{*l.Hold}
	}
	return nil
}

// placesInUse returns a text such as "3 of 5", or "" if no listed holder has a limit. The lowest limit
// counts.
func placesInUse(l *adminapi.Lock) string {
	var limits []int
	for _, h := range holdsOf(l) {
		if h.Kind == adminapi.KindSemaphore {
			limits = append(limits, int(h.MaxHolders))
		}
	}
	if len(limits) == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d", l.Holders, slices.Min(limits))
}

// fetchRemainingHolds completes a lock's list of holders. It leaves out later grants, because a
// busy key would otherwise never reach its last page.
func (a *adminClient) fetchRemainingHolds(ctx context.Context, l *adminapi.Lock) error {
	for l.Hold != nil && l.HoldList != nil && l.MoreHolds && len(l.Holds) > 0 {
		after := l.Holds[len(l.Holds)-1].Token
		var next adminapi.Detail
		err := a.get(ctx, keyPath, url.Values{"key": {l.Raw()}, "after": {wire.FormatToken(after)}}, &next)
		if err != nil && cli.ExitCode(err) != cli.ExitNotHeld {
			return err
		}
		holds := slices.DeleteFunc(holdsOf(&next.Lock), func(h adminapi.Hold) bool { return h.Token <= after || h.Token > l.Token })
		l.Holds = append(l.Holds, holds...)
		l.MoreHolds = len(holds) > 0 && next.HoldList != nil && next.MoreHolds
	}
	return nil
}

// holderTable lists up to limit of a key's holders, and says how many are left out.
func (s *screen) holderTable(l *adminapi.Lock, limit int) string {
	holds := holdsOf(l)
	shown := holds[:min(len(holds), limit)]
	rows := [][]cell{cells("TOKEN", "HOLDER", "KIND", "HELD", "LEFT")}
	var notes strings.Builder
	for _, h := range shown {
		token := wire.FormatToken(h.Token)
		rows = append(rows, clientRow(cells(token), &h.Holder, kindText(h.Sharing), formatDuration(h.HeldFor), leftText(&h)))
		notes.WriteString(noteLine("token "+token, &h.Holder)) // All requests of a proxy have the same name.
		notes.WriteString(absenceLine("token "+token, &h))
	}
	text := s.table(rows...)
	if len(shown) < len(holds) || l.HoldList != nil && l.MoreHolds {
		text += fmt.Sprintf("and %d more; '%s show --all' lists them\n", l.Holders-len(shown), s.program)
	}
	return text + belowTable(notes.String())
}

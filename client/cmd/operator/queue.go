package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// usualWidth is the width of a terminal in which all columns of a queue fit.
const usualWidth = 80

// queueTable lists the head of the queue of a key or a pool, and then what blocks it. It shows the kinds if
// the key is held shared or any waiter would share it.
func (s *screen) queueTable(queue []adminapi.Waiter, waiters int, heldShared bool) string {
	rows := [][]cell{cells("TURN", "WAITER", "WAITED", "TIMES OUT IN", "LEASE", "KIND", "WANTS", "ID")}
	for i, w := range queue {
		left, take := "never", ""
		if w.WaitLeft != nil {
			left = formatDuration(*w.WaitLeft)
		}
		if w.IsForPool() {
			take = strconv.Itoa(w.Wants.Take)
		}

		place := cells(strconv.Itoa(cmp.Or(w.Place, i+1)))
		row := clientRow(place, &w.Owner, formatDuration(w.Waited), left, formatDuration(w.Lease), kindText(w.Sharing), take, printable(w.ID))
		if w.Away {
			row[0].text += " disconnected"
			row[0].colour = yellow
		}
		rows = append(rows, row)
	}

	if !heldShared && !slices.ContainsFunc(queue, func(w adminapi.Waiter) bool { return isShared(w.Sharing) }) {
		rows = withoutColumn(rows, "KIND")
	}
	if !slices.ContainsFunc(queue, adminapi.Waiter.IsForPool) {
		rows = withoutColumn(rows, "WANTS")
	}
	if s.width < usualWidth && !s.fits(rows) { // A shortened ID would be useless.
		rows = withoutColumn(withoutColumn(rows, "LEASE"), "TIMES OUT IN")
	}

	text := s.table(rows...)
	if more := waiters - len(queue); more > 0 {
		text += fmt.Sprintf("and %d more\n", more)
	}
	return text + belowTable(waiterNotes(queue)) + blockerLines(queue)
}

// blockerLines has a line for each blocker, with the turns that it blocks. As a column it would repeat
// itself, and not fit a terminal. It leaves out the holders of a key, which stand above the queue.
func blockerLines(queue []adminapi.Waiter) string {
	var reasons []string
	places := make(map[string][]int)
	for _, w := range queue {
		if w.BlockedBy == nil || (w.BlockedBy.Reason == adminapi.BlockedByHolder && !w.IsForPool()) {
			continue
		}
		reason := w.BlockedBy.Text
		if places[reason] == nil {
			reasons = append(reasons, reason)
		}
		places[reason] = append(places[reason], w.Place)
	}
	if reasons == nil {
		return ""
	}

	text := "\n"
	for _, reason := range reasons {
		text += turnsText(places[reason]) + ": " + printable(reason) + "\n"
	}
	return text
}

// turnsText formats ascending places, as in "turns 2-5, 7".
func turnsText(places []int) string {
	if len(places) == 1 {
		return fmt.Sprint("turn ", places[0])
	}

	var ranges []string
	for len(places) > 0 {
		n := 1
		for n < len(places) && places[n] == places[0]+n {
			n++
		}
		text := strconv.Itoa(places[0])
		if n > 1 {
			text += "-" + strconv.Itoa(places[n-1])
		}
		ranges = append(ranges, text)
		places = places[n:]
	}
	return "turns " + strings.Join(ranges, ", ")
}

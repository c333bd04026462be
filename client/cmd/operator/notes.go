package operator

import (
	"fmt"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// Notes stand on lines of their own below a table. A column would have to cut a job's address short.

// noteLine returns the line for the client in a row, or "" if it has no note.
func noteLine(row string, o *adminapi.Owner) string {
	if o.Note == "" {
		return ""
	}
	return fmt.Sprintf("%s: note of %s: %s\n", row, printable(holderName(o)), adminapi.NoteText(o.Note))
}

// holderNotes returns the lines for the holders of a key.
func holderNotes(key string, holds []adminapi.Hold) (lines string) {
	for i := range holds {
		if holder := &holds[i].Holder; holder.Note != "" {
			lines += noteLine(cli.QuoteKey(key), holder)
		}
	}
	return lines
}

func memberNotes(members []adminapi.PoolMember) (lines string) {
	for _, m := range members {
		lines += holderNotes(m.Raw(), m.Holders)
	}
	return lines
}

func waiterNotes(queue []adminapi.Waiter) (lines string) {
	for _, w := range queue {
		lines += noteLine(turnsText([]int{w.Place}), &w.Owner)
	}
	return lines
}

// belowTable sets lines apart from the table above them.
func belowTable(lines string) string {
	if lines == "" {
		return ""
	}
	return "\n" + lines
}

package commands

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// writeInterruptions prints a table of the interruptions, if there are any.
func writeInterruptions(out io.Writer, results []load.Report) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	header := "\nworkload\tinterrupted\tsecond\tcause\tfrom\tto\tcallers waited\tfailed calls\theld lock\t\n"
	for _, r := range results {
		for _, i := range r.Interruptions {
			to, waited := wire.Printable(i.To), roundLatency(i.Wait).String()
			if to == "" {
				to, waited = "none", "over "+waited
			}
			fmt.Fprintf(table, "%s%s\t%s\t%.1f\t%s\t%s\t%s\t%s\t%d\t%s\t\n", header, r.Workload,
				i.Began.Format(time.TimeOnly), i.Offset.Seconds(), i.Cause, wire.Printable(i.From), to, waited, i.FailedCalls, i.HeldLock)
			header = ""
		}
	}
	return table.Flush()
}

// benchInterruption is an interruption in JSON. Durations are seconds.
type benchInterruption struct {
	Time        time.Time  `json:"time"`
	Offset      float64    `json:"offset"`
	Cause       load.Cause `json:"cause"`
	From        string     `json:"from"`
	To          string     `json:"to,omitempty"`
	Recovered   bool       `json:"recovered"`
	Waited      float64    `json:"waited"`
	FailedCalls int        `json:"failed_calls"`
	HeldLock    load.Fate  `json:"held_lock"`
}

func interruptionsJSON(interruptions []load.Interruption) []benchInterruption {
	list := []benchInterruption{}
	for _, i := range interruptions {
		list = append(list, benchInterruption{
			i.Began.UTC(), i.Offset.Seconds(), i.Cause, i.From, i.To, i.To != "", i.Wait.Seconds(), i.FailedCalls, i.HeldLock,
		})
	}
	return list
}

// lostLocksError returns an error if the held lock did not survive an interruption.
func lostLocksError(results []load.Report) error {
	lost := 0
	for _, r := range results {
		for _, i := range r.Interruptions {
			if i.HeldLock == load.Lost || i.HeldLock == load.GrantedTwice {
				lost++
			}
		}
	}
	if lost == 0 {
		return nil
	}
	return cli.ExitErrorf(cli.ExitNotHeld, "a held lock was lost in %s", cli.Count(lost, "interruption", "interruptions"))
}

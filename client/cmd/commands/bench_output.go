package commands

import (
	"fmt"
	"io"
	"os"
	"text/tabwriter"
	"time"

	"golang.org/x/term"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// write prints the results, if there are any.
func (b *bench) write(results []load.Report) error {
	if b.json {
		return b.writeJSON(results)
	}
	if len(results) == 0 {
		return nil
	}
	table := tabwriter.NewWriter(b.sys.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(table, "workload\tseconds\tpairs\tpairs/s\tp50\tp90\tp99\tp99.9\tmax\tfewest/conn\tmost/conn\t\n")
	for _, r := range results {
		l := r.Latency
		fmt.Fprintf(table, "%s\t%.1f\t%d\t%.0f\t%s\t%s\t%s\t%s\t%s\t%d\t%d\t\n",
			r.Workload, r.Elapsed.Seconds(), r.Pairs, r.Rate(),
			roundLatency(l.P50), roundLatency(l.P90), roundLatency(l.P99), roundLatency(l.P999), roundLatency(l.Max), r.Fewest, r.Most)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	return writeInterruptions(b.sys.Stdout, results)
}

// roundLatency drops insignificant digits.
func roundLatency(d time.Duration) time.Duration {
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond} {
		if d >= unit {
			return d.Round(unit / 100)
		}
	}
	return d
}

// benchResult is a result in JSON. Durations are seconds. The fields in nanoseconds repeat them for
// existing scripts. AllReleased is false if keys of the load may stay held until their leases end.
type benchResult struct {
	Workload  string  `json:"workload"`
	Elapsed   float64 `json:"elapsed"`
	ElapsedNS int64   `json:"elapsed_ns"`
	Pairs     int64   `json:"pairs"`
	Rate      float64 `json:"pairs_per_second"`
	Fewest    int64   `json:"fewest_pairs_of_a_connection"`
	Most      int64   `json:"most_pairs_of_a_connection"`
	P50       float64 `json:"p50"`
	P90       float64 `json:"p90"`
	P99       float64 `json:"p99"`
	P999      float64 `json:"p999"`
	Max       float64 `json:"max"`
	P50NS     int64   `json:"p50_ns"`
	P90NS     int64   `json:"p90_ns"`
	P99NS     int64   `json:"p99_ns"`
	P999NS    int64   `json:"p999_ns"`
	MaxNS     int64   `json:"max_ns"`

	Interruptions []benchInterruption `json:"interruptions"`
	AllReleased   bool                `json:"all_released"`
}

func (b *bench) writeJSON(results []load.Report) error {
	for _, r := range results {
		l := r.Latency
		line := cli.JSONLine(benchResult{
			r.Workload.String(), r.Elapsed.Seconds(), int64(r.Elapsed), r.Pairs, r.Rate(), r.Fewest, r.Most,
			l.P50.Seconds(), l.P90.Seconds(), l.P99.Seconds(), l.P999.Seconds(), l.Max.Seconds(),
			int64(l.P50), int64(l.P90), int64(l.P99), int64(l.P999), int64(l.Max),
			interruptionsJSON(r.Interruptions), r.Unreleased == nil,
		})
		if _, err := b.sys.Stdout.Write(line); err != nil {
			return err
		}
	}
	return nil
}

// clearLine goes to the start of the line and clears it.
const clearLine = "\r\x1b[K"

// progress displays a workload's progress. On a terminal it rewrites one line. Otherwise it prints
// a line for each update.
type progress struct {
	out      *os.File
	workload string
	terminal bool
}

func newProgress(out *os.File, workload string) *progress {
	return &progress{out, workload, term.IsTerminal(int(out.Fd()))}
}

// show prints an update and ignores write errors.
func (p *progress) show(now load.Progress) {
	text := fmt.Sprintf("%s: %s, %.0f pairs/s", p.workload, now.Elapsed.Round(100*time.Millisecond), now.Rate)
	if p.terminal {
		_, _ = fmt.Fprint(p.out, clearLine+text)
		return
	}
	_, _ = fmt.Fprintln(p.out, text)
}

// resumed prints a line that stays, so that the operator sees the effect of a fault at once.
func (p *progress) resumed(i load.Interruption) {
	p.clear()
	_, _ = fmt.Fprintf(p.out, "%s: %s at %.1fs, from %s to %s: callers waited %s, held lock: %s\n",
		p.workload, i.Cause, i.Offset.Seconds(), wire.Printable(i.From), wire.Printable(i.To), roundLatency(i.Wait), i.HeldLock)
}

// clear erases the progress line.
func (p *progress) clear() {
	if p.terminal {
		_, _ = fmt.Fprint(p.out, clearLine)
	}
}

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
//
// Time is when the load got its last reply, in UTC, where the table has local time. Offset is that instant
// since the start of the workload. Cause is "redirected", "disconnected", or "silent" after about a second
// without replies. From and To are the active node before and after. If the service has not returned when the
// workload ends, Recovered is false, To is missing, and the command skips the remaining workloads.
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

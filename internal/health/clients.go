package health

import (
	"fmt"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/jobstate"
)

func (j *judge) jobs() {
	for i := range j.Monitored {
		k := &j.Monitored[i]
		k.State = jobstate.Name(k)
		if k.Overdue {
			j.overdueJob(k)
		}
		if k.Failing {
			j.failingJob(k)
		}
	}
}

func (j *judge) overdueJob(k *adminapi.MonitoredKey) {
	last := "no run is known since " + timeText(k.Since)
	if k.LastGrant != nil {
		last = "its last run started at " + timeText(*k.LastGrant)
	}
	j.reportJob(k, jobOverdue, "is overdue.", last+", but one is expected every "+adminapi.DurationText(k.Interval))
}

func (j *judge) failingJob(k *adminapi.MonitoredKey) {
	how := "failed at " + timeText(k.LastFailure)
	if k.ExitCode != 0 {
		how += fmt.Sprintf(" with exit code %d", k.ExitCode)
	}
	if k.Result == "expired" {
		how += ", when its lease expired"
	}

	success := "no success since monitoring began at " + timeText(k.Since)
	if !k.LastSuccess.IsZero() {
		success = "last success at " + timeText(k.LastSuccess)
	}
	j.reportJob(k, jobFailing, how+".", success)
}

func (j *judge) reportJob(k *adminapi.MonitoredKey, kind *Kind, rest, detail string) {
	k.Severity = kind.Severity
	problem := j.report(kind, "The job "+adminapi.QuoteKey(k.Raw())+" "+rest, detail)
	problem.Keys = []adminapi.Key{k.Key}
	if k.Declared {
		problem.Advice += " If the job is gone for good, retire it with 'caddylock unmonitor KEY'."
	}
}

const (
	// maxShownWaits limits the lines of one deadlock.
	maxShownWaits = 10
	usualWait     = adminapi.Seconds(10 * time.Minute)
)

func (j *judge) waits() {
	for _, d := range j.Deadlocks {
		lines := []string{"possible deadlock for " + adminapi.DurationText(d.Lasted) + ":"}
		var keys []adminapi.Key
		for _, w := range d.Waits[:min(len(d.Waits), maxShownWaits)] {
			keys = append(keys, w.Key)
			lines = append(lines, fmt.Sprintf("%s waits for %s, held by %s", adminapi.OwnerText(&w.Waiter), adminapi.QuoteKey(w.Raw()), adminapi.OwnerText(&w.Holder)))
		}
		if more := len(d.Waits) - maxShownWaits; more > 0 {
			lines = append(lines, fmt.Sprintf("and %d more", more))
		}
		j.report(deadlock, "Clients wait for each other in a circle.", lines...).Keys = keys
	}

	if j.LongestWait > usualWait {
		j.report(longWait, "A client has been waiting for over ten minutes.", "longest wait "+adminapi.DurationText(j.LongestWait))
	}
}

// A denial is a loop once it has been repeated loopDenials times, most recently within loopPause.
const (
	loopDenials = 100
	loopPause   = time.Minute
)

func (j *judge) access(denials []adminapi.Denial) {
	loops := slices.DeleteFunc(slices.Clone(denials), func(d adminapi.Denial) bool {
		return d.Count < loopDenials || j.now.Sub(d.Last) > loopPause
	})
	sort.SliceStable(loops, func(i, k int) bool { return loops[i].Count > loops[k].Count })
	for _, d := range loops {
		request := strings.TrimSpace(d.Op + " " + adminapi.QuoteKey(d.Raw()))
		j.report(denialLoop, "A client repeats a denied request, which wastes the server's CPU.",
			fmt.Sprintf("%s was denied '%s' %d times since %s (%s)",
				adminapi.OwnerText(&d.Owner), request, d.Count, timeText(d.First), strings.TrimSpace(d.Reason+" "+d.Limit)))
	}

	if j.Recent.Denied > 0 && len(loops) == 0 {
		j.report(requestsDenied, "The access rules have denied requests.", count(j.Recent.Denied, "request")+" in the last 15 minutes")
	}
	if g := j.Guesser; g != nil {
		j.report(tokenGuessing, "A client was disconnected for guessing fencing tokens.", adminapi.OwnerText(&g.Owner)+", at "+timeText(g.Time))
	}
}

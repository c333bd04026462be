package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"
)

const (
	busyPct   metric = "% busy"
	overLimit metric = "requests over the limit"
)

// backEnds are HTTP servers that take their time, and that record when they worked.
type backEnds struct {
	// limit is how many requests each server should have at most.
	limit int
	// lengths are the times for the answers. They repeat in the order of arrival, so every proxy gets
	// the same work.
	lengths []time.Duration
	servers []*httptest.Server

	// mu guards the fields below.
	mu sync.Mutex
	// running is the number of requests at each server.
	running []int
	answers []answerTime
	// excess counts the requests that found their server at its limit.
	excess int
}

type answerTime struct{ began, ended time.Time }

// startBackEnds starts count servers. Pair it with close.
func startBackEnds(count, limit int, lengths ...time.Duration) *backEnds {
	b := &backEnds{limit: limit, lengths: lengths, running: make([]int, count)}
	for server := range count {
		b.servers = append(b.servers, httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			number := b.begin(server, time.Now())
			time.Sleep(lengths[number%len(lengths)])
			b.end(server, number, time.Now())
			_, _ = io.WriteString(w, "ok")
		})))
	}
	return b
}

func (b *backEnds) close() {
	for _, server := range b.servers {
		server.Close()
	}
}

func (b *backEnds) addrs() (addrs []string) {
	for _, server := range b.servers {
		addrs = append(addrs, server.Listener.Addr().String())
	}
	return addrs
}

func (b *backEnds) slots() int { return len(b.running) * b.limit }

// capacity returns how many requests the servers can answer in d.
func (b *backEnds) capacity(d time.Duration) int {
	var cycle time.Duration
	for _, length := range b.lengths {
		cycle += length
	}
	return int(d.Seconds() / cycle.Seconds() * float64(len(b.lengths)*b.slots()))
}

// begin records the arrival of a request, and returns its number.
func (b *backEnds) begin(server int, now time.Time) (number int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running[server] >= b.limit {
		b.excess++
	}
	b.running[server]++
	b.answers = append(b.answers, answerTime{began: now})
	return len(b.answers) - 1
}

func (b *backEnds) end(server, number int, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running[server]--
	b.answers[number].ended = now
}

// takeSample returns the figures of the recorded requests, and forgets them. They must have ended,
// and be more than the slots. The figures cover the time from the first arrival to the last, because
// no caller waits after that.
func (b *backEnds) takeSample() sample {
	b.mu.Lock()
	defer b.mu.Unlock()

	last := b.answers[len(b.answers)-1].began
	seconds := last.Sub(b.answers[0].began).Seconds()
	var worked time.Duration
	for _, a := range b.answers {
		worked += min(a.ended.Sub(a.began), last.Sub(a.began))
	}
	result := sample{
		perSecond: float64(len(b.answers)-b.slots()) / seconds,
		busyPct:   100 * worked.Seconds() / seconds / float64(b.slots()),
		overLimit: float64(b.excess),
	}

	b.answers = nil
	b.excess = 0
	return result
}

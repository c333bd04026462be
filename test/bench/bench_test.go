package main

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// scripted is a socket that ignores what is written, and replies from a reader.
type scripted struct {
	net.Conn
	replies io.Reader
}

func (s scripted) Read(p []byte) (int, error) { return s.replies.Read(p) }
func (scripted) Write(p []byte) (int, error)  { return len(p), nil }
func (scripted) SetDeadline(time.Time) error  { return nil }

var lockers = map[string]func(*conn) locker{
	"lock":  func(c *conn) locker { return &lineLocker{conn: c} },
	"redis": func(c *conn) locker { return &redisLocker{conn: c} },
	"blpop": func(c *conn) locker { return &redisLocker{conn: c, contended: true} },
	"wait":  func(c *conn) locker { return &redisLocker{conn: c, wait: true} },
}

const popped = "*2\r\n$1\r\na\r\n$1\r\nt\r\n*2\r\n$1\r\nb\r\n$1\r\nt\r\n"

// correctReplies answers a batch of the keys a and b.
var correctReplies = map[string]string{
	"lock":  "A 9 a\nA 10 b\nR 9 a\nR 10 b\n",
	"redis": "+OK\r\n+OK\r\n:1\r\n:1\r\n",
	"blpop": popped + ":1\r\n:1\r\n",
	"wait":  "+OK\r\n+OK\r\n:2\r\n:1\r\n:1\r\n:2\r\n",
}

func TestWrongRepliesFailTheMeasurement(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ kind, right, wrong string }{
		{"lock", "10", "9"}, {"lock", "10", "8"}, {"lock", "10", "010"}, {"lock", "A 10 b", "A 10 c"},
		{"lock", "A 9 a", "T a"}, {"lock", "R 9 a", "E R not-held a"}, {"lock", "R 10", "R 11"},
		{"redis", "+OK", "$-1"}, {"redis", ":1", ":0"},
		{"blpop", ":1", ":2"}, {"blpop", "\na\r", "\nc\r"}, {"wait", ":2", ":1"},
	} {
		replies := strings.ReplaceAll(correctReplies[c.kind], c.right, c.wrong)
		l := lockers[c.kind](newConn(scripted{replies: strings.NewReader(replies)}))
		if _, err := pairsOf(l, []string{"a", "b"}, 2, nil)(new(load.Histogram)); err == nil || errors.Is(err, io.EOF) {
			t.Errorf("%s: got %v for %q, want an error about the reply", c.kind, err, replies)
		}
	}
}

// Collecting garbage would take CPU time from the server, and from one product more than from another.
func TestCorrectRepliesAreCountedWithoutAllocating(t *testing.T) {
	for kind, text := range correctReplies {
		replies, latency := strings.NewReader(text), new(load.Histogram)
		l := lockers[kind](newConn(scripted{replies: replies}))
		step := pairsOf(l, []string{"a", "b"}, 2, nil)
		allocations := testing.AllocsPerRun(10, func() {
			replies.Reset(text)
			if kind == "lock" {
				l.(*lineLocker).last = l.(*lineLocker).last[:0]
			}
			if pairs, err := step(latency); pairs != 2 || err != nil {
				t.Fatalf("%s: got %d pairs and %v, want 2", kind, pairs, err)
			}
		})
		if allocations > 0 {
			t.Errorf("%s: a batch allocates %v times", kind, allocations)
		}
	}
}

func TestContestRejectsSecondHolderAndOldToken(t *testing.T) {
	t.Parallel()
	var c contest
	if err := c.granted(token("10")); err != nil {
		t.Fatal(err)
	}
	if c.granted(token("9")) == nil {
		t.Error("token 9 was accepted after token 10")
	}
	c.held.Lock()
	if c.granted(token("11")) == nil {
		t.Error("a second holder was accepted")
	}
}

func fixedOrder() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }

// In a fixed or rotating order, an entrant would nearly always inherit the leftovers of the same neighbour.
func TestEachEntrantFollowsEveryOtherAboutAsOften(t *testing.T) {
	t.Parallel()
	const rounds = 300
	var order string
	var entrants []*entrant
	for _, name := range []string{"a", "b", "c"} {
		entrants = append(entrants, &entrant{name: name, rounds: rounds, open: func() (turn, error) {
			return func(*load.Histogram) (sample, error) { order += name; return sample{}, nil }, nil
		}})
	}
	(&suite{ctx: t.Context(), order: fixedOrder()}).alternate("a load", entrants...)
	for _, pair := range []string{"ab", "ba", "ac", "ca", "bc", "cb"} {
		if count := strings.Count(order, pair); count < rounds/3 {
			t.Errorf("the turns %s follow each other %d times in %d rounds, want at least %d", pair, count, rounds, rounds/3)
		}
	}
}

func TestEntrantsAlternateAndFailAlone(t *testing.T) {
	t.Parallel()
	var order string
	enter := func(name string, rounds int, err error, rates ...float64) *entrant {
		return &entrant{name: name, rounds: rounds, open: func() (turn, error) {
			return func(*load.Histogram) (result sample, _ error) {
				order, result, rates = order+name, sample{perSecond: rates[0]}, rates[1:]
				return result, err
			}, nil
		}}
	}
	a, b := enter("a", 4, nil, 2, 20, 200, 6), enter("b", 4, nil, 1, 10, 100, 1)
	c, broken := enter("c", 2, nil, 1, 2), enter("x", 4, io.EOF, 1)
	s := &suite{ctx: t.Context(), order: fixedOrder()}
	s.alternate("a load", a, b, c, broken)
	if want := "^[abcx]{4}" + "(ab|ba)" + "[abc]{3}" + "(ab|ba)$"; !regexp.MustCompile(want).MatchString(order) {
		t.Errorf("got the turns %s, want %s", order, want)
	}
	if a.median(perSecond) != 13 || ratioOf(a, b, perSecond).median != 2 || broken.measured() || s.failures != 1 {
		t.Errorf("got a median of %v, a ratio of %v and %d failures, want 13, 2 and 1",
			a.median(perSecond), ratioOf(a, b, perSecond).median, s.failures)
	}
}

func TestShortKeepsThreeDigits(t *testing.T) {
	t.Parallel()
	for value, want := range map[float64]string{0.12345: "0.123", 999.9: "1,000", 7049: "7,050", 22_849: "22.8k", 999_999: "1M"} {
		if got := short(value); got != want {
			t.Errorf("got %s for %v, want %s", got, value, want)
		}
	}
}

func TestReportNamesMissingPeers(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	s := &suite{ctx: t.Context(), order: fixedOrder(), options: options{rounds: 1, only: regexp.MustCompile("")}}
	redis, loads := &row{setup: redisWith("Redis")}, connections(1)
	s.compare(loads, redis)
	addRates(s.table("Rates", header("", loads)...), loads, redis)
	var out bytes.Buffer
	s.print(&out, "A machine.")
	want := `## Rates

| | 1 × 1 |
|---|---|

## This run

A machine.

Redis: skipped, because redis-server is not in PATH.
`
	if out.String() != want || s.failures > 0 {
		t.Errorf("got %d failures and\n%s\nwant none and\n%s", s.failures, &out, want)
	}
}

func TestBadFlagsAreExplained(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"-run nod": "write some of all, blocks, busy", "-only (": "-only: ", "-loads 8": "-loads: ", "-rounds 0": "above 0", "-locks 5": "at least 1000",
		"-clients 0": "above 0", "-quota 0": "from 1 to 100",
		"node": "with -run", "-run go -skip libraries": "nothing to measure", "-server no-such-commit": "neither the file",
	} {
		if err := run(t.Context(), strings.Fields(args), os.Stdout); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", args, err, want)
		}
	}
}

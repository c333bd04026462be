package httplock

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/testnode"
)

func TestRefusalAtAServerInDoubtNamesTheCauseAndTheEnd(t *testing.T) {
	effort.SkipIfQuick(t)
	const doubt = time.Minute
	l := newLab(t, "")
	started := time.Now()
	node := testnode.Start(t, testnode.InDoubt(doubt))
	ready := time.Now()
	l.load("lock k {;wait 10m;servers " + testnode.Listen(t, node) + ";}")

	for range 3 { // Only the first request asks the server itself.
		sent := time.Now()
		refused := l.get("/").want(503)
		seconds, _ := strconv.Atoi(refused.Header.Get("Retry-After"))
		retry := time.Duration(seconds) * time.Second
		if least, most := doubt-time.Since(started), doubt-sent.Sub(ready)+2*time.Second; retry < least || retry > most {
			t.Errorf("got a Retry-After of %s, want %s to %s", retry, least, most)
		}
		if want := "may have lost locks, as in a power cut or a copy of its data"; !strings.Contains(refused.body, want) {
			t.Errorf("got %q, want %q in it", refused.body, want)
		}
	}
}

package httplock

import (
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/poll"
)

func TestExampleShowsWhoHoldsAndWhoWaits(t *testing.T) {
	l := newLab(t, "")
	alice, bob := setPasswords(t)
	l.loadExample(6)
	var finishes []func()
	for range 4 {
		_, finish := l.hold("/v1/chat?key=private", "Authorization", alice)
		finishes = append(finishes, finish)
	}
	waiter := l.send("POST", "/v1/embed", nil, "Authorization", bob)
	l.awaitKey("gpu", 4, 1)
	if lock, queue, _ := l.node().Lock("gpu"); lock.Holder.Note != "alice GET /v1/chat" || queue[0].Owner.Note != "bob POST /v1/embed" {
		t.Errorf("the holder has the note %q, and the waiter %q", lock.Holder.Note, queue[0].Owner.Note)
	}

	for _, finish := range finishes {
		finish()
	}
	l.next("/v1/embed").finish()
	waiter.want(200)
	poll.Until(t, "the history has both notes", func() bool {
		var notes []string
		for _, r := range l.node().History(replication.HistoryQuery{Key: "gpu", Limit: 100}).Records {
			notes = append(notes, r.Who.Note)
		}
		return slices.Contains(notes, "alice GET /v1/chat") && slices.Contains(notes, "bob POST /v1/embed")
	})
}

func TestNoValueOfANoteFailsItsRequest(t *testing.T) {
	t.Setenv("STAGE", "prod")
	const note = `note "{unset}{query.a} {query.b}"`
	l := newLab(t, "")
	for key, load := range map[string]func(){
		"gpu":              func() { l.load("lock gpu {;" + note + ";}") },
		"gpu/" + l.backend: func() { l.loadPool(note, "", l.backend) },
	} {
		load()
		for query, want := range map[string]string{
			"":                                   "",
			"b=ann":                              "ann",
			"a=1&a=2&b=ann":                      "1,2 ann",
			"a=x%0D%0Ay%00&b=ann":                "x\uFFFD\uFFFDy\uFFFD ann",
			"a=caf%E9&b=%2B50%25":                "caf\uFFFD +50%",
			"a=%7Benv.STAGE%7D":                  "{env.STAGE}",
			"a=" + strings.Repeat("%C3%A9", 999): strings.Repeat("é", 254) + "…",
		} {
			_, finish := l.hold("/?" + query)
			if lock, _, _ := l.node().Lock(key); lock.Holders != 1 || lock.Holder.Note != want {
				t.Errorf("%s with %s: got %d holders and the note %q, want %q", key, query, lock.Holders, lock.Holder.Note, want)
			}
			finish()
			l.awaitKey(key, 0, 0)
		}
	}

	l.load(`lock gpu {;note "{env.STAGE}: {path}";}`)
	request := l.get("/a%0Ab%FF")
	a := l.next("/a\nb\xff")
	if lock, _, _ := l.node().Lock("gpu"); lock.Holder.Note != "prod: /a\uFFFDb\uFFFD" {
		t.Errorf("got the note %q", lock.Holder.Note)
	}
	a.finish()
	request.want(200)
}

func TestBadNoteIsRejectedWithAdvice(t *testing.T) {
	l := newLab(t, "")
	for note, want := range map[string]string{
		"{header.Authorization}":       "a credential",
		"{header.proxy-authorization}": "a credential",
		"{header.Cookie}":              "a credential",
		`"by {header.X-API-Key}"`:      "a credential",
		"{header.Api-Key}":             "a credential",
		"":                             "takes one text",
		"{method} {path}":              "in quotes",
		"{http.request.methd}":         "not a placeholder",
		"\"two;lines\"":                "line break",
		strings.Repeat("x", 513):       "at most 512",
	} {
		if err := l.tryLoad("lock k {;note " + note + ";}"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", note, err, want)
		}
	}
}

func TestLoadingWarnsOfANoteThatMayHaveACredential(t *testing.T) {
	l := newLab(t, "")
	for note, want := range map[string]bool{
		"{uri}": true, "{query}": true, "{?query}": true, "{%uri}": true, "{%query}": true, "{orig_uri}": true, "{orig_query}": true,
		"{http.request.body}": true, "{cookie.id}": true, "{query.access_token}": true, "{api_key}": true,

		"{http.auth.user.id} {client_ip} {method} {host} {path} {%path} {orig_path} {query.model} {uuid}": false,
	} {
		before := len(l.log())
		l.load(`lock k {;note "` + note + `";}`)
		if log := l.log()[before:]; strings.Contains(log, "may contain a credential") != want {
			t.Errorf("%s: got the log\n%s\nwant a warning: %t", note, log, want)
		}
	}
}

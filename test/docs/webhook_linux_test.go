package docs

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

const (
	// webhookPath has a character that ends a command for the shell, and one that does so for cron.
	webhookPath = "/hooks/a%2Fb/slack?wait=true&thread_id=1"
	// maxChatMessage is Discord's limit, in characters.
	maxChatMessage = 2000
)

// startWebhook starts a webhook that rejects what Slack's or Discord's documentation rules out.
// The channel has the message that it has accepted.
func startWebhook(t *testing.T) (address string, _ <-chan string) {
	t.Helper()
	messages := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var payload map[string]any
		body, _ := io.ReadAll(r.Body)
		err := json.Unmarshal(body, &payload)
		text, _ := payload["text"].(string)
		switch {
		case r.Method != http.MethodPost || r.RequestURI != webhookPath:
			w.WriteHeader(http.StatusNotFound)
		case err != nil || r.Header.Get("Content-Type") != "application/json":
			w.WriteHeader(http.StatusBadRequest)
		case text == "" || utf8.RuneCountInString(text) > maxChatMessage:
			w.WriteHeader(http.StatusBadRequest)
		default:
			messages <- text
			_, _ = io.WriteString(w, "ok")
		}
	}))
	t.Cleanup(server.Close)
	return server.URL + webhookPath, messages
}

// webhookCommand returns the manual's command for a new webhook, as cron runs it, and that webhook's messages.
func (r *reader) webhookCommand() (string, <-chan string) {
	r.t.Helper()
	if r.run("command -v jq >/dev/null && command -v curl || true") == "" {
		r.t.Skip("jq or curl is not installed")
	}

	// Cron passes a variable on as it is, but cuts a command at the first %.
	address, messages := startWebhook(r.t)
	before, _, _ := strings.Cut(r.block(schedulesPage, "curl"), "=https://")
	variable := before[strings.LastIndex(before, "\n")+1:]
	r.env = append(r.env, variable+"="+address)
	post, _, _ := strings.Cut(r.cronCommand(schedulesPage, "curl"), "%")
	return post, messages
}

func TestWebhookGetsTheTextOfTheMail(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	post, messages := r.webhookCommand()
	r.run(r.block(schedulesPage, "caddylock monitor"))
	r.run("! caddylock run billing/failed --monitor 26h --envfile client.env -- false")

	mail := "! " + r.cronCommand(schedulesPage, "* caddylock status")

	r.expect(post, noOutput)
	if len(messages) > 0 {
		t.Fatalf("a healthy job caused the message %q", <-messages)
	}

	for _, keys := range []string{"billing/failed", `billing/failed 'billing/"a\b"'`, "$(seq -f billing/job%g 30)"} {
		withKeys := strings.NewReplacer("billing/nightly-sync", keys)
		want := strings.TrimSpace(r.run(withKeys.Replace(mail)))
		want = want[max(0, len(want)-maxChatMessage):]
		r.expect(withKeys.Replace(post), noOutput)
		if len(messages) == 0 {
			t.Fatalf("%s: got no message", keys)
		}
		if got := <-messages; got != want {
			t.Errorf("%s: got %q, want %q", keys, got, want)
		}
	}
}

func TestWebhookPingsNoChat(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	post, messages := r.webhookCommand()
	r.expect(strings.Replace(post, "billing/nightly-sync", "'billing/<!channel>' billing/@everyone billing/@here", 1), noOutput)
	if len(messages) == 0 {
		t.Fatal("got no message")
	}
	got := <-messages
	for _, want := range []string{"billing/&lt;!channel>", "billing/@ everyone", "billing/@ here"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
	if ping := regexp.MustCompile("<|@everyone|@here").FindString(got); ping != "" {
		t.Errorf("got %q, in which %q can ping a chat", got, ping)
	}
}

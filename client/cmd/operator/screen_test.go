package operator

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-runewidth"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestTableFitsTerminal(t *testing.T) {
	t.Parallel()
	rows := [][]cell{
		cells("KEY", "HOLDER", "WAITERS"),
		cells(strings.Repeat("k", 300), "10.0.0.9:4711", "12"),
		cells("鍵/鍵/鍵/鍵/鍵/鍵/鍵", "10.0.0.10:4711", "3"),
	}
	for width := 1; width < 120; width++ {
		for _, line := range strings.Split((&screen{width: width}).table(rows...), "\n") {
			if got := runewidth.StringWidth(line); got > width {
				t.Fatalf("a line is %d columns wide, the terminal %d: %q", got, width, line)
			}
		}
	}
	if text := (&screen{width: 60}).table(rows...); !strings.Contains(text, "…") || !strings.Contains(text, "10.0.0.10:4711  3") {
		t.Errorf("got\n%swant only the key shortened", text)
	}
	if text := (&screen{}).table(rows...); !strings.Contains(text, rows[1][0].text+"  10.0.0.9:4711 ") {
		t.Errorf("without a terminal: got\n%swant nothing shortened", text)
	}
}

func TestShortenedKeysStayDistinct(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string][]string{
		"ends":       {"tenants/acme/prod/deploy-eu-west-1", "tenants/acme/prod/deploy-eu-west-2"},
		"beginnings": {"acme/environments/prod/deploy-europe", "bank/environments/prod/deploy-europe"},
		"wide":       {"鍵/鍵/鍵/鍵/鍵/鍵/鍵/一", "鍵/鍵/鍵/鍵/鍵/鍵/鍵/二"},
	} {
		for width := minColumnWidth; width < 40; width++ {
			short := shortenDistinct(keys, width, width/3)
			if short[0] == short[1] {
				t.Errorf("%s: at %d columns both are %q", name, width, short[0])
			}
			for _, text := range short {
				if got := runewidth.StringWidth(text); got > width {
					t.Errorf("%s: %q has %d columns, want at most %d", name, text, got, width)
				}
			}
		}
	}
	if got := shorten("tenants/acme/prod", 10, 3); got != "ten…e/prod" {
		t.Errorf("got %q, want the middle omitted", got)
	}
}

func TestTableDropsEmptyColumnsFirst(t *testing.T) {
	t.Parallel()
	rows := [][]cell{cells("KEY", "HOLDER", "WAITERS"), cells("tenants/acme/prod", "10.0.0.9:4711", "")}
	if got, want := (&screen{width: 33}).table(rows...), "KEY                HOLDER\ntenants/acme/prod  10.0.0.9:4711\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestNarrowListDropsAnIdentityThatAllHoldersShare(t *testing.T) {
	t.Parallel()
	list := func(width int, other adminapi.Owner) string {
		ana := adminapi.Owner{Identity: "billing", ClientName: "ana-caddylock@web1"}
		return (&screen{width: width}).lockTable([]adminapi.Lock{
			{Key: adminapi.KeyOf("billing/environments/staging"), Hold: &adminapi.Hold{Holder: ana}, Waiters: 1},
			{Key: adminapi.KeyOf("billing/report"), Hold: &adminapi.Hold{Holder: other}},
		})
	}
	colleague := adminapi.Owner{Identity: "billing", ClientName: "bo"}
	wantParts(t, list(80, colleague), `billing/environments/staging  "ana-caddylock@web1"`, ` "bo"`)
	wantParts(t, list(80, adminapi.Owner{Identity: "billing"}), ` "ana-caddylock@web1"`, " billing ")
	for _, width := range []int{0, 120} {
		wantParts(t, list(width, colleague), `billing:"ana-caddylock@web1"`)
	}
	wantParts(t, list(80, adminapi.Owner{Identity: "search", ClientName: "bo"}), "staging  billin", `search:"bo"`)
	wantParts(t, list(80, adminapi.Owner{ClientName: "bo"}), "staging  billin")
}

func TestFitEventShortensKey(t *testing.T) {
	t.Parallel()
	event := &adminapi.Event{Event: "released", LockEvent: &adminapi.LockEvent{
		Key: adminapi.KeyOf("tenants/acme/prod/deploy-eu-west-1"), Holder: adminapi.Owner{Client: "Twc_LIk0AY4uSKBIXqqBTw", Address: "10.0.0.9:4711"}, For: adminapi.Seconds(time.Second),
	}}
	if got := fitEvent(event, 50); got != "tenant…oy-eu-west-1  10.0.0.9:4711 was held for 1s" {
		t.Errorf("got %q, want a shortened key with the address and duration", got)
	}
	event.Lost = &adminapi.LostLock{Token: 4711}
	if got := fitEvent(event, 50); !strings.HasSuffix(got, "token 4711 is void") {
		t.Errorf("got %q, want the whole conflict", got)
	}
}

func TestColumnsAlign(t *testing.T) {
	t.Parallel()
	got := (&screen{}).table(cells("KEY", "WAITERS"), cells("größe", "1"), cells("鍵", "2"), cells("a", ""))
	if want := "KEY    WAITERS\ngröße  1\n鍵     2\na\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestColoursDoNotMoveColumns(t *testing.T) {
	t.Parallel()
	rows := [][]cell{cells("A", "B"), {{text: "red", colour: red}, {text: "x"}}}
	if got, want := (&screen{colours: true}).table(rows...), "\x1b[1mA\x1b[0m    \x1b[1mB\x1b[0m\n\x1b[31mred\x1b[0m  x\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestProblemsAreWrappedAndEscaped(t *testing.T) {
	t.Parallel()
	problem := adminapi.Problem{
		Code: "down", Severity: adminapi.Warning, Summary: "b:1 is down.", Detail: "connection refused by the machine\n\x1b", Advice: "See 'caddylock ls'.", More: 2,
	}
	const want = `warning: b:1 is down.
[down]
  connection refused by
  the machine
  \x1b
  and 2 more of this
  kind; see --json
  See 'caddy lock ls'.

`
	if got := (&screen{width: 24, program: "caddy lock"}).problems([]adminapi.Problem{problem}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLinesBreakBetweenWords(t *testing.T) {
	t.Parallel()
	text := "5 keys are held, 12 acquires wait\nverylongname.example.com:7301 is active\n鍵鍵鍵 鍵鍵鍵\n"
	if got, want := (&screen{width: 12}).wrap(text), "5 keys are\nheld, 12\nacquires\nwait\nverylongname\n.example.com\n:7301 is\nactive\n鍵鍵鍵\n鍵鍵鍵\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := new(screen).wrap(text); got != text {
		t.Errorf("without a terminal: got\n%swant the text unchanged", got)
	}
}

func TestControlCharactersAreEscaped(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"orders/42": "orders/42", "größe ok": "größe ok", "\x1b[31mred": `\x1b[31mred`, "a\x9bb": `a\x9bb`,
		"\u009b1m": `\u009b1m`, "\u202egnp": `\u202egnp`, "a\tb\x7f": `a\tb\x7f`,
	} {
		if got := printable(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{"\x1b[31m", "\u009b1m", "\x7f", "\u202e", "\U000e0041", "größe 🔒"} {
		line := cli.JSONLine(map[string]string{"key": text})
		if got := printable(strings.TrimSuffix(string(line), "\n")); got+"\n" != string(line) {
			t.Errorf("%q is in JSON as %q", text, line)
		}
		var back map[string]string
		if err := json.Unmarshal(line, &back); err != nil || back["key"] != text {
			t.Errorf("%q comes back from JSON as %q (%v)", text, back["key"], err)
		}
	}
}

func TestFormatDuration(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		0: "0s", 1500 * time.Microsecond: "2ms", 999 * time.Millisecond: "999ms", 1260 * time.Millisecond: "1.2s",
		59*time.Second + 999*time.Millisecond: "59.9s", 61 * time.Second: "1m01s", 3*time.Hour + 62*time.Second: "3h01m",
		50 * time.Hour: "2d02h", 10 * time.Minute: "10m", 3 * time.Hour: "3h", 2 * time.Second: "2s",
	} {
		if got := formatDuration(d); got != want {
			t.Errorf("%s: got %s, want %s", d, got, want)
		}
	}
}

func TestPrintedDurationIsValidFlagValue(t *testing.T) {
	t.Parallel()
	var value time.Duration
	flag := &cli.DurationValue{Value: &value}
	if err := flag.Set(formatDuration(50 * time.Hour)); err != nil || value != 50*time.Hour {
		t.Errorf("round trip of 50h: got %s (%v)", value, err)
	}
}

package logline

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

func TestClientIsIdentityHostOrNetwork(t *testing.T) {
	t.Parallel()
	for _, same := range [][]string{
		{Client("", "192.0.2.1:5"), Client("", "192.0.2.1:6"), Client("", "192.0.2.1"), Client("", "[::ffff:192.0.2.1]:7")},
		{Client("", "[2001:db8::1]:5"), Client("", "[2001:db8::ffff:1]:6"), Client("", "2001:db8::2")},
		{Client("", "[fe80::1%eth0]:5"), Client("", "[fe80::2%eth1]:5")},
		{Client("team-a", "192.0.2.1:5"), Client("team-a", "192.0.2.2:5")},
	} {
		for _, one := range same {
			if one != same[0] {
				t.Errorf("%q are several clients, want one", same)
			}
		}
	}
	seen := make(map[string]bool)
	for _, one := range []string{
		Client("", "192.0.2.1:5"), Client("", "192.0.2.2:5"), Client("", "[2001:db8::1]:5"), Client("", "[2001:db8:0:1::1]:5"),
		Client("", "@"), Client("", ""), Client("192.0.2.1", ""), Client("@", ""),
	} {
		if seen[one] {
			t.Errorf("two different clients have the key %q", one)
		}
		seen[one] = true
	}
}

// jsonLogger returns a logger and its JSON output.
func jsonLogger() (*zap.Logger, *strings.Builder) {
	var lines strings.Builder
	encoder := zapcore.NewJSONEncoder(zapcore.EncoderConfig{MessageKey: "msg"})
	return zap.New(zapcore.NewCore(encoder, zapcore.AddSync(&lines), zap.DebugLevel)), &lines
}

type object struct{}

func (object) MarshalLogObject(to zapcore.ObjectEncoder) error {
	to.AddByteString("inner", []byte("o\u202e"))
	return to.AddArray("list", zapcore.ArrayMarshalerFunc(func(to zapcore.ArrayEncoder) error {
		to.AppendString("l\u009b")
		return to.AppendReflected([]string{"r\u2066"})
	}))
}

func (object) String() string { return "s\u200f" }

func TestAllFieldsArePrintable(t *testing.T) {
	t.Parallel()
	log, lines := jsonLogger()
	log = Printable(Printable(log)).With(zap.String("with", "w\u202e"))
	log.Warn("m\u009b",
		zap.String("key", "k\u202e\x7f"), zap.String("escaped", `\u202e`), zap.String("plain", "größe 日本"),
		zap.Error(errors.New("reading \"a\\x00\": \x9b")), zap.Strings("keys", []string{"a\x7f", "b"}),
		zap.Object("object", object{}), zap.Stringer("stringer", object{}), zap.Inline(object{}), zap.ByteString("bytes", []byte("\xff")),
		zap.Any("any", map[string]string{"x": "y\u202a"}), zap.Int("number", 1))
	const want = `{"msg":"m\\u009b","with":"w\\u202e","key":"k\\u202e\\x7f","escaped":"\\\\u202e","plain":"größe 日本",` +
		`"error":"reading \"a\\x00\": \\x9b","keys":["a\\x7f","b"],` +
		`"object":{"inner":"o\\u202e","list":["l\\u009b","[\"r\\u2066\"]"]},"stringer":"s\\u200f",` +
		`"inner":"o\\u202e","list":["l\\u009b","[\"r\\u2066\"]"],"bytes":"\\xff","any":"{\"x\":\"y\\u202a\"}","number":1}` + "\n"
	if lines.String() != want {
		t.Errorf("got\n%swant\n%s", lines, want)
	}
}

// denied logs a line that a client has caused.
func denied(log *zap.Logger, identity, addr string) {
	log.Warn("denied", zap.String("event", "denied"), zap.String("identity", identity), zap.String("client_addr", addr))
}

func TestSuppressedLinesAreSummarized(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		log := NewBudget().Logger(zap.New(core).Named("lock"))
		for range 100 {
			denied(log, "team-a", "192.0.2.1:5")
		}
		denied(log, "team-b", "192.0.2.1:5")
		if got := len(logs.TakeAll()); got != defaultAllowance+1 {
			t.Fatalf("got %d lines, want %d", got, defaultAllowance+1)
		}
		time.Sleep(interval)
		synctest.Wait()
		all := logs.TakeAll()
		if len(all) != 1 {
			t.Fatalf("got %d lines after a minute, want 1", len(all))
		}
		if fields := all[0].ContextMap(); fields["lines"] != int64(90) || fields["identity"] != "team-a" || all[0].LoggerName != "lock" {
			t.Errorf("got the summary %v from logger %q, want 90 lines of team-a from logger lock", fields, all[0].LoggerName)
		}
		time.Sleep(time.Hour)
		if synctest.Wait(); logs.Len() != 0 {
			t.Errorf("got %d lines while idle, want 0", logs.Len())
		}
	})
}

func TestAnonymousClientsDoNotHideNamedOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		budget := NewBudget()
		log := budget.Logger(zap.New(core))
		for minute := range 30 {
			for i := range 50 * (minute + 1) {
				for range 20 {
					denied(log, "", fmt.Sprintf("10.0.%d.%d:1", i/50, i%50))
				}
			}
			denied(log, fmt.Sprint("team-", minute), "192.0.2.1:5")
			if logs.FilterField(zap.String("identity", fmt.Sprint("team-", minute))).Len() == 0 {
				t.Errorf("minute %d: the named client's line was suppressed", minute)
			}
			if len(budget.anonymous.accounts) > 30*maxLines {
				t.Errorf("got %d accounts, want at most %d", len(budget.anonymous.accounts), 30*maxLines)
			}
			time.Sleep(interval)
			synctest.Wait()
			if lines := len(logs.TakeAll()); lines > maxLines+1+2*(maxSummaries+1) {
				t.Errorf("minute %d: got %d lines, more than the budget allows", minute, lines)
			}
		}
	})
}

func TestNoisyClientsDoNotHideNewOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		log := NewBudget().Logger(zap.New(core))
		for minute := range 60 {
			for i := range 100 {
				for range 20 {
					denied(log, "", fmt.Sprintf("10.0.0.%d:1", i))
				}
			}
			fresh := fmt.Sprintf("192.0.2.%d:5", minute)
			denied(log, "", fresh)
			if minute > 0 && logs.FilterField(zap.String("client_addr", fresh)).Len() == 0 {
				t.Errorf("minute %d: the new client's line was suppressed", minute)
			}
			time.Sleep(interval)
		}
	})
}

package commands

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestRefusedAcquireSaysWhatToTry(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		op     wire.Op
		code   wire.Code
		shared bool
		want   string
	}{
		{wire.OpAcquire, wire.CodeBadLimit, false, "'caddylock denials' shows it"},
		{wire.OpAcquire, wire.CodeDenied, false, ""},
		{wire.OpAcquire, wire.CodeDenied, true, ""},
		{wire.OpAcquire, wire.CodeBadLease, false, ""},
		{wire.OpHello, wire.CodeDenied, false, ""},
	} {
		got := (&acquireFlags{shared: c.shared}).refusalHint(&client.RefusedError{Op: c.op, Code: c.code}, "caddylock")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

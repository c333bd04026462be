package caddymodule

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
)

// withoutDescriptors calls during while the process can open no file.
func (p *process) withoutDescriptors(during func()) {
	p.t.Helper()
	var usual unix.Rlimit
	must(p.t, unix.Prlimit(p.Pid(), unix.RLIMIT_NOFILE, nil, &usual))
	must(p.t, unix.Prlimit(p.Pid(), unix.RLIMIT_NOFILE, &unix.Rlimit{Max: usual.Max}, nil))
	during()
	must(p.t, unix.Prlimit(p.Pid(), unix.RLIMIT_NOFILE, &usual, nil))
}

func TestProcessAcceptsAgainAfterItsDescriptorsRanOut(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for name, configOf := range map[string]func(h *home) string{
		"a server of layer4": func(h *home) string { return h.config("") },
		"the port of a site": func(h *home) string {
			return "{\n\tadmin " + h.Admin() + "\n\tservers {\n\t\tlistener_wrappers {\n\t\t\tlayer4 {\n\t\t\t\troute {\n\t\t\t\t\tlock\n" +
				"\t\t\t\t}\n\t\t\t}\n\t\t}\n\t}\n}\nhttp://" + h.addr + " {\n\tbind 127.0.0.1\n}\n"
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHome(t)
			p := h.serve(configOf(h))
			holder := nodetest.Dial(t, h.addr)
			token := holder.Acquire("3600", "k")

			for round := 1; round <= 2; round++ {
				var early *nodetest.Caller
				p.withoutDescriptors(func() {
					early = nodetest.Dial(t, h.addr)
					caddytest.Await(t, func() error {
						if got := strings.Count(p.Log(), "accept-failed"); got != round {
							return fmt.Errorf("accept-failed was logged %d times, want %d", got, round)
						}
						return nil
					})
				})
				early.ExpectHolder(token, "k")
				nodetest.Dial(t, h.addr).ExpectHolder(token, "k")
				h.Run("reload", "--force", "--config", h.Path("Caddyfile"), "--adapter", "caddyfile")
			}
			holder.Release(token, "k")
		})
	}
}

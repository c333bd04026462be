package caddymodule

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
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

func (p *process) awaitFailedAccepts(want int) {
	p.t.Helper()
	caddytest.Await(p.t, func() error {
		if got := strings.Count(p.Log(), "accept-failed"); got != want {
			return fmt.Errorf("accept-failed was logged %d times, want %d", got, want)
		}
		return nil
	})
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
					p.awaitFailedAccepts(round)
				})
				early.ExpectHolder(token, "k")
				nodetest.Dial(t, h.addr).ExpectHolder(token, "k")
				h.Run("reload", "--force", "--config", h.Path("Caddyfile"), "--adapter", "caddyfile")
			}
			holder.Release(token, "k")
		})
	}
}

func TestProcessEveryServerAcceptsAgainAfterTheDescriptorsRanOut(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	h := newHome(t)
	addrs := []string{h.addr, ports.Free(t), ports.Free(t)}
	config := "{\n\tadmin off\n\tlayer4 {\n"
	for _, addr := range addrs {
		config += "\t\t" + addr + " {\n\t\t\troute {\n\t\t\t\tlock\n\t\t\t}\n\t\t}\n"
	}
	p := h.serve(config + "\t}\n}\n")
	token := nodetest.Dial(t, h.addr).Acquire("3600", "k")
	for _, addr := range addrs {
		p.AwaitReady(addr)
	}

	var early []*nodetest.Caller
	p.withoutDescriptors(func() {
		for _, addr := range addrs {
			early = append(early, nodetest.Dial(t, addr))
		}
		p.awaitFailedAccepts(len(addrs))
	})
	for i, addr := range addrs {
		early[i].ExpectHolder(token, "k")
		nodetest.Dial(t, addr).ExpectHolder(token, "k")
	}
}

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	_ "github.com/caddylock/caddylock" // registers the lock plugin
	"github.com/caddylock/caddylock/client"
)

// caddyfile is the configuration of a node. Every option that is not named has its default.
const caddyfile = `{
	admin off
	persist_config off
	auto_https disable_redirects
	lock {
		%s
	}
	layer4 {
		%s {
			route {
				%s
				lock
			}
		}
	}
}
%s
`

const (
	clusterOptions = `advertise %s
		peers %s
		secret nobody-else-knows-this
		replication %s`
	// certificateSite makes Caddy load a certificate.
	certificateSite = `https://%s {
	bind 127.0.0.1
	tls %s %s
}`
)

// What a node logs when another one knows all that it knows.
const standbyInSync = `"event":"standby-synced"`

// serveLocks is what this program does as a lock server: it is Caddy then.
func serveLocks() {
	go doWhatIsAsked()
	os.Args = append([]string{"caddy"}, os.Args[1:]...)
	caddycmd.Main()
}

// What a lock server does if it reads this on its standard input.
const (
	// returnMemory is to collect garbage and to give all memory back that it can.
	returnMemory   = "return memory"
	collectGarbage = "collect garbage"
)

// doneMark is what it logs then, after what was asked for.
const doneMark = ": done"

func doWhatIsAsked() {
	for asked := bufio.NewScanner(os.Stdin); asked.Scan(); {
		switch asked.Text() {
		case returnMemory:
			debug.FreeOSMemory()
		case collectGarbage:
			runtime.GC()
		}
		fmt.Fprintln(os.Stderr, asked.Text()+doneMark)
	}
}

// ask has a lock server do something, and waits until it is done.
func (p *process) ask(ctx context.Context, what string) error {
	before := p.says(what + doneMark)
	if _, err := io.WriteString(p.stdin, what+"\n"); err != nil {
		return err
	}
	return p.await(ctx, func(context.Context) error {
		if p.says(what+doneMark) == before {
			return fmt.Errorf("it does not %s", what)
		}
		return nil
	})
}

func startCaddylock(ctx context.Context, s *service) error {
	addrs, err := freeAddrs(s.standbys + 2)
	if err != nil {
		return err
	}
	site, addrs := addrs[0], addrs[1:]
	s.addrs = addrs
	for i := range addrs {
		if err := s.startNode(i, site, addrs); err != nil {
			return err
		}
	}
	s.dial = s.speaks(addrs[0], "Q ready", "Q 0 ")
	if err := s.awaitDial(ctx); err != nil {
		return err
	}
	return s.active().await(ctx, func(context.Context) error {
		if known := s.active().says(standbyInSync); known < s.standbys {
			return fmt.Errorf("%d of %d standbys have all the locks", known, s.standbys)
		}
		return nil
	})
}

func (s *service) startNode(i int, site string, addrs []string) error {
	var options, handler, sites string
	if len(addrs) > 1 {
		mode := "async"
		if s.sync {
			mode = "sync"
		}
		options = fmt.Sprintf(clusterOptions, addrs[i], strings.Join(addrs, " "), mode)
	}
	if s.identity != nil {
		handler = "tls"
		sites = fmt.Sprintf(certificateSite, site, s.identity.certFile, s.identity.keyFile)
	}
	home := filepath.Join(s.dir, fmt.Sprint("node", i))
	if err := os.Mkdir(home, 0o700); err != nil {
		return err
	}
	config := filepath.Join(home, "Caddyfile")
	if err := os.WriteFile(config, fmt.Appendf(nil, caddyfile, options, addrs[i], handler, sites), 0o600); err != nil {
		return err
	}
	return s.runSelf(roleLocks, []string{"XDG_DATA_HOME=" + home, "XDG_CONFIG_HOME=" + home},
		"run", "--config", config, "--adapter", "caddyfile")
}

// caddylockClient uses the Go client, whose connections survive a move.
func caddylockClient(s *service) (pairer, error) {
	c, err := client.New(s.addrs)
	if err != nil {
		return nil, err
	}
	s.closers = append(s.closers, func() {
		over, cancel := context.WithCancel(context.Background())
		cancel()
		_ = c.Close(over)
	})
	return func(ctx context.Context, key string) error {
		l, err := c.Acquire(ctx, key)
		if err != nil {
			return err
		}
		return l.Release(ctx)
	}, nil
}

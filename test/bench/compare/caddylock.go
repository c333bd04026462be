package main

import (
	"bufio"
	"cmp"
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
)

// caddyfile is a format for the lock options, the address, a handler before lock, and sites.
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

// standbyInSync is the event that the active node logs when a standby is in sync.
const standbyInSync = `"event":"standby-synced"`

// serveLocks is the main function of a lock server's process.
func serveLocks() {
	go serveControl()
	os.Args = append([]string{"caddy"}, os.Args[1:]...)
	caddycmd.Main()
}

// A lock server accepts these commands on stdin.
const (
	// returnMemory collects garbage and returns free memory to the system.
	returnMemory   = "return memory"
	collectGarbage = "collect garbage"
)

// doneMark follows the command in the log once the command has finished.
const doneMark = ": done"

func serveControl() {
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		switch commands.Text() {
		case returnMemory:
			debug.FreeOSMemory()
		case collectGarbage:
			runtime.GC()
		}
		fmt.Fprintln(os.Stderr, commands.Text()+doneMark)
	}
}

// control sends a command to a lock server and waits until it has finished.
func (p *process) control(ctx context.Context, command string) error {
	before := p.logged(command + doneMark)
	if _, err := io.WriteString(p.stdin, command+"\n"); err != nil {
		return err
	}
	return p.await(ctx, func(context.Context) error {
		if p.logged(command+doneMark) == before {
			return fmt.Errorf("command %q has not finished", command)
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
	s.dial = s.checkedDialer(addrs[0], "Q ready", "Q 0 ")
	if err := s.awaitDial(ctx); err != nil {
		return err
	}
	return s.active().await(ctx, func(context.Context) error {
		if inSync := s.active().logged(standbyInSync); inSync < s.standbys {
			return fmt.Errorf("%d of %d standbys are in sync", inSync, s.standbys)
		}
		return nil
	})
}

func (s *service) startNode(i int, site string, addrs []string) error {
	options := "journal " + cmp.Or(s.journal, "on") + "\n"
	var handler, sites string
	if len(addrs) > 1 {
		mode := "async"
		if s.quorum {
			mode = "quorum"
		} else if s.sync {
			mode = "sync"
		}
		options += fmt.Sprintf(clusterOptions, addrs[i], strings.Join(addrs, " "), mode)
	}
	if s.certificate != nil {
		handler = "tls"
		sites = fmt.Sprintf(certificateSite, site, s.certificate.certFile, s.certificate.keyFile)
	}
	home, err := os.MkdirTemp(cmp.Or(s.dataDir, s.dir), "caddylock")
	if err != nil {
		return err
	}
	s.data = append(s.data, home)
	config := filepath.Join(home, "Caddyfile")
	if err := os.WriteFile(config, fmt.Appendf(nil, caddyfile, options, addrs[i], handler, sites), 0o600); err != nil {
		return err
	}
	return s.runSelf(roleLocks, []string{"XDG_DATA_HOME=" + home, "XDG_CONFIG_HOME=" + home},
		"run", "--config", config, "--adapter", "caddyfile")
}

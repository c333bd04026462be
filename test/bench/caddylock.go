package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/caddylock/caddylock/test/caddytest"
)

const rootModule = "github.com/caddylock/caddylock"

var caddylock = &product{start: startCaddylock, connect: func(v *service, _ bool) (locker, error) {
	c, err := v.dial(v.addrs[0])
	l := &lineLocker{conn: c}
	if v.longLeases {
		l.head = lastingHead
	}
	return l, err
}}

// lockServer returns a single node with the given options.
func lockServer(name string, options ...string) setup {
	return setup{name: name, product: caddylock, options: options}
}

// site returns a single node with one HTTP site.
func site(name, body string) setup {
	return setup{name: name, product: caddylock, sites: []string{body}}
}

// serverSource is the program that xcaddy would generate.
const serverSource = `package main

import (
	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	_ "github.com/caddyserver/caddy/v2/modules/standard"

	_ "` + rootModule + `"
)

func main() { caddycmd.Main() }
`

// buildServer returns the path of a server. source is a binary, a commit, or "" for the working tree.
// tree is the directory of its source, which a binary lacks.
func (s *suite) buildServer(source string) (program, tree string, err error) {
	path := source
	if !filepath.IsAbs(path) {
		path = filepath.Join(s.root, path) // "go run -C" has left the user's directory.
	}
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		return path, "", nil
	}
	dir, err := os.MkdirTemp(s.dir, "server")
	if err != nil {
		return "", "", err
	}
	tree, main, program := s.root, filepath.Join(dir, "main.go"), filepath.Join(dir, "caddy")
	if source != "" {
		tree = filepath.Join(dir, "tree")
		if _, err := output(s.ctx, s.root, "git", "archive", "--prefix=tree/", "-o", tree+".tar", "--end-of-options", source); err != nil {
			return "", "", fmt.Errorf("%q is neither the file %s nor a commit: %w", source, path, err)
		}
		if _, err := output(s.ctx, dir, "tar", "-xf", tree+".tar"); err != nil {
			return "", "", err
		}
	}
	if err := os.WriteFile(main, []byte(serverSource), 0o600); err != nil {
		return "", "", err
	}
	_, err = output(s.ctx, tree, "go", "build", "-ldflags=-w", "-o", program, main)
	return program, tree, err
}

func startCaddylock(ctx context.Context, v *service) error {
	for _, addr := range v.addrs {
		home := filepath.Join(v.dir, portOf(addr))
		if err := os.WriteFile(home+".caddyfile", v.caddyfile(addr), 0o600); err != nil {
			return err
		}
		cmd := caddytest.RunCommand(v.executable, home, home+".caddyfile")
		if err := v.run(cmd); err != nil {
			return err
		}
	}
	if err := v.awaitStandbys(ctx); err != nil {
		return err
	}
	return v.awaitReply(ctx, "Q ready\n", "Q 0 ")
}

// awaitStandbys waits until the first node has started, and the others are in sync with it.
func (v *service) awaitStandbys(ctx context.Context) error {
	return v.active().await(ctx, func(context.Context) error {
		log := v.active().logged()
		if !strings.Contains(log, "serving initial configuration") || strings.Count(log, `"event":"standby-synced"`) < v.nodes()-1 {
			return fmt.Errorf("the node has not started, or its standbys are not in sync:\n%s", log)
		}
		return nil
	})
}

// caddyfile returns the configuration of the node at addr.
func (v *service) caddyfile(addr string) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "{\nadmin off\npersist_config off\nauto_https disable_redirects\nlock {\n%s\n", strings.Join(v.options, "\n"))
	if v.replication != "" {
		fmt.Fprintf(&b, "advertise %s\npeers %s\nsecret nobody-else-knows-this\nreplication %s\n", addr, strings.Join(v.addrs, " "), v.replication)
	}
	handlers := "lock"
	if v.certificate != nil {
		handlers = "tls\nlock"
	}
	fmt.Fprintf(&b, "}\nlayer4 {\n%s {\nroute {\n%s\n}\n}\n}\n}\n", addr, handlers)
	for i, body := range v.sites {
		fmt.Fprintf(&b, "http://%s {\nbind 127.0.0.1\n%s\n}\n", v.siteAddrs[i], body)
	}
	if c := v.certificate; c != nil { // Only a site makes Caddy load a certificate.
		fmt.Fprintf(&b, "https://%s {\nbind 127.0.0.1\ntls %s %s\n}\n", v.siteAddrs[len(v.sites)], c.certFile, c.keyFile)
	}
	return b.Bytes()
}

// lineLocker speaks the lock protocol.
type lineLocker struct {
	*conn
	// head begins each acquire. Empty stands for acquireHead.
	head string
	// releases holds the lines that release the last batch, which are also the replies to them.
	releases []byte
	last     token
}

// These acquires wait without limit.
const (
	// acquireHead has the clients' default lease.
	acquireHead = "A 30 0 "
	// lastingHead outlasts a measurement, so its replies wait for the disk. sharedHead also asks for one of two places.
	lastingHead, sharedHead = "A 300 0 ", "A 300/2 0 "
)

func (l *lineLocker) acquire(keys []string) (token, error) {
	head := cmp.Or(l.head, acquireHead)
	l.out, l.releases = l.out[:0], l.releases[:0]
	for _, key := range keys {
		l.out = append(append(append(l.out, head...), key...), '\n')
	}
	if err := l.send(l.out); err != nil {
		return nil, err
	}
	for _, key := range keys {
		line, err := l.in.ReadSlice('\n')
		if err != nil {
			return nil, err
		}
		if !l.accept(line, key) {
			return nil, fmt.Errorf("got %q, want a grant of %q with a token above %q", line, key, l.last)
		}
		l.releases = append(append(append(l.releases, "R "...), l.last...), line[len(line)-len(key)-2:]...)
	}
	return l.last, nil
}

// accept reports whether line grants key with a greater token than all before, and notes the token.
func (l *lineLocker) accept(line []byte, key string) bool {
	end := len(line) - len(key) - 2
	if end <= 2 || string(line[:2]) != "A " || line[end] != ' ' || string(line[end+1:len(line)-1]) != key {
		return false
	}
	return l.last.advance(line[2:end])
}

func (l *lineLocker) release([]string) error {
	if err := l.send(l.releases); err != nil {
		return err
	}
	return l.expect(l.releases)
}

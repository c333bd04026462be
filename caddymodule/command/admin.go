package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"
	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

const adminExitHelp = `Exit codes:
  0   success
  64  usage error
  69  the admin endpoint is unreachable, or Caddy runs no lock server
  70  other error
  77  rejected, for example because the node is not active
  79  the key is not held
  128+n  ended by signal n`

const (
	// maxResponse limits the size of a response in bytes.
	maxResponse = 64 << 20
	// defaultAdminTimeout bounds read-only requests. Searching millions of keys takes seconds.
	defaultAdminTimeout = 15 * time.Second
	defaultAdminPort    = "2019"
	addressUsage        = "`address` of Caddy's admin endpoint, not of the lock port (default localhost:" + defaultAdminPort + ")"
)

// adminClient sends requests to Caddy's admin endpoint.
type adminClient struct {
	address, config, adapter string
	// program is the name of this program, for hints.
	program string
	// timeout bounds get.
	timeout time.Duration
	// resolved reports whether address is final.
	resolved bool
}

// addAdminFlags declares the flags that select the admin endpoint.
func addAdminFlags(cmd *cobra.Command, sys *cli.System) *adminClient {
	a := &adminClient{program: sys.Name, timeout: defaultAdminTimeout}
	flags := cmd.Flags()
	flags.StringVar(&a.address, "address", "", addressUsage)
	flags.StringVarP(&a.config, "config", "c", "", "configuration `file` to read the admin address from, unless --address is set")
	flags.StringVarP(&a.adapter, "adapter", "a", "", "`name` of the config adapter to apply to --config")
	return a
}

// resolve determines the address from the flags on first use.
func (a *adminClient) resolve() (err error) {
	if a.resolved {
		return nil
	}
	if strings.HasPrefix(a.address, "https://") {
		return cli.UsageErrorf("--address is %q, but the admin endpoint uses plain HTTP; use host:port", a.address)
	}
	a.address = adminAddress(a.address)
	if a.address == "" && a.config == "" {
		a.address = defaultAdmin(caddy.DefaultAdminListen, serviceSocket, os.Getenv("CADDY_ADMIN") != "")
	}
	if a.address, err = caddycmd.DetermineAdminAPIAddress(a.address, nil, a.config, a.adapter); err != nil {
		return cli.UsageErrorf("finding the admin address: %w", err)
	}
	a.resolved = true
	return nil
}

// adminAddress normalizes a URL, a bare port, a bare host or a socket path to a Caddy address.
func adminAddress(text string) string {
	text = strings.TrimSuffix(strings.TrimPrefix(text, "http://"), "/")
	if _, err := strconv.ParseUint(text, 10, 16); err == nil {
		text = ":" + text
	}
	switch {
	case strings.HasPrefix(text, "/"):
		return "unix/" + text
	case text == "", strings.Contains(text, "/"): // unix/, or another network that Caddy knows
		return text
	case strings.HasPrefix(text, ":"):
		return "localhost" + text
	case !strings.Contains(text, ":"):
		return text + ":" + defaultAdminPort
	}
	return text
}

// open sends a request and returns the response body. path must already be encoded. Caddy's request
// function takes no context, so the request is abandoned when ctx ends. The process exits soon
// after.
func (a *adminClient) open(ctx context.Context, method, path string, query url.Values) (io.ReadCloser, error) {
	if err := a.resolve(); err != nil {
		return nil, err
	}
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	type outcome struct {
		resp *http.Response
		err  error
	}
	done := make(chan outcome, 1)
	go func() {
		// Caddy creates a client for each request, so the connection is never reused.
		resp, err := caddycmd.AdminAPIRequest(a.address, method, path, http.Header{"Connection": {"close"}}, nil)
		done <- outcome{resp, err}
	}()
	select {
	case o := <-done:
		if o.err != nil {
			return nil, a.explain(o.err)
		}
		return o.resp.Body, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// get sends a GET request with a timeout and decodes the response.
func (a *adminClient) get(ctx context.Context, path string, query url.Values, into any) error {
	if err := a.resolve(); err != nil {
		return err
	}
	timedOut := cli.ExitErrorf(cli.ExitUnavailable, "caddy at %s did not respond within %s", a.address, a.timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, a.timeout, timedOut)
	defer cancel()
	return a.do(ctx, http.MethodGet, path, query, into)
}

// do sends a request and decodes the response.
func (a *adminClient) do(ctx context.Context, method, path string, query url.Values, into any) error {
	body, err := a.open(ctx, method, path, query)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	defer context.AfterFunc(ctx, func() { _ = body.Close() })()
	err = json.NewDecoder(io.LimitReader(body, maxResponse)).Decode(into)
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return a.badResponse(err)
	}
	return nil
}

func (a *adminClient) badResponse(err error) error {
	return fmt.Errorf("reading the response from caddy at %s: %w", a.address, err)
}

// httpErrorPattern extracts the status and body from an error of caddycmd.AdminAPIRequest.
var httpErrorPattern = regexp.MustCompile(`(?s)^caddy responded with error: HTTP ([0-9]+): (.*)$`)

// noSuchPath starts the API's error for an unknown path. It is the same in all releases and must
// not change.
const noSuchPath = "there is nothing at this path"

var errEarlierRelease = errors.New("runs an earlier release without this command; restart it with this release")

// explain converts a failed request's error to a message with an exit code.
func (a *adminClient) explain(err error) error {
	parts := httpErrorPattern.FindStringSubmatch(err.Error())
	if parts == nil && strings.HasPrefix(a.address, "unix/") && strings.Contains(err.Error(), os.ErrPermission.Error()) {
		return cli.ExitErrorf(cli.ExitUnavailable, "cannot connect to caddy at %s: permission denied; run this with sudo or as caddy's user", a.address)
	}
	if parts == nil && strings.Contains(err.Error(), "malformed HTTP") {
		return cli.ExitErrorf(cli.ExitUnavailable, "%s is not Caddy's admin endpoint and may be a lock port; set the endpoint with --address or --config", a.address)
	}
	if parts == nil {
		return cli.ExitErrorf(cli.ExitUnavailable, "cannot reach Caddy's admin endpoint at %s; check that Caddy is running, or set --address or --config (%w)", a.address, err)
	}
	status, _ := strconv.Atoi(parts[1])
	var body struct {
		Error string `json:"error"`
	}
	fromPlugin := json.Unmarshal([]byte(parts[2]), &body) == nil && body.Error != ""
	if !fromPlugin {
		body.Error = fmt.Sprintf("status %d", status)
	}
	code := cli.ExitOther
	switch status {
	case http.StatusConflict, http.StatusForbidden:
		code = cli.ExitRefused
	case http.StatusBadRequest:
		code = cli.ExitUsage
	case http.StatusServiceUnavailable:
		code = cli.ExitUnavailable
	case http.StatusNotFound:
		if !fromPlugin {
			return cli.ExitErrorf(cli.ExitUnavailable, "caddy at %s does not include the lock plugin", a.address)
		}
		if strings.HasPrefix(body.Error, noSuchPath) {
			return cli.ExitErrorf(cli.ExitOther, "caddy at %s %w", a.address, errEarlierRelease)
		}
		code = cli.ExitNotHeld
	}
	return cli.ExitErrorf(code, "caddy at %s: %s", a.address, body.Error)
}

// serviceSocket is the admin endpoint of the service that packaging/ installs. Only root and
// the service can use it.
const serviceSocket = "unix//run/caddylock/admin.sock"

// defaultAdmin chooses the admin endpoint when no flag names one. It prefers the service's socket
// to Caddy's default address, because any local user can listen on that address and impersonate the
// server. It returns caddyDefault if there is no socket, if only caddyDefault accepts connections,
// or if the operator chose it with CADDY_ADMIN.
func defaultAdmin(caddyDefault, socket string, chosen bool) string {
	path := strings.TrimPrefix(socket, "unix/")
	if _, err := os.Stat(path); err != nil || chosen {
		return caddyDefault
	}
	addr, err := caddy.ParseNetworkAddress(caddyDefault)
	if err != nil || canConnect("unix", path) || !canConnect(addr.Network, addr.JoinHostPort(0)) {
		return socket
	}
	return caddyDefault
}

func canConnect(network, addr string) bool {
	conn, err := net.DialTimeout(network, addr, time.Second)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// forceRelease ends the lock with this key and token, and returns its last state.
func (a *adminClient) forceRelease(ctx context.Context, key, token string) (*api.Lock, error) {
	released := new(api.Lock)
	if err := a.do(ctx, http.MethodDelete, keyPath, url.Values{"key": {key}, "token": {token}}, released); err != nil {
		return nil, err
	}
	if released.Hold == nil {
		return nil, a.badResponse(errors.New("the holder is missing"))
	}
	return released, nil
}

// keyPath takes the key as a query parameter, because "//" and ".." in a path would be cleaned.
const keyPath = "/lock/keys/"

// lock fetches a key's holder and queue.
func (a *adminClient) lock(ctx context.Context, key string) (lock *api.Detail, err error) {
	lock = new(api.Detail)
	err = a.get(ctx, keyPath, url.Values{"key": {key}}, lock)
	if cli.ExitCode(err) == cli.ExitNotHeld && strings.Contains(key, ellipsis) {
		return nil, cli.ExitErrorf(cli.ExitNotHeld, "%w; %s marks a key that was shortened for the terminal: '%s ls | cat' shows full keys", err, ellipsis, a.program)
	}
	return lock, err
}

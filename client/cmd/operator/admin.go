package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/envfile"
	"github.com/caddylock/caddylock/client/cmd/internal/prompt"
	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/durations"
)

const (
	// maxResponse limits the size of a response in bytes.
	maxResponse = 64 << 20
	// defaultAdminTimeout bounds read-only requests. Searching millions of keys takes seconds.
	defaultAdminTimeout = 15 * time.Second
)

// adminClient sends requests to Caddy's admin endpoint, or to a status page.
type adminClient struct {
	address, config, adapter string
	sys                      *cli.System
	// caddy is nil in a program without Caddy.
	caddy *Caddy
	// timeout bounds get.
	timeout time.Duration
	// resolved reports whether the flags and the environment have been read.
	resolved bool
	// pages is nil for an admin endpoint. Otherwise address is one of its URLs while hasPage is set.
	// The page stays until it fails, so that the requests of one command see the same node.
	pages   *statusPages
	hasPage bool
	// mayBePage reports whether --address has a TCP port of which the kind is still unknown.
	mayBePage bool
	// guessed reports whether no flag has chosen the server, and the user may yet have to be told of it.
	guessed bool
	// attended reports whether a person reads standard error.
	attended bool
	// poolsCut reports whether the server has left some pools out of a list. A pool that is not listed may
	// then still exist and have waiters.
	poolsCut bool
}

// addAdminFlags declares the flags that select the admin endpoint.
func addAdminFlags(cmd *cobra.Command, sys *cli.System, caddy *Caddy) *adminClient {
	a := &adminClient{sys: sys, caddy: caddy, timeout: defaultAdminTimeout}
	flags := cmd.Flags()
	cmd.PreRun = func(*cobra.Command, []string) {
		// A script may read both streams from a terminal, as through "ssh -t".
		a.attended = prompt.WasTyped(sys) && !flags.Changed("json")
	}
	envfile.AddFlag(flags)
	flags.StringVar(&a.address, "address", "", addressUsage)
	flags.StringVarP(&a.config, "config", "c", "", "configuration `file` to read the admin address from, unless --address is set")
	flags.StringVarP(&a.adapter, "adapter", "a", "", "`name` of the config adapter to apply to --config")
	return a
}

// locate sets address to the node that gets the next request.
func (a *adminClient) locate(ctx context.Context) error {
	if err := a.resolve(); err != nil {
		return err
	}
	if a.guessed && a.attended {
		a.guessed = false
		a.tellIfOtherServer(ctx)
	}
	if a.pages == nil || a.hasPage {
		return nil
	}
	page, err := a.pages.choose(ctx)
	if err != nil {
		return err
	}
	a.address = page
	a.hasPage = true
	return nil
}

// open sends a request and returns the response body. path must already be encoded.
func (a *adminClient) open(ctx context.Context, method, path string, query url.Values) (io.ReadCloser, error) {
	if err := a.locate(ctx); err != nil {
		return nil, err
	}
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	resp, err := a.send(ctx, method, path)
	if err != nil || resp.StatusCode >= http.StatusInternalServerError {
		a.hasPage = false
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, lostAnswer{a.unreachable(err), err}
	case resp.StatusCode < http.StatusMultipleChoices:
		return resp.Body, nil
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return nil, cmp.Or[error](context.Cause(ctx), lostAnswer{a.unreachable(err), err})
	}

	isPage, err := a.switchToPage(ctx, resp.StatusCode, body)
	if err != nil {
		return nil, cli.WithCode(cli.ExitUsage, err)
	}
	if isPage {
		return a.open(ctx, method, path, nil)
	}
	err = a.explain(resp.StatusCode, body)
	if resp.StatusCode >= http.StatusInternalServerError && apiMessage(body) == "" { // A proxy has given up.
		err = lostAnswer{err, fmt.Errorf("status %d", resp.StatusCode)}
	}
	return nil, err
}

// send makes one request on a new connection, without a proxy. It sets the headers Host and Origin
// as Caddy's own commands do, because the endpoint checks them.
func (a *adminClient) send(ctx context.Context, method, path string) (*http.Response, error) {
	if a.pages != nil {
		return a.pages.send(ctx, a.address, method, path)
	}
	network, addr, err := splitAddress(a.address)
	if err != nil {
		return nil, err
	}
	origin, header := "http://127.0.0.1", http.Header{}
	if !strings.HasPrefix(network, "unix") {
		origin = "http://" + addr
		header.Set("Origin", origin)
	}
	req, err := http.NewRequestWithContext(ctx, method, origin+path, nil)
	if err != nil {
		return nil, fmt.Errorf("making request: %w", err)
	}
	req.Header = header
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, addr)
		},
	}}
	resp, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("performing request: %w", err)
	}
	return resp, nil
}

// get sends a GET request with a timeout and decodes the response.
func (a *adminClient) get(ctx context.Context, path string, query url.Values, into any) error {
	if err := a.locate(ctx); err != nil {
		return err
	}
	timedOut := cli.ExitErrorf(cli.ExitUnavailable, "caddy at %s did not respond within %s", a.address, durations.Text(a.timeout))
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
	var response json.RawMessage
	err = json.NewDecoder(io.LimitReader(body, maxResponse)).Decode(&response)
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case cli.Wraps[*json.SyntaxError](err): // Something other than the API has answered.
		return a.badResponse(err)
	case err != nil:
		return lostAnswer{a.badResponse(err), err}
	case string(response) == "null": // Caddy answers so under /config/. It would read as an empty list.
		return explainPage(a.address, http.StatusOK, "")
	}
	if err := json.Unmarshal(response, into); err != nil {
		return a.badResponse(err)
	}
	return nil
}

func (a *adminClient) badResponse(err error) error {
	return fmt.Errorf("reading the response from caddy at %s: %w", a.address, err)
}

// noSuchPath starts the API's error for an unknown path. It is the same in all releases and must
// not change.
const noSuchPath = "there is nothing at this path"

// errUnknownPath also comes from a status page, which serves the API under other paths.
var errUnknownPath = errors.New("does not offer this command, so it is a status page or an earlier release; " +
	"set --address to the admin endpoint, or restart caddy with this release")

// deniedError rejects the operator's login or rights, so another attempt is useless.
type deniedError string

func (e deniedError) Error() string {
	message, _, _ := strings.Cut(string(e), "\n")
	return message
}

// Advice implements [cli.Adviser]. A status page sends the lines of a Caddyfile that would admit the sender.
func (e deniedError) Advice() string {
	_, lines, _ := strings.Cut(string(e), "\n")
	return lines
}

// isNotHTTP reports whether a reply was in another protocol, which usually means that the address is a lock port.
//
// Reliance: That error keeps its text. It has no exported type. See TestPackageHTTPCallsALockReplyMalformed.
func isNotHTTP(err error) bool { return strings.Contains(err.Error(), "malformed HTTP") }

// unreachable explains why a request got no response.
func (a *adminClient) unreachable(err error) error {
	if a.pages != nil {
		return a.pages.failure(a.address, err)
	}
	if strings.HasPrefix(a.address, "unix/") && errors.Is(err, os.ErrPermission) {
		return cli.ExitErrorf(cli.ExitUnavailable, "cannot connect to caddy at %s: permission denied; run this with sudo or as caddy's user", a.address)
	}
	if isNotHTTP(err) {
		return cli.ExitErrorf(cli.ExitUnavailable, "%s is not Caddy's admin endpoint and may be a lock port; set the endpoint with --address or --config", a.address)
	}
	return cli.ExitErrorf(cli.ExitUnavailable, "cannot reach Caddy's admin endpoint at %s; check that Caddy is running, or set --address or --config (%w)", a.address, err)
}

// apiMessage returns the message in an error response, or "" if something other than the API has answered.
func apiMessage(response []byte) string {
	var body struct {
		Error string `json:"error"`
	}
	_ = json.Unmarshal(response, &body)
	return body.Error
}

// explain converts an error response to a message with an exit code.
func (a *adminClient) explain(status int, response []byte) error {
	message := apiMessage(response)
	fromPlugin := message != ""
	if a.pages != nil && a.pages.tokenWithheld && (status == http.StatusUnauthorized || status == http.StatusForbidden) {
		return cli.ExitErrorf(cli.ExitRefused, "the status page at %s %w, but %w; use https for every page, or trust the network with LOCK_TLS=false",
			a.address, deniedError("needs a login"), settings.ErrCleartext)
	}
	if err := explainPage(a.address, status, message); a.pages != nil && err != nil {
		// A space may be part of a password, so the command sends it.
		if password := a.pages.password; status == http.StatusUnauthorized && password != strings.TrimSpace(password) {
			return cli.ExitErrorf(cli.ExitRefused, "the status page at %s %w; the password in %s begins or ends with a space, so remove that unless it belongs there",
				a.address, deniedError("rejected the login"), passwordFileVariable)
		}
		return err
	}
	if !fromPlugin {
		message = fmt.Sprintf("status %d", status)
	}
	code := cli.ExitOther
	switch status {
	case http.StatusForbidden:
		return cli.ExitErrorf(cli.ExitRefused, "caddy at %s: %w", a.address, deniedError(message))
	case http.StatusConflict:
		code = cli.ExitRefused
	case http.StatusBadRequest:
		if strings.HasPrefix(message, "unknown parameter") {
			message = "it runs an earlier release, so restart it with this one (" + message + ")"
		}
		code = cli.ExitUsage
	case http.StatusServiceUnavailable:
		code = cli.ExitUnavailable
	case http.StatusNotFound:
		if !fromPlugin {
			return cli.ExitErrorf(cli.ExitUnavailable, "caddy at %s does not include the lock plugin", a.address)
		}
		if strings.HasPrefix(message, noSuchPath) {
			return cli.ExitErrorf(cli.ExitOther, "caddy at %s %w", a.address, errUnknownPath)
		}
		code = cli.ExitNotHeld
	}
	return cli.ExitErrorf(code, "caddy at %s: %s", a.address, message)
}

// forceRelease ends the lock with this key and token, and returns its last state.
func (a *adminClient) forceRelease(ctx context.Context, key, token string) (*adminapi.Lock, error) {
	released := new(adminapi.Lock)
	doubt := fmt.Sprintf("the lock on %q may have been released; to try again without ending the next holder's lock, pass only the key and --token %s", key, token)
	if err := a.change(ctx, http.MethodDelete, keyPath, url.Values{"key": {key}, "token": {token}}, released, doubt); err != nil {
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
func (a *adminClient) lock(ctx context.Context, key string) (lock *adminapi.Detail, err error) {
	lock = new(adminapi.Detail)
	err = a.get(ctx, keyPath, url.Values{"key": {key}}, lock)
	if cli.ExitCode(err) != cli.ExitNotHeld {
		return lock, err
	}

	if hint := a.poolHint(ctx, key); hint != "" { // The server's error counts only the key's own waiters.
		return nil, cli.ExitErrorf(cli.ExitNotHeld, "the key is not held%s", hint)
	}
	if strings.Contains(key, ellipsis) {
		return nil, cli.ExitErrorf(cli.ExitNotHeld, "%w; %s marks a key that was shortened for the terminal: '%s ls | cat' shows full keys", err, ellipsis, a.sys.Name)
	}
	return nil, err
}

const (
	// completionTimeout is how long key completion may block the shell.
	completionTimeout = time.Second
	// maxCompletions limits the keys offered to the shell.
	maxCompletions = 100
)

// completeKey offers the keys that are held or waited for.
func (a *adminClient) completeKey(_ *cobra.Command, args []string, typed string) (keys []string, _ cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
	defer cancel()
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	var page adminapi.Page
	query := url.Values{"prefix": {typed}, "limit": {strconv.Itoa(maxCompletions)}}
	if a.get(ctx, "/lock/keys", query, &page) != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	for _, lock := range page.Keys {
		if key := lock.Raw(); cli.QuoteKey(key) == key { // Skip keys that need quoting.
			keys = append(keys, key)
		}
	}
	return keys, cobra.ShellCompDirectiveNoFileComp
}

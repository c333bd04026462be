package operator

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// identifyTimeout is short, because the answer only decides about a notice.
const identifyTimeout = 2 * time.Second

// tellIfOtherServer says which server answers, if LOCK_ADDR seems to name another. That variable has lock
// ports, so it cannot direct these commands, but users expect it to.
func (a *adminClient) tellIfOtherServer(ctx context.Context) {
	addrs, err := input.Addresses(input.Value("LOCK_ADDR", a.sys.Getenv("LOCK_ADDR")))
	if err != nil || len(addrs) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	var status adminapi.Status
	if a.do(ctx, http.MethodGet, "/lock/status", nil, &status) != nil {
		return // The command's own request reports that.
	}
	if !slices.ContainsFunc(addrs, func(addr string) bool { return isAddressOf(&status, addr) }) {
		a.sys.PrintStderr(fmt.Sprintf("this answer is from the server at %s; LOCK_ADDR (%s) does not apply here, so choose a server with --address or %s",
			a.address, strings.Join(addrs, ","), pagesVariable))
	}
}

// isAddressOf reports whether a lock port is the default one of this machine, or belongs to the status's cluster.
// A single node names no address, so every port of this machine counts as its own.
func isAddressOf(status *adminapi.Status, addr string) bool {
	isLocal := !input.IsElsewhere(addr)
	if len(status.Peers) == 0 || status.Peers[0].Address == "" {
		return isLocal
	}
	isDefault := isLocal && strings.HasSuffix(addr, ":"+input.DefaultPort)
	return isDefault || slices.ContainsFunc(status.Peers, func(p adminapi.Peer) bool { return p.Address == addr })
}

// switchToPage handles an error response from an --address without TLS, which can be an admin endpoint or a
// status page. It reports whether that is a page, which then gets all further requests.
func (a *adminClient) switchToPage(ctx context.Context, status int, response []byte) (bool, error) {
	wantsLogin := status == http.StatusUnauthorized
	text := string(response)
	unknownPath := strings.Contains(text, noSuchPath) || strings.Contains(text, pageIsAtRoot)
	if !a.mayBePage || (!wantsLogin && !unknownPath) {
		return false, nil
	}
	a.mayBePage = false

	// The admin endpoint of an earlier release lacks some paths too.
	if !wantsLogin && !hasStatus(ctx, "http://"+a.address) {
		return false, nil
	}

	urls, err := parsePages("--address", "http://"+a.address)
	if err != nil {
		return false, err
	}
	pages, err := newStatusPages(a.sys, urls)
	if err != nil {
		return false, err
	}
	a.pages = pages
	return true, nil
}

// pageIsAtRoot starts a page's error for an unknown path that ends in a slash.
const pageIsAtRoot = "the status page is served at /"

// hasStatus reports whether a URL has a page's route for the status. It sends no credentials.
func hasStatus(ctx context.Context, url string) bool {
	resp, err := new(statusPages).send(ctx, url, http.MethodGet, "/lock/status")
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode != http.StatusNotFound
}

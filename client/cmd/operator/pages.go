package operator

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// The variables that point the commands at the nodes' status pages.
const (
	pagesVariable        = "LOCK_STATUS_URL"
	userVariable         = "LOCK_STATUS_USER"
	passwordFileVariable = "LOCK_STATUS_PASSWORD_FILE" // #nosec G101 -- it names a variable
)

const (
	// searchTimeout bounds the search for a node that answers.
	searchTimeout = 10 * time.Second
	// activeGrace is how long the search waits for the active node once another has answered.
	activeGrace = 2 * time.Second
)

// statusPages reaches the API through the status pages of a cluster's nodes. It is safe for concurrent
// use.
type statusPages struct {
	// urls have no final slash.
	urls           []string
	user, password string
	// token is a client's access token. It is empty if there is a login.
	token string
	// tokenWithheld reports whether token is empty because it would cross the network unencrypted.
	tokenWithheld bool
	// tls is nil for the system's CAs.
	tls *tls.Config
	// authorityHint explains a certificate that those CAs have not signed.
	authorityHint string
}

// parsePages reads a list of URLs. from names its source in errors.
func parsePages(from, list string) (pages []*url.URL, err error) {
	if err := input.CheckNoSecret(list); err != nil {
		return nil, fmt.Errorf("%s %w", from, err)
	}
	for text := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		if strings.Contains(text, "@") {
			return nil, fmt.Errorf("%s has a login in a URL; set %s and %s instead", from, userVariable, passwordFileVariable)
		}
		page, err := url.Parse(strings.TrimRight(text, "/"))
		if err != nil || page.Host == "" || page.Scheme != "https" && page.Scheme != "http" || strings.ContainsAny(text, "?#") {
			return nil, fmt.Errorf("%s has %q; write the URL of a status page, such as https://lock-a.example.com:7311", from, text)
		}
		pages = append(pages, page)
	}
	return pages, nil
}

// selectPages returns the pages that the flags and the environment select. It returns none if they
// select an admin endpoint.
func (a *adminClient) selectPages() ([]*url.URL, error) {
	rest, isPlain := strings.CutPrefix(strings.TrimRight(a.address, "/"), "http://")
	hasPath := isPlain && strings.Contains(rest, "/") // An admin endpoint has none.
	if hasPath || strings.HasPrefix(a.address, "https://") {
		return parsePages("--address", a.address)
	}
	if a.address == "" && a.config != "" {
		return nil, nil
	}

	pages, err := parsePages(pagesVariable, input.Value(pagesVariable, a.sys.Getenv(pagesVariable)))
	if a.address == "" {
		return pages, err
	}
	return slices.DeleteFunc(pages, func(page *url.URL) bool {
		return !slices.Contains([]string{page.Hostname(), page.Host, page.String(), nodeOf(page)}, a.address)
	}), nil
}

// nodeOf returns the address under which the status lists the node of a page, if the ports are those that
// init chooses. It returns "" for a URL without a port.
func nodeOf(page *url.URL) string {
	port, err := strconv.Atoi(page.Port())
	if err != nil {
		return ""
	}
	return net.JoinHostPort(page.Hostname(), strconv.Itoa(port-adminapi.PageOffset))
}

// newStatusPages reads the credentials and the TLS settings from the environment.
func newStatusPages(sys *cli.System, pages []*url.URL) (_ *statusPages, err error) {
	source := settings.Source{Getenv: sys.Getenv, Warn: func(message string) { sys.PrintStderr("warning: " + message) }}
	if err := source.CheckNoSecrets(userVariable, passwordFileVariable); err != nil {
		return nil, err
	}
	p := &statusPages{user: input.Value(userVariable, sys.Getenv(userVariable)), authorityHint: source.UnknownAuthorityHint()}
	p.tls, err = source.TLS()
	if err != nil {
		return nil, err
	}

	file := input.Value(passwordFileVariable, sys.Getenv(passwordFileVariable))
	if (file == "") != (p.user == "") {
		return nil, fmt.Errorf("%s and %s must be set together", userVariable, passwordFileVariable)
	}
	if file != "" {
		p.password, err = source.ReadPassword(file)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", passwordFileVariable, err)
		}
	} else if p.token, err = source.AccessToken(); err != nil {
		source.Warn(err.Error()) // The page may need no token.
	}
	tlsOff := p.tls == nil && source.TLSChosen()
	if p.token != "" && !tlsOff && slices.ContainsFunc(pages, isUnencrypted) {
		p.token, p.tokenWithheld = "", true
	}

	for _, page := range pages {
		if p.user != "" && isUnencrypted(page) {
			return nil, fmt.Errorf("the password would reach %s unencrypted; use https", page)
		}
		p.urls = append(p.urls, page.String())
	}
	return p, nil
}

// isUnencrypted reports whether a request to the page crosses the network in plain text.
func isUnencrypted(page *url.URL) bool {
	return page.Scheme == "http" && input.IsElsewhere(net.JoinHostPort(page.Hostname(), "80"))
}

// send makes one request on a new connection. path is the route of the admin endpoint. It follows no
// redirect, so the login reaches no other site.
func (p *statusPages) send(ctx context.Context, page, method, path string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, page+strings.TrimPrefix(path, "/lock"), nil)
	if err != nil {
		return nil, fmt.Errorf("making request: %w", err)
	}
	if p.user != "" {
		req.SetBasicAuth(p.user, p.password)
	}
	if p.token != "" {
		req.Header.Set("Authorization", "Bearer "+p.token)
	}
	transport := &http.Transport{
		DisableKeepAlives:   true,
		DialContext:         (&net.Dialer{Timeout: searchTimeout}).DialContext,
		TLSClientConfig:     p.tls.Clone(),
		TLSHandshakeTimeout: searchTimeout,
	}
	return transport.RoundTrip(req)
}

// usefulness ranks the answers of pages.
type usefulness int

const (
	noAnswer usefulness = iota
	// errorAnswer is worth choosing if there is no better, because the error tells the user what is wrong.
	errorAnswer
	standbyAnswer
	activeAnswer
)

// probe asks a page for its node's role. The error is set for noAnswer.
func (p *statusPages) probe(ctx context.Context, page string) (usefulness, error) {
	resp, err := p.send(ctx, page, http.MethodGet, "/lock/status")
	if err != nil {
		return noAnswer, p.failure(page, err)
	}
	defer func() { _ = resp.Body.Close() }()

	var node adminapi.Source
	switch err := json.NewDecoder(io.LimitReader(resp.Body, maxResponse)).Decode(&node); {
	case err != nil || node.Role == "":
		return errorAnswer, nil
	case node.Role == "active":
		return activeAnswer, nil
	}
	return standbyAnswer, nil
}

// choose returns the page of the active node, or else of another node that answers. It asks all at
// once, so that a dead machine delays nothing.
func (p *statusPages) choose(ctx context.Context) (string, error) {
	if len(p.urls) == 1 {
		return p.urls[0], nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, searchTimeout, fmt.Errorf("no response within %s", searchTimeout))
	defer cancel()

	answers := make([]usefulness, len(p.urls))
	failures := make([]error, len(p.urls))
	done := make(chan int)
	for i, page := range p.urls {
		go func() {
			answers[i], failures[i] = p.probe(ctx, page)
			done <- i
		}()
	}

	for range p.urls {
		switch answers[<-done] {
		case activeAnswer:
			cancel()
		case standbyAnswer:
			time.AfterFunc(activeGrace, cancel)
		}
	}

	best := slices.Max(answers)
	if best == noAnswer {
		return "", cli.ExitErrorf(cli.ExitUnavailable, "no node in %s answers: %w", pagesVariable, errors.Join(failures...))
	}
	return p.urls[slices.Index(answers, best)], nil
}

// failure explains why a page gave no response. It does not wrap err, because the usual hints for
// certificates name flags that these commands lack.
func (p *statusPages) failure(page string, err error) error {
	reason := err.Error()
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	switch {
	case invalid.Reason == x509.Expired:
		reason += "; if this machine's clock is right, renew the certificate, with 'caddylock renew-certs' if init has issued it"
	case cli.Wraps[x509.UnknownAuthorityError](err):
		reason += "; " + p.authorityHint
	case cli.Wraps[tls.RecordHeaderError](err):
		reason += "; the admin endpoint uses plain HTTP, so write it as host:port"
	case strings.Contains(reason, "malformed HTTP"):
		reason = "it does not speak HTTP, and may be a lock port"
	}
	return cli.ExitErrorf(cli.ExitUnavailable, "cannot reach the status page at %s (%s)", page, reason)
}

// explainPage explains the errors that only a status page gives, and returns nil for all others.
// message is the API's error, or "" if something else has answered.
func explainPage(page string, status int, message string) error {
	switch {
	case status == http.StatusUnauthorized:
		return cli.ExitErrorf(cli.ExitRefused, "the status page at %s %w; check %s and %s. A team needs its access token, and a page with 'admit clients'",
			page, deniedError("needs a valid login"), userVariable, passwordFileVariable)
	case strings.HasPrefix(message, noSuchPath):
		return cli.ExitErrorf(cli.ExitOther, "the status page at %s does not offer this command; handoff, drain and recover need the option handoff in its lock_status block", page)
	case message == "":
		return cli.ExitErrorf(cli.ExitUnavailable, "%s answered with status %d, and not as a status page; check the URL", page, status)
	}
	return nil
}

// requireOneNode fails if a command that acts on a certain node could reach any of several.
func (a *adminClient) requireOneNode() error {
	if err := a.resolve(); err != nil {
		return err
	}
	if a.pages != nil && len(a.pages.urls) > 1 {
		return cli.UsageErrorf("this command acts on one node; name it with --address, as one of %s", strings.Join(a.pages.urls, ", "))
	}
	return nil
}

// closeWhenActiveMoves closes a stream once another node than its own is active, because a standby has
// no events of keys. The returned function ends the watch, and lets the next request choose anew.
func (a *adminClient) closeWhenActiveMoves(ctx context.Context, stream io.Closer) (stop func()) {
	if a.pages == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	current := a.address
	go func() {
		for sleep(ctx, activeGrace) {
			if page, err := a.pages.choose(ctx); err == nil && page != current {
				_ = stream.Close()
			}
		}
	}()
	return func() {
		cancel()
		a.hasPage = false
	}
}

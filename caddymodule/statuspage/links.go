package statuspage

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// Links tells the page where the other nodes' pages are.
//
// Without any link, the page guesses the URLs, provided that it was opened at the host that its node
// has in `peers`. For another host, it uses the same scheme, port and path. On the same host, it shifts
// the port like the lock port: if node 7301 has its page at 7311, node 7302 has it at 7312.
type Links struct {
	// The page of each node. The list may include this node, so that all nodes can share it.
	Pages []Link `json:"pages,omitempty"`

	// urls maps each node's address to the URL of its page.
	urls map[string]string
}

// Link is the location of one node's status page. Placeholders are expanded in both fields.
type Link struct {
	// The node's address, as in the lock app's peers.
	Node string `json:"node"`
	// The URL at which browsers reach the page, or an absolute path on the same site.
	URL string `json:"url"`
}

func (l *Links) provision() error {
	l.urls = make(map[string]string)
	for _, link := range l.Pages {
		node, page, err := link.resolve()
		if err != nil {
			return fmt.Errorf("link for '%s': %w", link.Node, err)
		}
		if l.urls[node] != "" {
			return fmt.Errorf("the node %s has two links; remove one", node)
		}
		l.urls[node] = page
	}
	return nil
}

// resolve expands and checks the link.
func (l Link) resolve() (node, page string, err error) {
	replacer := caddy.NewReplacer()
	if node, err = replacer.ReplaceOrErr(l.Node, true, true); err != nil {
		return "", "", err
	}
	if node, err = input.Address(node); err != nil {
		return "", "", err
	}
	if page, err = replacer.ReplaceOrErr(l.URL, true, true); err != nil {
		return "", "", err
	}
	return node, page, checkPageURL(page)
}

// checkPageURL does not quote the URL in its errors, because it may contain a password.
func checkPageURL(page string) error {
	u, err := url.Parse(page)
	switch {
	case err != nil:
	case u.User != nil:
		return errors.New("the URL contains a login, which every visitor would see; remove it")
	case (u.Scheme == "http" || u.Scheme == "https") && u.Host != "", u.Host == "" && page != "" && page[0] == '/':
		return nil
	}
	return errors.New("invalid URL; use one such as https://lock-b.example.com/, or a path such as /lock-b/")
}

// serveLinks sends the configured URLs as a JSON object, keyed by node.
func (h *Handler) serveLinks(w http.ResponseWriter, r *http.Request) {
	if failure, ok := errors.AsType[*api.Error](h.api.Authorize(r)); ok {
		api.WriteError(w, failure.Status, failure.Error())
		return
	}
	urls := map[string]string{}
	if h.Links != nil {
		urls = h.Links.urls
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(urls)
}

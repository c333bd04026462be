package statuspage

import (
	"embed"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/caddymodule/api"
)

//go:embed page
var files embed.FS

// contentTypes maps the page's file extensions to MIME types. The system's table may list
// JavaScript as plain text, which browsers refuse to run.
var contentTypes = map[string]string{
	".css": "text/css; charset=utf-8",
	".js":  "text/javascript; charset=utf-8",
	".svg": "image/svg+xml",
}

// policy lets the page use its own files and nothing else: no inline script or style,
// no other site, no frame around it.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// sameOrigin rejects cross-origin browser requests. It relies on headers that browsers add and
// scripts cannot change. Other clients send none of them and pass.
var sameOrigin = http.NewCrossOriginProtection()

// ServeHTTP implements [caddyhttp.MiddlewareHandler].
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request, _ caddyhttp.Handler) error {
	setSecurityHeaders(w.Header())
	name := strings.TrimPrefix(r.URL.Path, "/")
	contentType, isFile := contentTypes[path.Ext(name)]
	switch {
	case name == "" && !endsInSlash(r):
		redirect(w, r)
	case name == "":
		h.servePage(w, r)
	case name == "links" && r.Method == http.MethodGet:
		h.serveLinks(w, r)
	case isFile && !strings.Contains(name, "/"):
		w.Header().Set("Content-Type", contentType)
		http.ServeFileFS(w, r, files, "page/"+name)
	case strings.HasSuffix(name, "/") && !strings.HasPrefix(name, "keys/") && r.Method != http.MethodDelete:
		api.WriteError(w, http.StatusNotFound, "the status page is served at /; to mount it here, use handle_path /"+name+"* { lock_status }")
	default:
		if err := sameOrigin.Check(r); err != nil {
			api.WriteError(w, http.StatusForbidden, "cross-origin request rejected: "+err.Error())
			return nil
		}
		changesRole := name == "handoff" || name == "drain" || name == "recover"
		if changesRole && (h.Handoff || h.isFromClient(r)) { // A client is always denied, and the option would not help it.
			caddymodule.ServeRoleChange(h.api, w, r)
			return nil
		}
		h.api.ServeHTTP(w, r)
	}
	return nil
}

// isFromClient reports whether a client of the access rules has sent r, and no operator.
func (h *Handler) isFromClient(r *http.Request) bool {
	node, err := caddymodule.RunningNode()
	if err != nil {
		return false
	}
	sender, err := h.api.OperatorOf(node.Options(), r)
	return err == nil && sender.IsClient
}

// servePage serves index.html, unless the requester is denied access. If no lock server is running,
// the page still loads and reports that.
func (h *Handler) servePage(w http.ResponseWriter, r *http.Request) {
	if failure, ok := errors.AsType[*api.Error](h.api.Authorize(r)); ok && failure.Status == http.StatusForbidden {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(failure.Status)
		_, _ = fmt.Fprintln(w, failure) // #nosec G705 -- browsers show plain text as it is
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	http.ServeFileFS(w, r, files, "page/index.html")
}

func setSecurityHeaders(header http.Header) {
	header.Set("Content-Security-Policy", policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	// Always revalidate, so that the page and its scripts come from the same version.
	header.Set("Cache-Control", "no-cache")
}

// endsInSlash reports whether the original path ends in a slash. Without one, the browser would
// resolve the page's files against the parent directory.
func endsInSlash(r *http.Request) bool { return strings.HasSuffix(originalRequest(r).URL.Path, "/") }

// originalRequest returns the request before Caddy rewrote it.
func originalRequest(r *http.Request) *http.Request {
	if original, ok := r.Context().Value(caddyhttp.OriginalRequestCtxKey).(http.Request); ok {
		return &original
	}
	return r
}

func redirect(w http.ResponseWriter, r *http.Request) {
	location := "./" + path.Base(originalRequest(r).URL.EscapedPath()) + "/"
	if r.URL.RawQuery != "" {
		location += "?" + r.URL.RawQuery
	}
	w.Header().Set("Location", location)
	w.WriteHeader(http.StatusFound)
}

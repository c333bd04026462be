package requestlock

import (
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/fence"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// setFencing tells the next handler of a lock, or that there is none.
func setFencing(r *http.Request, lock *client.Lock) {
	if lock == nil {
		delete(r.Header, fence.Header)
		delete(r.Header, fence.ModeHeader)
		return
	}
	mode := "shared"
	if lock.Limit() == 1 {
		mode = "exclusive"
	}
	values := []string{wire.FormatToken(lock.Token()), mode}
	r.Header[fence.Header], r.Header[fence.ModeHeader] = values[:1:1], values[1:]
}

// removeFencing removes the caller's own fencing headers and trailers. It also removes their names
// from Connection, which would make a proxy drop the real ones.
func removeFencing(r *http.Request) {
	removeFrom(r.Header)
	for i, line := range r.Header["Connection"] {
		if strings.Contains(line, "-") {
			names := slices.DeleteFunc(strings.Split(line, ","), func(name string) bool { return isFencing(strings.TrimSpace(name)) })
			r.Header["Connection"][i] = strings.Join(names, ",")
		}
	}
	if r.Trailer != nil {
		removeFrom(r.Trailer)
		r.Body = trailerFilter{r.Body, r.Trailer}
	}
}

func removeFrom(header http.Header) {
	for name := range header {
		if isFencing(name) {
			delete(header, name)
		}
	}
}

// isFencing reports whether a back end could take name for a fencing header. CGI and its heirs ignore
// the case, and treat all punctuation alike.
func isFencing(name string) bool {
	const hyphen = len("Fencing")
	return len(name) > hyphen && strings.EqualFold(name[:hyphen], "Fencing") &&
		(strings.EqualFold(name[hyphen+1:], "Token") || strings.EqualFold(name[hyphen+1:], "Mode"))
}

// trailerFilter removes fencing trailers, which arrive with the end of the body.
type trailerFilter struct {
	io.ReadCloser
	trailer http.Header
}

func (f trailerFilter) Read(p []byte) (int, error) {
	n, err := f.ReadCloser.Read(p)
	if err != nil {
		removeFrom(f.trailer)
	}
	return n, err
}

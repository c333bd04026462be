package statuspage

import (
	"context"
	"sync"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
)

// announced is the set of URLs that have been logged. A site can have several handlers, as for operators and
// for teams.
var announced sync.Map

// announcer logs the page's URL once its configuration runs. "caddy validate" only provisions it.
type announcer struct{ url string }

// Handle implements [caddyevents.Handler].
func (a announcer) Handle(context.Context, caddy.Event) error {
	if _, known := announced.LoadOrStore(a.url, true); !known && a.url != "" {
		logline.Printable(caddy.Log().Named("lock")).Info("serving the status page", zap.String("event", "status-page"), zap.String("url", a.url))
	}
	return nil
}

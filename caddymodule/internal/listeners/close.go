package listeners

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/caddyserver/caddy/v2"
	"github.com/mholt/caddy-l4/layer4"
)

// startFailure matches the cause with which Caddy cancels a configuration that failed to start. It
// captures the name of the app that failed, if any.
var startFailure = regexp.MustCompile(`^configuration start error: (?:(\w+) app module: start: )?`)

// CloseAfterFailedStart closes the layer4 listeners of a configuration that failed to start.
// Otherwise they would keep receiving a share of the connections and serve them with the rejected
// routes.
//
// Caddy 2.11 stops a started app only if another app fails. It does not stop layer4 if layer4
// itself cannot open a listener. It stops no app if a later step fails, such as starting remote
// administration or loading the next configuration.
func CloseAfterFailedStart(ctx caddy.Context) error {
	failure := startFailure.FindStringSubmatch(fmt.Sprint(context.Cause(ctx)))
	if failure == nil || failure[1] != "" && failure[1] != "layer4" {
		return nil
	}
	app, err := ctx.AppIfConfigured("layer4")
	if errors.Is(err, caddy.ErrNotConfigured) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("getting the layer4 app: %w", err)
	}
	return app.(*layer4.App).Stop()
}

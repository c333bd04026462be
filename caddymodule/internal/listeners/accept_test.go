package listeners

import (
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestOnlyAMissingPrivateFieldIsLogged(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	log := zap.New(core)
	privateField[[]caddy.NetworkAddress](new(layer4.Server), "listenAddrs", log)
	privateField[[]caddy.ListenerWrapper](new(caddyhttp.Server), "listenerWrappers", log)
	privateField[[]caddy.NetworkAddress](new(layer4.Server), "renamed", log)
	privateField[string](new(layer4.Server), "listenAddrs", log)

	got := logs.All()
	if len(got) != 2 || got[0].ContextMap()["missing"] != "layer4.Server.renamed" || got[1].ContextMap()["missing"] != "layer4.Server.listenAddrs" {
		t.Errorf("got %v, want warnings about the renamed field and the one with another type", got)
	}
}

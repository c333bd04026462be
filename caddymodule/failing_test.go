package caddymodule

import (
	"errors"
	"fmt"

	"github.com/caddyserver/caddy/v2"
)

func init() {
	caddy.RegisterModule(&failingApp{})
	caddy.RegisterModule(failingLoader{})
}

// failingApp makes a configuration fail in a chosen phase.
type failingApp struct {
	In string `json:"in"`
}

// failing is the JSON of an app that fails in "provision" or "start".
func failing(in string) string { return fmt.Sprintf(`"failing": {"in": %q}`, in) }

var errFailing = errors.New("injected failure")

func (*failingApp) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{ID: "failing", New: func() caddy.Module { return new(failingApp) }}
}

func (f *failingApp) Provision(caddy.Context) error { return f.failIn("provision") }
func (f *failingApp) Start() error                  { return f.failIn("start") }
func (*failingApp) Stop() error                     { return nil }

func (f *failingApp) failIn(where string) error {
	if f.In == where {
		return errFailing
	}
	return nil
}

// failingLoader fails to load the next configuration, which Caddy does after all apps have
// started. Caddy's HTTP loader would retry for seconds.
type failingLoader struct{}

// failingLoad is the JSON of admin options with that loader.
const failingLoad = `"disabled": true, "config": {"load": {"module": "failing"}}`

func (failingLoader) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{ID: "caddy.config_loaders.failing", New: func() caddy.Module { return new(failingLoader) }}
}

func (failingLoader) LoadConfig(caddy.Context) ([]byte, error) { return nil, errFailing }

package listeners

import (
	"runtime/debug"
	"testing"
)

func TestWrapperCountsAsFaultyUnlessCaddyL4IsNewer(t *testing.T) {
	for version, want := range map[string]bool{
		"v0.1.2": false, "v0.1.3-0.20261001000000-0123456789ab": true, "v0.1.3": true, "v0.1.20": true,
	} {
		info := &debug.BuildInfo{Deps: []*debug.Module{
			{Path: "github.com/caddyserver/caddy/v2", Version: "v2.11.9"},
			{Path: "github.com/mholt/caddy-l4", Version: version},
		}}
		if got := hasNewerL4(info); got != want {
			t.Errorf("caddy-l4 %s: got %t, want %t", version, got, want)
		}
	}
	if hasNewerL4(nil) || hasNewerL4(new(debug.BuildInfo)) {
		t.Error("an unknown version of caddy-l4 counts as newer")
	}
}

package version

import (
	"runtime/debug"
	"testing"
)

func TestEveryKindOfBuildNamesItsRelease(t *testing.T) {
	const dev = "v" + Number + "-dev"
	for recorded, want := range map[string]string{
		"":                                     dev,
		"(devel)":                              dev,
		"v0.0.0-20261217114811-679bee5120fe":   dev + "+679bee5120fe",
		"v0.3.1-0.20261217114811-679bee5120fe": dev + "+679bee5120fe",
		"v0.0.0-20261217114811-679bee5120fe+dirty": dev,
		"v0.10.1-0.20261217114811-679bee5120fe":    dev + "+679bee5120fe",
		"v0.10.0":                                  "v0.10.0",
		"v1.2.0+dirty":                             dev,
		"v1.2.0-rc.1":                              "v1.2.0-rc.1",
		"v1.2.0":                                   "v1.2.0",
	} {
		own := &debug.Module{Path: module, Version: recorded}
		other := &debug.Module{Path: "example.com/other", Version: "v9.9.9"}
		for kind, info := range map[string]*debug.BuildInfo{
			"command":         {Main: *own},
			"plugin":          {Main: *other, Deps: []*debug.Module{other, own}},
			"replaced plugin": {Deps: []*debug.Module{{Path: module, Version: "v0.0.0", Replace: own}}},
		} {
			if got := describe(moduleVersion(info)); got != want {
				t.Errorf("%s at %q: got %s, want %s", kind, recorded, got, want)
			}
		}
	}
}

// Package version holds the release number of the server, the command, the clients and the chart.
package version

import (
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
)

// Number is the release that this source tree is, or leads to. After you change it, run
// "go generate ./internal/version", which copies it into the manifests of the other languages.
const Number = "0.21.0"

//go:generate go test -run TestManifestsHaveTheNumber -update

const module = "github.com/caddylock/caddylock"

// String returns the version of the running program:
//
//	v1.2.0                    a tagged release
//	v1.2.0-dev+679bee5120fe   a commit that leads to that release
//	v1.2.0-dev                a directory with uncommitted changes, or without git
func String() string { return running() }

var running = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return describe("")
	}
	return describe(moduleVersion(info))
})

// moduleVersion returns the version that Go has recorded for this module, or "".
func moduleVersion(info *debug.BuildInfo) string {
	if info.Main.Path == module {
		return info.Main.Version
	}
	for _, dep := range info.Deps {
		switch {
		case dep.Path != module:
		case dep.Replace != nil: // xcaddy replaces the module with a directory.
			return dep.Replace.Version
		default:
			return dep.Version
		}
	}
	return ""
}

// pseudoVersion matches the time and the hash by which Go names a commit without a tag.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// describe turns the version of the Go module into the version of the product.
func describe(recorded string) string {
	const unreleased = "v" + Number + "-dev"
	if commit := pseudoVersion.FindStringSubmatch(recorded); commit != nil {
		return unreleased + "+" + commit[1]
	}
	if !strings.HasPrefix(recorded, "v") || strings.HasSuffix(recorded, "+dirty") {
		return unreleased
	}
	return recorded
}

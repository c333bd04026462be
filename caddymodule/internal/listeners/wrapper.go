package listeners

import (
	"runtime/debug"
	"slices"
)

// HasFaultyWrapper reports whether s serves locks through the listener wrapper of caddy-l4 0.1.2. That
// wrapper returns a connection's buffer to its pool before the web server has read it, so the next
// connection can overwrite the first bytes of a visitor.
func (s Server) HasFaultyWrapper() bool {
	info, _ := debug.ReadBuildInfo()
	return s.App == "http" && !hasNewerL4(info)
}

// hasNewerL4 reports whether a build is known to have a caddy-l4 after 0.1.2. Go selects no version
// below the one in go.mod, so any other is newer.
func hasNewerL4(info *debug.BuildInfo) bool {
	return info != nil && slices.ContainsFunc(info.Deps, func(dep *debug.Module) bool {
		return dep.Path == "github.com/mholt/caddy-l4" && dep.Version != "v0.1.2"
	})
}

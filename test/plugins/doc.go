// Package plugins tests the directive lock beside real plugins of other authors. It is a module of its own, so
// that the product does not depend on them. The release step "http" runs it.
//
// The race detector reports a race inside cache-handler 0.16, which closes a channel while it may send on it.
package plugins

package adminapi

import (
	"net"
	"slices"
	"strings"
)

// Is reports whether text is the client's identity, its ID, or its address with or without the port.
func (o *Owner) Is(text string) bool {
	host, _, _ := net.SplitHostPort(o.Address)
	return text != "" && slices.Contains([]string{o.Identity, o.Client, o.Address, host}, text)
}

// HasName reports whether text is the name that the client chose, as name@host, name@ or name. The
// text may have the form identity:"name", in which the commands print it.
func (o *Owner) HasName(text string) bool {
	text = strings.Trim(strings.TrimPrefix(text, o.Identity+":"), `"`)
	name, _, _ := strings.Cut(o.ClientName, "@")
	return name != "" && slices.Contains([]string{o.ClientName, name + "@", name}, text)
}

package wire

import (
	"cmp"
	"strings"
	"unicode/utf8"
)

const (
	// randomLength is the length of the random part of a client ID that has a name.
	randomLength = 22
	// nameRoom is the space that the name and the host share.
	nameRoom = MaxClientID - randomLength - len("..")
	// keptEnd is the length of the end that shortening keeps. Replicas, such as the pods of a
	// Kubernetes Deployment, differ only there. The clients also put the hash of a name outside ASCII there.
	keptEnd = 6
)

// ClientID returns the client ID <name>.<host>.<random>, or random alone if name is empty. random
// must have 22 characters that are valid in an ID, none of them a dot.
//
// The host loses its domain, and may be empty. Characters that an ID cannot contain become hyphens.
// If name and host exceed 40 characters together, they are shortened in the middle.
func ClientID(name, host, random string) string {
	if name == "" {
		return random
	}
	host, _, _ = strings.Cut(host, ".")
	name, host = cmp.Or(cleanName(name), "client"), cleanName(host)
	host = shorten(host, max(nameRoom/2, nameRoom-len(name)))
	return shorten(name, nameRoom-len(host)) + "." + host + "." + random
}

// cleanName joins the runs of valid characters with hyphens.
func cleanName(name string) string {
	separates := func(r rune) bool { return r == '-' || utf8.RuneLen(r) != 1 || !isClientByte(byte(r)) }
	return strings.Join(strings.FieldsFunc(name, separates), "-")
}

func shorten(name string, room int) string {
	if len(name) <= room {
		return name
	}
	return name[:room-keptEnd-1] + "_" + name[len(name)-keptEnd:]
}

// ClientName returns the name in a client ID as name@host, or as name if the host is empty. It
// returns "" unless the ID has the form that [ClientID] gives it. The result never contains the
// random part, so other clients may see it.
func ClientName(id string) string {
	rest, random := cutLastDot(id)
	name, host := cutLastDot(rest)
	switch {
	case len(random) != randomLength, name == "":
		return ""
	case host == "":
		return name
	}
	return name + "@" + host
}

func cutLastDot(s string) (before, after string) {
	after = s[strings.LastIndexByte(s, '.')+1:]
	return strings.TrimSuffix(s[:len(s)-len(after)], "."), after
}

// DisplayName words a result of [ClientName] for a sentence, as in "nightly-sync on web3". The
// result is safe for terminals.
func DisplayName(name string) string { return Printable(strings.ReplaceAll(name, "@", " on ")) }

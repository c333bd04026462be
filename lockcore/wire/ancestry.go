package wire

import "strings"

// A process that holds a lock while it waits for a child process names itself to that child. The
// child's client ID then says so, and the server can tell that the parent waits when the child does.
//
// The mark of a client is the start of the random part of its ID. In a child's ID that part has nine
// random characters, an underscore, and the marks of up to three ancestors, the nearest first.
const (
	markLength   = 4
	ancestryAt   = 9
	maxAncestors = 3
)

// ParentsVariable is the environment variable that passes the result of [Lineage] to a child process.
const ParentsVariable = "LOCK_PARENTS"

// WithParents writes the marks of a process's ancestors into the random part of its ID. It ignores a
// value that cannot come from [Lineage].
func WithParents(random, parents string) string {
	invalid := func(r rune) bool { return r > 'z' || r == '.' || !isClientByte(byte(r)) }
	if parents == "" || len(parents)%markLength != 0 || strings.ContainsFunc(parents, invalid) {
		return random
	}
	parents = parents[:min(len(parents), maxAncestors*markLength)]
	return random[:ancestryAt] + "_" + parents + random[ancestryAt+1+len(parents):]
}

// Lineage returns the marks of a client, its parent and its grandparent, or "" for an ID without a name.
// It omits a fourth mark, because a child cannot store it, and it would leave only 30 bits of the ID secret.
func Lineage(id string) string {
	_, _, mark, ancestors := Ancestry(id)
	return mark + strings.Join(ancestors[:maxAncestors-1], "")
}

// Ancestry splits an ID that has a name. Random text can pass for an ancestor's mark, but it almost
// never matches a real one. All results are empty for any other ID.
func Ancestry(id string) (name, host, mark string, ancestors [maxAncestors]string) {
	rest, random := cutLastDot(id)
	if name, host = cutLastDot(rest); len(random) != randomLength || name == "" {
		return "", "", "", ancestors
	}
	if random[ancestryAt] == '_' {
		for i := range ancestors {
			ancestors[i] = random[ancestryAt+1+i*markLength:][:markLength]
		}
	}
	return name, host, random[:markLength], ancestors
}

// independentMark takes the place of the nearest ancestor's mark.
const independentMark = "solo"

// WithIndependence marks the random part of an ID, to say that the client acts for many callers. None
// of its holds then depends on any of its waits.
func WithIndependence(random string) string { return WithParents(random, independentMark) }

// IsIndependent reports whether an ID has a name and the mark of [WithIndependence].
func IsIndependent(id string) bool {
	_, _, _, ancestors := Ancestry(id)
	return ancestors[0] == independentMark
}

// detachingMark takes the place of the client's own mark, which only a client with children needs.
const detachingMark = "gone"

// WithDetaching marks the random part of an ID, to say that the client leaves while it holds its locks.
func WithDetaching(random string) string { return detachingMark + random[markLength:] }

// IsDetaching reports whether an ID has a name and the mark of [WithDetaching].
func IsDetaching(id string) bool {
	_, _, mark, _ := Ancestry(id)
	return mark == detachingMark
}

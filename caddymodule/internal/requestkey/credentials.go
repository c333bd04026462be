package requestkey

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// credentialHeaders are sure to be credentials. Keys appear in lists, logs and the journal, so they get only a
// digest of these. A change here makes old and new proxies use different keys.
var credentialHeaders = []string{"Authorization", "Proxy-Authorization", "Cookie", "X-Api-Key", "Api-Key"}

// credentialName matches the names of placeholders that may carry credentials. A name proves nothing, so it decides
// only whether the user is asked or warned, and never what a key is. Release 0.17 hashed exactly these.
var credentialName = regexp.MustCompile(`(?i)authorization|cookie|token|secret|passw|session|jwt|(api|auth|access|subscription)[-_]?key`)

func (f field) isCredential() bool { return slices.Contains(credentialHeaders, f.header) }

func (f field) mayBeCredential() bool { return !f.isCredential() && credentialName.MatchString(f.name) }

// Hashing is the user's choice of the values that a key has as digests. At most one field is set, and the zero
// value means that the user has not chosen. The headers that are sure to be credentials are hashed in any case.
type Hashing struct {
	All, Off bool
	// Only has placeholders of the key, with their braces.
	Only []string
}

func (h Hashing) isChosen() bool { return h.All || h.Off || len(h.Only) > 0 }

// applyHashing marks the fields to hash. It fails if the choice does not fit the key, or is needed and missing.
func (t *Template) applyHashing(h Hashing) error {
	if h.isChosen() && !t.Varies() {
		return errors.New("has no value from the request, so hash does not apply; remove hash")
	}
	if !h.isChosen() && slices.ContainsFunc(t.fields, field.mayBeCredential) {
		return t.askAboutHashing()
	}

	var named []field
	for _, placeholder := range h.Only {
		f := newField(strings.Trim(placeholder, "{}"))
		if placeholder != f.String() || !slices.ContainsFunc(t.fields, f.isSameAs) {
			return fmt.Errorf("has no placeholder '%s' from the request, which hash names; write 'hash', 'hash off', or one such as 'hash %s'",
				placeholder, t.fields[len(t.fields)-1])
		}
		named = append(named, f)
	}
	for i, f := range t.fields {
		t.fields[i].hashed = h.All || f.isCredential() || slices.ContainsFunc(named, f.isSameAs)
	}
	return nil
}

// askAboutHashing returns the error for a key that may have a credential. Its first advice keeps the keys of
// release 0.17, so that an upgrade changes none.
func (t *Template) askAboutHashing() error {
	var doubtful []string
	for _, f := range t.fields {
		if f.mayBeCredential() && !slices.Contains(doubtful, f.String()) {
			doubtful = append(doubtful, f.String())
		}
	}

	line, inJSON := "hash", `"hash": true`
	if slices.ContainsFunc(t.fields, func(f field) bool { return !f.isCredential() && !f.mayBeCredential() }) {
		list, _ := json.Marshal(doubtful) // Strings cannot fail.
		line, inJSON = "hash "+strings.Join(doubtful, " "), `"hash_only": `+string(list)
	}
	return fmt.Errorf("has %s, which may be a credential, and keys appear in lists and logs; "+
		"add the line '%s' to the directive's block, which locks a digest and keeps the key of release 0.17; "+
		"add 'hash off' instead if the value is no secret, and workers or proxies before 0.17 lock it unhashed; "+
		`in JSON, these are %s and "hash_off": true`, strings.Join(doubtful, " and "), line, inJSON)
}

// HasReadableValue reports whether any value from the request is not hashed.
func (t *Template) HasReadableValue() bool {
	return slices.ContainsFunc(t.fields, func(f field) bool { return !f.hashed })
}

// Package httpauth reads the credentials with which a client of the access rules opens the status page.
package httpauth

import (
	"crypto/sha256"
	"net/http"
	"strings"

	"github.com/caddylock/caddylock/replication/access"
)

// Bearer returns the hash of the token in "Authorization: Bearer", or nil without that header.
func Bearer(r *http.Request) *access.TokenHash {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return nil
	}
	return hashOf(token)
}

// Login returns the view of the client whose name and access token are the login of r, or nil. An
// operator's login name never stands for a client, because its password may be that client's token.
//
// A browser also sends its login with the requests of other sites, so it must authorize no change.
func Login(rules *access.Rules, r *http.Request) *access.Operator {
	name, token, ok := r.BasicAuth()
	if !ok || rules.Operators().ByUser(name) != nil {
		return nil
	}
	viewer := rules.Viewer(&access.Credentials{Token: hashOf(token)})
	if viewer == nil || viewer.Name != name {
		return nil
	}
	return viewer
}

func hashOf(token string) *access.TokenHash {
	return new(sha256.Sum256([]byte(strings.TrimSpace(token))))
}

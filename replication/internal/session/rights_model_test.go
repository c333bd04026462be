package session_test

import (
	"fmt"
	"strings"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// The matrix tests send every request as every kind of client, with correct and wrong tokens, for every
// combination of rights and holder. They compare the replies with this file's model of the manual.

// The identities of the matrix. The open rules allow everything. The strict rules do not know
// former.
const (
	anonymous = ""
	teamA     = "team-a"
	teamB     = "team-b"
	former    = "former"
)

// rights is a set of letters: a for acquire, r for release, q for query.
type rights string

// The matrix allows each set in allRights and denies each set in someRights.
var (
	allRights  = []rights{"", "a", "r", "q", "ar", "aq", "rq", "arq"}
	someRights = []rights{"", "a", "r", "q", "arq"}
)

func (r rights) grant(prefix string) access.Grant {
	g := access.Grant{Key: prefix, Prefix: true}
	for letter, right := range map[string]access.Right{"a": access.Acquire, "r": access.Release, "q": access.Query} {
		if r.has(letter) {
			g.Right |= right
		}
	}
	return g
}

// has reports whether r contains any of the letters.
func (r rights) has(letters string) bool { return strings.ContainsAny(string(r), letters) }

func (r rights) without(denied rights) (left rights) {
	for _, letter := range r {
		if !denied.has(string(letter)) {
			left += rights(letter)
		}
	}
	return left
}

// keyRule is the strict rule for one key prefix. If inBlocks is set, the client blocks allow and
// the global rules deny. Otherwise it is the other way round.
type keyRule struct {
	inBlocks        bool
	allowed, denied rights
}

func keyRules() (all []keyRule) {
	for _, inBlocks := range []bool{false, true} {
		for _, allowed := range allRights {
			for _, denied := range someRights {
				all = append(all, keyRule{inBlocks, allowed, denied})
			}
		}
	}
	return all
}

func (r keyRule) prefix() string {
	where := "global"
	if r.inBlocks {
		where = "in-blocks"
	}
	return fmt.Sprintf("%s/may-%s/not-%s/", where, r.allowed, r.denied)
}

func strictRules() *access.Rules {
	var global, block access.Client
	for _, r := range keyRules() {
		allowing, denying := &global, &block
		if r.inBlocks {
			allowing, denying = denying, allowing
		}
		allowing.Grants = append(allowing.Grants, r.allowed.grant(r.prefix()))
		denying.Denials = append(denying.Denials, r.denied.grant(r.prefix()))
	}
	policy := access.Policy{Grants: global.Grants, Denials: global.Denials}
	for _, name := range []string{teamA, teamB} {
		c := hosttest.Team(name)
		c.Grants, c.Denials = block.Grants, block.Denials
		policy.Clients = append(policy.Clients, c)
	}
	return policy.Rules()
}

func openRules() *access.Rules {
	return access.NewRules([]access.Grant{rights("arq").grant("")},
		[]access.Client{hosttest.Team(teamA), hosttest.Team(teamB), hosttest.Team(former)})
}

// principal is the identity of a client. unknown is set if the rules do not know its access token.
type principal struct {
	identity string
	unknown  bool
}

// rights models docs/operate/access.md and docs/reference/access-rules.md.
// Requests are denied by default, a deny overrides every allow, and a
// block applies only to its client.
func (r keyRule) rights(p principal) rights {
	hasBlock := p.identity != anonymous
	switch {
	case p.unknown, r.inBlocks && !hasBlock:
		return ""
	case !r.inBlocks && !hasBlock:
		return r.allowed
	}
	return r.allowed.without(r.denied)
}

// modelLock is the model's state of a key.
type modelLock struct {
	held   bool
	holder string
	token  string
}

// answer returns the outcome that docs/reference/protocol.md specifies for a request.
func (l *modelLock) answer(op byte, hasToken bool, p principal, may rights) string {
	othersLock := l.holder != p.identity && (l.holder == teamA || l.holder == teamB)
	switch {
	case op == 'C':
		return "done"
	case op == 'Q' && !may.has("q"), op == 'A' && !may.has("a"), !may.has("arq"), op != 'Q' && !may.has("ar"):
		return "denied"
	case op == 'Q' && l.held:
		return "held by " + l.token
	case op == 'Q':
		return "held by 0"
	case op == 'A' && l.held:
		return "timeout"
	case op == 'A':
		return "granted"
	case !l.held:
		return "not-held"
	case !hasToken:
		return "taken"
	case othersLock && !may.has("r"):
		return "denied"
	}
	return "done"
}

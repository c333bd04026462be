package caddymodule

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication/access"
)

// Operator is a person who may inspect or force-release locks on the status page and through
// Caddy's remote administration.
type Operator struct {
	// The operator's name in logs.
	Name string `json:"name,omitempty"`

	// Login names that identify the operator, from a handler such as `basic_auth` that runs before
	// `lock_status`. Placeholders are expanded.
	Users []string `json:"users,omitempty"`

	// Certificate fields that identify the operator in requests without a login. One matching entry
	// is enough.
	Certificates []CertificateField `json:"certificates,omitempty"`

	// The operator's rights.
	Allow OperatorAllowed `json:"allow,omitzero"`

	// Exceptions to those rights.
	Deny OperatorDenied `json:"deny,omitzero"`
}

// OperatorAllowed lists an operator's rights. Keys have the same syntax as in the rights of
// clients.
type OperatorAllowed struct {
	// Keys whose holders and waiters the operator may inspect.
	Look []string `json:"look,omitempty"`

	// Keys that the operator may inspect and force-release.
	ForceRelease []string `json:"force_release,omitempty"`

	// Whether the operator may start a handoff, or recover a quorum. Default: false.
	Handoff bool `json:"handoff,omitempty"`
}

// OperatorDenied lists the keys that are excluded from an operator's rights.
type OperatorDenied struct {
	// Keys that the operator may neither inspect nor force-release.
	Look []string `json:"look,omitempty"`

	// Keys that the operator may not force-release.
	ForceRelease []string `json:"force_release,omitempty"`
}

// operators converts the operator blocks. The caller prefixes errors with "access".
func (a *Access) operators(repl *caddy.Replacer) ([]access.Operator, error) {
	all := make([]access.Operator, len(a.Operators))
	names, logins := make(map[string]bool), make(map[string]string)
	for i := range a.Operators {
		o, err := a.operator(repl, &a.Operators[i])
		if err != nil {
			return nil, fmt.Errorf("operator '%s' %w", a.Operators[i].Name, err)
		}
		if names[o.Name] {
			return nil, fmt.Errorf("has the operator '%s' twice; merge the two blocks", o.Name)
		}
		names[o.Name] = true
		for _, login := range o.Users {
			if other, ok := logins[login]; ok && other != o.Name {
				return nil, fmt.Errorf("has the user '%s' in the operators '%s' and '%s'; list it in only one, and give that operator all its rights", login, other, o.Name)
			}
			logins[login] = o.Name
		}
		all[i] = o
	}
	return all, nil
}

func (a *Access) operator(repl *caddy.Replacer, o *Operator) (operator access.Operator, err error) {
	operator.Name, operator.Handoff = o.Name, o.Allow.Handoff
	if !validName.MatchString(o.Name) {
		return operator, errInvalidName
	}
	if operator.Users, err = a.logins(repl, o); err != nil {
		return operator, err
	}
	if operator.Certificates, operator.Combinations, err = resolveCertificates(o.Certificates); err != nil {
		return operator, err
	}
	if operator.Grants, err = operatorGrants(repl, o.Allow.Look, o.Allow.ForceRelease); err != nil {
		return operator, fmt.Errorf("allows %w", err)
	}
	if operator.Denials, err = operatorGrants(repl, o.Deny.Look, o.Deny.ForceRelease); err != nil {
		return operator, fmt.Errorf("denies %w", err)
	}
	operator.Denials = withOtherForms(operator.Denials)
	return operator, nil
}

// logins returns an operator's logins without the commas of a list such as "anna, ben". A login
// keeps its comma if another operator lists it too, because that operator may be in use.
func (a *Access) logins(repl *caddy.Replacer, o *Operator) (logins []string, err error) {
	for _, text := range o.Users {
		login, err := expand(repl, "user", text)
		if err != nil {
			return nil, err
		}
		if login = strings.TrimSpace(login); login == "" {
			return nil, errors.New("has an empty user; write a login name")
		}
		bare := withoutSeparator(login)
		if bare != login && !a.isLoginOfOther(repl, o, bare) {
			login = bare
		}
		if bare != "" {
			logins = append(logins, login)
		}
	}
	return logins, nil
}

func withoutSeparator(login string) string { return strings.Trim(login, ",; \t\r\n") }

// isLoginOfOther reports whether an operator other than o lists the login.
func (a *Access) isLoginOfOther(repl *caddy.Replacer, o *Operator, login string) bool {
	return slices.ContainsFunc(a.Operators, func(other Operator) bool {
		return other.Name != o.Name && slices.ContainsFunc(other.Users, func(text string) bool {
			return withoutSeparator(repl.ReplaceKnown(text, "")) == login
		})
	})
}

func operatorGrants(repl *caddy.Replacer, look, forceRelease []string) ([]access.Grant, error) {
	return parseGrants(repl, []rule{{access.Look, look}, {access.ForceRelease, forceRelease}})
}

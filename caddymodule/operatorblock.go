package caddymodule

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"

	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication/access"
)

// Operator is a person who may look at some keys, and perhaps take locks away, on the status
// page and through Caddy's remote administration.
type Operator struct {
	// What the operator is called in logs.
	Name string `json:"name,omitempty"`

	// Names of logins that come before lock_status, such as the names in basic_auth; any of
	// them is enough. Placeholders are replaced.
	Users []string `json:"users,omitempty"`

	// Fields of a client certificate, any of which is enough. It counts for requests without a
	// login.
	Certificates []CertificateField `json:"certificates,omitempty"`

	// What the operator may do.
	Allow OperatorAllowed `json:"allow,omitzero"`

	// What the operator may not do all the same.
	Deny OperatorDenied `json:"deny,omitzero"`
}

// OperatorAllowed has keys for each thing that may be done with them, written as in
// [Allowed].
type OperatorAllowed struct {
	// Keys to look at: who holds them and who waits.
	Look []string `json:"look,omitempty"`

	// Keys to look at and to take away from their holders.
	ForceRelease []string `json:"force_release,omitempty"`

	// Whether another node may be made active. Default: false.
	Handoff bool `json:"handoff,omitempty"`
}

// OperatorDenied has keys for each thing that may not be done with them.
type OperatorDenied struct {
	// Keys not to look at, and so not to take away either.
	Look []string `json:"look,omitempty"`

	// Keys not to take away from their holders.
	ForceRelease []string `json:"force_release,omitempty"`
}

// operatorOptions are the options of an operator's block in access.
var operatorOptions = []option[Operator]{
	listOption("user", "a login name", "anna", func(o *Operator) *[]string { return &o.Users }),
	{name: "certificate", addsUp: true, read: readOperatorCertificate},
	{name: "allow", addsUp: true, read: func(d *caddyfile.Dispenser, o *Operator) error {
		return readOperatorRight(d, "allow", &o.Allow.Look, &o.Allow.ForceRelease, &o.Allow.Handoff)
	}},
	{name: "deny", addsUp: true, read: func(d *caddyfile.Dispenser, o *Operator) error {
		return readOperatorRight(d, "deny", &o.Deny.Look, &o.Deny.ForceRelease, nil)
	}},
}

// readOperator reads an operator's name and block. Syntax:
//
//	operator <name> {
//		user <login...>
//		certificate <field> <value>
//		allow look|force_release <key...>
//		allow handoff
//		deny look|force_release <key...>
//	}
func readOperator(d *caddyfile.Dispenser, a *Access) error {
	if !d.NextArg() {
		return errors.New("has no name; add one, such as 'operator anna { … }'")
	}
	operator := Operator{Name: d.Val()}
	if d.NextArg() {
		return fmt.Errorf("'%s' has '%s' after the name; put user or certificate inside its block, { … }", operator.Name, d.Val())
	}
	if err := readBlock(d, &operator, operatorOptions); err != nil {
		return fmt.Errorf("'%s' %w", operator.Name, err)
	}
	a.Operators = append(a.Operators, operator)
	return nil
}

func readOperatorCertificate(d *caddyfile.Dispenser, o *Operator) error {
	var client AccessClient
	err := readCertificateFields(d, &client)
	o.Certificates = append(o.Certificates, client.Certificates...)
	return err
}

// operatorRights are the words for what operators may do.
var operatorRights = []string{"look", "force_release", "handoff"}

// readOperatorRight reads a right and its keys. handoff is nil where that is no right.
func readOperatorRight(d *caddyfile.Dispenser, option string, look, forceRelease *[]string, handoff *bool) error {
	example := option + " force_release team-a/*"
	words := "look or force_release and the keys"
	if handoff != nil {
		words += ", or handoff"
	}
	if !d.NextArg() {
		return fmt.Errorf("is incomplete; write %s, such as '%s'", words, example)
	}
	right := input.Word(d.Val())
	if right == "handoff" && handoff != nil {
		*handoff = true
		if d.NextArg() {
			return fmt.Errorf("has '%s' after handoff, which takes no keys; write '%s handoff' alone", d.Val(), option)
		}
		return noBlock(d, option+" handoff")
	}
	list := map[string]*[]string{"look": look, "force_release": forceRelease}[right]
	if list == nil {
		return fmt.Errorf("cannot be '%s'; write %s, such as '%s'", right, words, example)
	}
	keys, err := readKeys(d, operatorRights)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		return fmt.Errorf("%s has no keys; add them, such as '%s'", right, example)
	}
	*list = append(*list, keys...)
	return noBlock(d, example)
}

// operators returns the operators of the rules, or an error that goes on from "access".
func (a *Access) operators(repl *caddy.Replacer) ([]access.Operator, error) {
	all := make([]access.Operator, len(a.Operators))
	names, logins := make(map[string]bool), make(map[string]string)
	for i := range a.Operators {
		o, err := a.Operators[i].resolve(repl)
		if err != nil {
			return nil, fmt.Errorf("operator '%s' %w", a.Operators[i].Name, err)
		}
		if names[o.Name] {
			return nil, fmt.Errorf("has the operator '%s' twice; merge the two blocks", o.Name)
		}
		names[o.Name] = true
		for _, login := range o.Users {
			if other, is := logins[login]; is && other != o.Name {
				return nil, fmt.Errorf("has the user '%s' in the operators '%s' and '%s'; list it in only one, and give that operator all its rights", login, other, o.Name)
			}
			logins[login] = o.Name
		}
		all[i] = o
	}
	return all, nil
}

func (o *Operator) resolve(repl *caddy.Replacer) (operator access.Operator, err error) {
	operator.Name, operator.Handoff = o.Name, o.Allow.Handoff
	if !nameForm.MatchString(o.Name) {
		return operator, errors.New("has an invalid name; use 1 to 64 visible characters without spaces")
	}
	for _, text := range o.Users {
		login, err := expand(repl, "user", text)
		if err != nil {
			return operator, err
		}
		if login = strings.TrimSpace(login); login == "" {
			return operator, errors.New("has an empty user; write a login name")
		}
		operator.Users = append(operator.Users, login)
	}
	if operator.Certificates, operator.Combinations, err = readCertificates(o.Certificates); err != nil {
		return operator, err
	}
	if len(o.Users)+len(o.Certificates) == 0 {
		return operator, errors.New("has no credential; add user or certificate")
	}
	if operator.Grants, err = operatorGrants(repl, o.Allow.Look, o.Allow.ForceRelease); err != nil {
		return operator, fmt.Errorf("allows %w", err)
	}
	if len(operator.Grants) == 0 && !o.Allow.Handoff {
		return operator, errors.New("has no rights; add a rule such as 'allow look team-a/*'")
	}
	if operator.Denials, err = operatorGrants(repl, o.Deny.Look, o.Deny.ForceRelease); err != nil {
		return operator, fmt.Errorf("denies %w", err)
	}
	return operator, nil
}

func operatorGrants(repl *caddy.Replacer, look, forceRelease []string) (grants []access.Grant, err error) {
	for i, text := range slices.Concat(look, forceRelease) {
		grant, err := grantOf(repl, text)
		if err != nil {
			return nil, err
		}
		grant.Right = access.Look
		if i >= len(look) {
			grant.Right = access.ForceRelease
		}
		grants = append(grants, grant)
	}
	return grants, nil
}

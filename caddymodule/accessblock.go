package caddymodule

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// accessOptions are those of the block access.
var accessOptions = []option[Access]{
	ruleOption("allow", func(a *Access) *Allowed { return &a.Allow }),
	ruleOption("deny", func(a *Access) *Allowed { return &a.Deny }),
	{name: "client", addsUp: true, read: readAccessClient},
	{name: "quota", addsUp: true, read: readAccessQuota},
	{name: "operator", addsUp: true, read: readOperator},
}

// accessClientOptions are those of a client's block in it.
var accessClientOptions = append([]option[AccessClient]{
	{name: "certificate", addsUp: true, read: readCertificateFields},
	{name: "token_sha256", addsUp: true, secret: true, read: readTokens},
	ruleOption("allow", func(c *AccessClient) *Allowed { return &c.Allow }),
	ruleOption("deny", func(c *AccessClient) *Allowed { return &c.Deny }),
}, quotaOptions(func(c *AccessClient) *Quota { return &c.Quota })...)

// rights are the words for what may be allowed.
var rights = []string{"acquire", "release", "query"}

// ruleOption takes what is allowed, or denied, and the keys that it is about.
func ruleOption[T any](name string, field func(*T) *Allowed) option[T] {
	example := name + " acquire backup/*"
	read := func(d *caddyfile.Dispenser, into *T) error {
		if !d.NextArg() {
			return errors.New("is incomplete; write acquire, release or query and the keys, such as '" + example + "'")
		}
		right := d.Val()
		rule := field(into)
		lists := map[string]*[]string{"acquire": &rule.Acquire, "release": &rule.Release, "query": &rule.Query}
		list := lists[input.Word(right)]
		if list == nil {
			return fmt.Errorf("cannot be '%s'; write acquire, release or query and the keys, such as '%s'", right, example)
		}
		keys, err := readKeys(d, rights)
		if err != nil {
			return err
		}
		if len(keys) == 0 {
			return errors.New("is incomplete; write acquire, release or query and the keys, such as '" + example + "'")
		}
		*list = append(*list, keys...)
		return noBlock(d, example)
	}
	return option[T]{name: name, addsUp: true, read: read}
}

// readKeys reads the keys of a rule. In quotation marks a key is taken as it is. Without
// them, what looks like another way to write a list is refused: it would be a rule for a
// key that no client asks for. words are those for rights.
func readKeys(d *caddyfile.Dispenser, words []string) (keys []string, err error) {
	for afterQuoted := false; d.NextArg(); afterQuoted = d.Token().Quoted() {
		key := d.Val()
		stray := input.Stray(key, ",")
		switch {
		case d.Token().Quoted():
		case stray != "":
			return nil, fmt.Errorf(`has the key '%s' with %s in it; separate keys with spaces, or quote a key that contains this character, as in "backup/a,b"`, key, stray)
		case slices.Contains(words, key):
			last := len(words) - 1
			return nil, fmt.Errorf(`has the key '%s'; write a line for each of %s and %s, or "%s" for a key of that name`, key, strings.Join(words[:last], ", "), words[last], key)
		case key == "*" && afterQuoted:
			return nil, fmt.Errorf(`has * after "%s", which would match all keys; move the * inside the quotes`, keys[len(keys)-1])
		}
		keys = append(keys, key)
	}
	return keys, nil
}

// readAccessClient reads a client's name and its block.
func readAccessClient(d *caddyfile.Dispenser, a *Access) error {
	if !d.NextArg() {
		return errors.New("has no name; add one, such as 'client backup { … }'")
	}
	client := AccessClient{Name: d.Val()}
	if d.NextArg() { // which could be its access token, so it is not shown
		return fmt.Errorf("'%s' has more than a name on its line; put certificate or token_sha256 inside its block, { … }", client.Name)
	}
	if err := readBlock(d, &client, accessClientOptions); err != nil {
		return fmt.Errorf("'%s' %w", client.Name, err)
	}
	a.Clients = append(a.Clients, client)
	return nil
}

// readAccessQuota reads patterns of clients and the block with what they may have.
func readAccessQuota(d *caddyfile.Dispenser, a *Access) error {
	const example = "quota team-* { … }"
	var quota AccessQuota
	for d.NextArg() {
		if stray := input.Stray(d.Val(), ","); stray != "" {
			return fmt.Errorf("has '%s' with %s in it; separate names or patterns with spaces, such as '%s'", d.Val(), stray, example)
		}
		quota.Clients = append(quota.Clients, d.Val())
	}
	if len(quota.Clients) == 0 {
		return errors.New("names no client; add a name or a pattern, such as '" + example + "'")
	}
	if err := readBlock(d, &quota, quotaOptions(func(q *AccessQuota) *Quota { return &q.Quota })); err != nil {
		return fmt.Errorf("'%s' %w", strings.Join(quota.Clients, " "), err)
	}
	a.Quotas = append(a.Quotas, quota)
	return nil
}

// until stands between access tokens and the date on which they end.
const until = "until"

// readTokens reads hashes of access tokens and until when those are good. No error shows a
// hash: it could be the token itself.
func readTokens(d *caddyfile.Dispenser, c *AccessClient) error {
	const example = "token_sha256 {env.BACKUP_TOKEN_SHA256}"
	hashes := d.RemainingArgs()
	end := ""
	if at := slices.IndexFunc(hashes, func(word string) bool { return strings.EqualFold(input.Word(word), until) }); at >= 0 {
		if len(hashes) != at+2 {
			return fmt.Errorf("has %d values after until; write one date there, such as 'until 2027-03-31', and use a separate line for each date", len(hashes)-at-1)
		}
		hashes, end = hashes[:at], " "+until+" "+hashes[at+1]
	}
	if len(hashes) == 0 {
		return errors.New("has no value; add the hash that 'caddy lock access-token' prints, such as '" + example + "'")
	}
	for _, hash := range hashes {
		if _, err := input.End(hash); err == nil {
			return fmt.Errorf("has the date '%s' among its values; write until before it, as in 'until %s'", hash, hash)
		}
		c.TokenSHA256 = append(c.TokenSHA256, hash+end)
	}
	return noBlock(d, example)
}

// readCertificateFields reads by what a client's certificate is known: a field and its value,
// or several of both that it has to have all.
func readCertificateFields(d *caddyfile.Dispenser, c *AccessClient) error {
	const example = "certificate san.dns_names backup.example.com"
	var args []string
	for d.NextArg() {
		if stray := input.Stray(d.Val(), ""); stray != "" && !d.Token().Quoted() {
			return fmt.Errorf("has '%s' with %s in it; write a field and its value, such as '%s', and put straight quotes around a value that contains this character", d.Val(), stray, example)
		}
		args = append(args, d.Val())
	}
	if len(args) < 2 {
		return fmt.Errorf("has %d values; write a field and its value, such as '%s'", len(args), example)
	}
	field, err := certificateFieldsOf(args)
	if err != nil {
		return err
	}
	c.Certificates = append(c.Certificates, *field)
	return noBlock(d, example)
}

// certificateFieldsOf makes pairs of fields and values. Only hashes and numbers may have
// spaces in them without quotation marks, as openssl prints them.
func certificateFieldsOf(args []string) (*CertificateField, error) {
	field, value, rest := args[0], args[1:2], args[2:]
	for isNumber(field) && len(rest) > 0 && !certificateFields.MatchString(rest[0]) {
		value, rest = append(value, rest[0]), rest[1:]
	}
	first := &CertificateField{Field: field, Value: strings.Join(value, " ")}
	switch {
	case len(rest) == 0:
		return first, nil
	case strings.EqualFold(rest[0], "and"), rest[0] == "&&":
		return nil, fmt.Errorf("has '%s' between its fields; remove it, because all fields on a line must match anyway", rest[0])
	case !certificateFields.MatchString(rest[0]):
		return nil, fmt.Errorf(`has '%s' after the %s '%s', which is not a field; use a field such as subject.common_name, or quote a value that contains spaces, as in "%s %s"`,
			rest[0], field, first.Value, first.Value, rest[0])
	case len(rest) == 1:
		return nil, fmt.Errorf("has the field %s without a value; add the value to match", rest[0])
	}
	var err error
	first.And, err = certificateFieldsOf(rest)
	return first, err
}

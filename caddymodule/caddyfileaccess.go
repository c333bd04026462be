package caddymodule

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// accessOptions are the options of the access block.
var accessOptions = []option.Option[Access]{
	ruleOption("allow", func(a *Access) *Allowed { return &a.Allow }),
	ruleOption("deny", func(a *Access) *Allowed { return &a.Deny }),
	limitOption(func(a *Access) *[]AccessLimit { return &a.Limits }),
	{Name: "client", Repeatable: true, Read: readAccessClient},
	{Name: "quota", Repeatable: true, Read: readAccessQuota},
	{Name: "operator", Repeatable: true, Read: readOperator},
}

// accessClientOptions are the options of a client block.
var accessClientOptions = append([]option.Option[AccessClient]{
	{Name: "certificate", Repeatable: true, Read: func(d *caddyfile.Dispenser, c *AccessClient) error {
		return readCertificate(d, &c.Certificates)
	}},
	{Name: "token_sha256", Repeatable: true, Secret: true, Read: readTokens},
	ruleOption("allow", func(c *AccessClient) *Allowed { return &c.Allow }),
	ruleOption("deny", func(c *AccessClient) *Allowed { return &c.Deny }),
	limitOption(func(c *AccessClient) *[]AccessLimit { return &c.Limits }),
}, quotaOptions(func(c *AccessClient) *Quota { return &c.Quota })...)

// clientRights are the rights that an allow or deny rule for clients can name.
var clientRights = []string{"acquire", "acquire_shared", "release", "query"}

// ruleOption is an allow or deny rule, which takes a right and its keys.
func ruleOption[T any](name string, field func(*T) *Allowed) option.Option[T] {
	example := name + " acquire backup/*"
	errIncomplete := errors.New("is incomplete; write acquire, acquire_shared, release or query and the keys, such as '" + example + "'")
	read := func(d *caddyfile.Dispenser, into *T) error {
		if !d.NextArg() {
			return errIncomplete
		}
		right := d.Val()
		rule := field(into)
		lists := map[string]*[]string{"acquire": &rule.Acquire, "acquire_shared": &rule.AcquireShared, "release": &rule.Release, "query": &rule.Query}
		list := lists[input.Word(right)]
		if list == nil {
			return fmt.Errorf("cannot be '%s'; write acquire, acquire_shared, release or query and the keys, such as '%s'", right, example)
		}
		keys, err := readRuleKeys(d, name, clientRights)
		if err != nil {
			return err
		}
		if len(keys) == 0 {
			return errIncomplete
		}
		*list = append(*list, keys...)
		return option.NoBlock(d, example)
	}
	return option.Option[T]{Name: name, Repeatable: true, Read: read}
}

// readRuleKeys is like readKeys for an allow or deny rule. The words of a comment such as "// why"
// become keys. That gets only a warning, unless one of them would allow a whole prefix.
func readRuleKeys(d *caddyfile.Dispenser, rule string, rights []string) ([]string, error) {
	marker, words := option.Comment(d)
	if rule == "allow" && slices.ContainsFunc(words, func(word string) bool { return strings.HasSuffix(word, "*") }) {
		return nil, option.CommentError(marker)
	}
	return readKeys(d, rights)
}

// readKeys reads the keys of a rule. A quoted key is used literally. An unquoted key is rejected if
// it looks like list syntax or is one of the rights, because the rule would silently cover the
// wrong key.
func readKeys(d *caddyfile.Dispenser, rights []string) (keys []string, err error) {
	for afterQuoted := false; d.NextArg(); afterQuoted = d.Token().Quoted() {
		key := d.Val()
		stray := input.Stray(key, ",")
		switch {
		case d.Token().Quoted():
		case stray != "":
			return nil, fmt.Errorf(`has the key '%s' with %s in it; separate keys with spaces, or quote a key that contains this character, as in "backup/a,b"`, key, stray)
		case slices.Contains(rights, key):
			last := len(rights) - 1
			return nil, fmt.Errorf(`has the key '%s'; write a line for each of %s and %s, or "%s" for a key of that name`, key, strings.Join(rights[:last], ", "), rights[last], key)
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
	if d.NextArg() { // Do not quote it, because it could be an access token.
		return fmt.Errorf("'%s' has more than a name on its line; put certificate or token_sha256 inside its block, { … }", client.Name)
	}
	if err := option.ReadBlock(d, &client, accessClientOptions); err != nil {
		return fmt.Errorf("'%s' %w", client.Name, err)
	}
	a.Clients = append(a.Clients, client)
	return nil
}

// readAccessQuota reads the name patterns of a quota and its block.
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
	if err := option.ReadBlock(d, &quota, quotaOptions(func(q *AccessQuota) *Quota { return &q.Quota })); err != nil {
		return fmt.Errorf("'%s' %w", strings.Join(quota.Clients, " "), err)
	}
	a.Quotas = append(a.Quotas, quota)
	return nil
}

// until is the keyword between token hashes and their expiry.
const until = "until"

// readTokens reads access token hashes and their expiry. Errors never quote a hash, because the
// operator may have pasted the token itself.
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
		return errors.New("has no value; add the hash that 'caddylock access-token' prints, such as '" + example + "'")
	}
	for _, hash := range hashes {
		if _, err := input.End(hash); err == nil {
			return fmt.Errorf("has the date '%s' among its values; write until before it, as in 'until %s'", hash, hash)
		}
		c.TokenSHA256 = append(c.TokenSHA256, hash+end)
	}
	return option.NoBlock(d, example)
}

// readCertificate reads one or more pairs of field and value, which must all match.
func readCertificate(d *caddyfile.Dispenser, list *[]CertificateField) error {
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
	field, err := pairCertificateFields(args)
	if err != nil {
		return err
	}
	*list = append(*list, *field)
	return option.NoBlock(d, example)
}

// pairCertificateFields groups arguments into fields and values. Only hashes and serial numbers may
// contain unquoted spaces, because openssl prints them that way.
func pairCertificateFields(args []string) (*CertificateField, error) {
	field, value, rest := args[0], args[1:2], args[2:]
	for clientcert.IsNumber(field) && len(rest) > 0 && !clientcert.IsField(rest[0]) {
		value, rest = append(value, rest[0]), rest[1:]
	}
	first := &CertificateField{Field: field, Value: strings.Join(value, " ")}
	switch {
	case len(rest) == 0:
		return first, nil
	case strings.EqualFold(rest[0], "and"), rest[0] == "&&":
		return nil, fmt.Errorf("has '%s' between its fields; remove it, because all fields on a line must match anyway", rest[0])
	case !clientcert.IsField(rest[0]):
		return nil, fmt.Errorf(`has '%s' after the %s '%s', which is not a field; use a field such as subject.common_name, or quote a value that contains spaces, as in "%s %s"`,
			rest[0], field, first.Value, first.Value, rest[0])
	case len(rest) == 1:
		return nil, fmt.Errorf("has the field %s without a value; add the value to match", rest[0])
	}
	var err error
	first.And, err = pairCertificateFields(rest)
	return first, err
}

// quotaOptions are the limits in a client block or a quota block.
func quotaOptions[T any](quota func(*T) *Quota) []option.Option[T] {
	return []option.Option[T]{
		option.Number("max_keys", "1000", func(t *T) *int { return &quota(t).MaxKeys }),
		option.Number("max_waiters", "1000", func(t *T) *int { return &quota(t).MaxWaiters }),
		option.Number("max_connections", "100", func(t *T) *int { return &quota(t).MaxConnections }),
		option.Duration("max_lease", "1h", func(t *T) *caddy.Duration { return &quota(t).MaxLease }),
	}
}

// operatorOptions are the options of an operator block.
var operatorOptions = []option.Option[Operator]{
	option.List("user", "a login name", "anna", func(o *Operator) *[]string { return &o.Users }),
	{Name: "certificate", Repeatable: true, Read: func(d *caddyfile.Dispenser, o *Operator) error {
		return readCertificate(d, &o.Certificates)
	}},
	{Name: "allow", Repeatable: true, Read: func(d *caddyfile.Dispenser, o *Operator) error {
		return readOperatorRight(d, "allow", &o.Allow.Look, &o.Allow.ForceRelease, &o.Allow.Handoff)
	}},
	{Name: "deny", Repeatable: true, Read: func(d *caddyfile.Dispenser, o *Operator) error {
		return readOperatorRight(d, "deny", &o.Deny.Look, &o.Deny.ForceRelease, nil)
	}},
}

// readOperator reads an operator's name and block.
func readOperator(d *caddyfile.Dispenser, a *Access) error {
	if !d.NextArg() {
		return errors.New("has no name; add one, such as 'operator anna { … }'")
	}
	operator := Operator{Name: d.Val()}
	if d.NextArg() {
		return fmt.Errorf("'%s' has '%s' after the name; put user or certificate inside its block, { … }", operator.Name, d.Val())
	}
	if err := option.ReadBlock(d, &operator, operatorOptions); err != nil {
		return fmt.Errorf("'%s' %w", operator.Name, err)
	}
	a.Operators = append(a.Operators, operator)
	return nil
}

// operatorRights are the rights that a rule in an operator block can name.
var operatorRights = []string{"look", "force_release", "handoff"}

// readOperatorRight reads a right and its keys. handoff is nil for deny rules, which cannot name
// that right.
func readOperatorRight(d *caddyfile.Dispenser, optionName string, look, forceRelease *[]string, handoff *bool) error {
	example := optionName + " force_release team-a/*"
	rights := "look or force_release and the keys"
	if handoff != nil {
		rights += ", or handoff"
	}
	if !d.NextArg() {
		return fmt.Errorf("is incomplete; write %s, such as '%s'", rights, example)
	}
	right := input.Word(d.Val())
	if right == "handoff" && handoff != nil {
		*handoff = true
		if d.NextArg() {
			return fmt.Errorf("has '%s' after handoff, which takes no keys; write '%s handoff' alone", d.Val(), optionName)
		}
		return option.NoBlock(d, optionName+" handoff")
	}
	list := map[string]*[]string{"look": look, "force_release": forceRelease}[right]
	if list == nil {
		return fmt.Errorf("cannot be '%s'; write %s, such as '%s'", right, rights, example)
	}
	keys, err := readRuleKeys(d, optionName, operatorRights)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		return fmt.Errorf("%s has no keys; add them, such as '%s'", right, example)
	}
	*list = append(*list, keys...)
	return option.NoBlock(d, example)
}

package httplock

import (
	"errors"
	"fmt"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/caddyserver/caddy/v2/caddyconfig/httpcaddyfile"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

func init() {
	httpcaddyfile.RegisterHandlerDirective("lock", parseDirective)
	// Run after authentication and rewrites, and before all that can answer a request.
	httpcaddyfile.RegisterDirectiveOrder("lock", httpcaddyfile.Before, "invoke")
}

var unavailableWords = []string{"refuse", "pass"}

var directiveOptions = []option.Option[Directive]{
	option.Number("limit", "4", func(d *Directive) *int { return &d.Limit }),
	option.Flag("shared", func(d *Directive) *bool { return &d.Shared }),
	option.Flag("per_upstream", func(d *Directive) *bool { return &d.PerUpstream }),
	option.Value("wait", "a duration or try", "30s", func(d *Directive, value string) error {
		d.Wait = option.DurationOrWord(value)
		_, err := parseWait(d.Wait)
		return err
	}),
	option.Duration("lease", "30s", func(d *Directive) *caddy.Duration { return &d.Lease }),
	option.Number("max_queue", "100", func(d *Directive) *int { return &d.MaxQueue }),
	{Name: "hash", Read: readHash},
	{Name: "note", Read: readNote},
	option.Value("linger", "a duration or off", "10m", func(d *Directive, value string) error {
		d.Linger = option.DurationOrWord(value)
		_, err := d.parseLinger()
		return err
	}),
	option.Flag("hold_until_answered", func(d *Directive) *bool { return &d.HoldUntilAnswered }),
	option.Number("max_requests", "20000", func(d *Directive) *int { return &d.MaxRequests }),
	option.Size("max_body", "10MiB", func(d *Directive) *int64 { return &d.MaxBody }),
	option.Size("max_buffered", "256MiB", func(d *Directive) *int64 { return &d.MaxBuffered }),
	option.Enum("unavailable", unavailableWords, func(d *Directive) *string { return &d.Unavailable }),
	option.Number("fallback_limit", "2", func(d *Directive) *int { return &d.FallbackLimit }),
	option.List("servers", "addresses", "lock-a:7301 lock-b:7301", func(d *Directive) *[]string { return &d.Servers }),
	{Name: "tls", Read: readTLS},
	{Name: "access_token", Secret: true, Read: readAccessToken},
	option.Text("access_token_file", "a file", "/etc/caddy/lock-token", func(d *Directive) *string { return &d.AccessTokenFile }),
}

var serverTLSOptions = []option.Option[ServerTLS]{
	option.Text("ca", "a PEM file", "/etc/caddy/ca.pem", func(t *ServerTLS) *string { return &t.CA }),
	option.Text("ca_data", "a PEM file in base64", "{env.LOCK_TLS_CA_DATA}", func(t *ServerTLS) *string { return &t.CAData }),
	option.Text("cert", "a PEM file", "/etc/caddy/proxy.pem", func(t *ServerTLS) *string { return &t.Cert }),
	option.Text("key", "a PEM file", "/etc/caddy/proxy-key.pem", func(t *ServerTLS) *string { return &t.Key }),
	option.Text("server_name", "a host name", "lock.example.com", func(t *ServerTLS) *string { return &t.ServerName }),
}

// readHash reads nothing, the word off, or placeholders.
func readHash(tokens *caddyfile.Dispenser, d *Directive) error {
	switch words := tokens.RemainingArgs(); {
	case len(words) == 0:
		d.Hash = true
	case len(words) == 1 && input.Word(words[0]) == "off":
		d.HashOff = true
	default:
		d.HashOnly = words
	}
	return option.NoBlock(tokens, "hash")
}

// readNote is like option.Text, but it leaves the text as it is, and expects spaces in it.
func readNote(tokens *caddyfile.Dispenser, d *Directive) error {
	const example = `note "{http.auth.user.id} {method} {path}"`
	if !tokens.AllArgs(&d.Note) || d.Note == "" {
		return errors.New("takes one text, in quotes if it has spaces; write one such as '" + example + "'")
	}
	return option.NoBlock(tokens, example)
}

// readTLS reads the word off, or an optional block.
func readTLS(tokens *caddyfile.Dispenser, d *Directive) error {
	if !tokens.NextArg() {
		d.TLS = new(ServerTLS)
		return option.ReadBlock(tokens, d.TLS, serverTLSOptions)
	}
	if input.Word(tokens.Val()) != "off" || tokens.NextArg() {
		return fmt.Errorf("has '%s'; write 'tls', 'tls off', or a block such as 'tls { ca /etc/caddy/ca.pem }'", tokens.Val())
	}
	d.TLSOff = true
	return option.NoBlock(tokens, "tls off")
}

// readAccessToken is like option.Text, but its errors quote no value.
func readAccessToken(tokens *caddyfile.Dispenser, d *Directive) error {
	const example = "access_token {env.LOCK_ACCESS_TOKEN}"
	if !tokens.AllArgs(&d.AccessToken) || d.AccessToken == "" {
		return errors.New("takes one value; write '" + example + "'")
	}
	return option.NoBlock(tokens, example)
}

func parseDirective(h httpcaddyfile.Helper) (caddyhttp.MiddlewareHandler, error) {
	d := new(Directive)
	return d, d.UnmarshalCaddyfile(h.Dispenser)
}

// UnmarshalCaddyfile implements [caddyfile.Unmarshaler]. Syntax:
//
//	lock [<matcher>] <key> {
//		limit <n>
//		shared
//		per_upstream
//		wait <duration>|try
//		lease <duration>
//		max_queue <n>
//		hash [off|<placeholders...>]
//		note <text>
//		linger <duration>|off
//		hold_until_answered
//		max_requests <n>
//		max_body <size>
//		max_buffered <size>
//		unavailable refuse|pass
//		fallback_limit <n>
//		servers <addresses...>
//		tls [off] {
//			ca <file>
//			ca_data <base64>
//			cert <file>
//			key <file>
//			server_name <name>
//		}
//		access_token <token>
//		access_token_file <file>
//	}
func (d *Directive) UnmarshalCaddyfile(tokens *caddyfile.Dispenser) error {
	tokens.Next() // consume the directive's name
	if marker, _ := option.Comment(tokens); marker != "" {
		return tokens.WrapErr(fmt.Errorf("lock %w", option.CommentError(marker)))
	}
	if !tokens.Args(&d.Key) {
		return tokens.Err("lock has no key; write one such as 'lock gpu' or 'lock /v1/* gpu'. " +
			"A first word that begins with / or @ is a matcher, and the server's options belong in the global block")
	}
	if tokens.NextArg() {
		return tokens.Errf("lock takes one key, but also has '%s'; put its options inside a block, { … }", tokens.Val())
	}
	if err := option.ReadBlock(tokens, d, directiveOptions); err != nil {
		return tokens.WrapErr(fmt.Errorf("lock %w", err))
	}
	return nil
}

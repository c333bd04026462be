package godriver

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
)

func (c *call) duration(field string, fallback time.Duration) time.Duration {
	if !c.fields.Has(field) {
		return fallback
	}
	return must(time.ParseDuration(c.fields.Get(field) + "ms"))
}

func (c *call) token() uint64 { return must(strconv.ParseUint(c.fields.Get("token"), 10, 64)) }

func (c *call) list(field string) []string {
	if c.fields.Get(field) == "" {
		return nil
	}
	return strings.Split(c.fields.Get(field), ",")
}

func (c *call) lockOptions() (opts []client.LockOption) {
	for field := range c.fields {
		switch value := c.fields.Get(field); {
		case field == "lease":
			opts = append(opts, client.WithLease(c.duration(field, 0)))
		case field == "margin":
			opts = append(opts, client.WithMargin(c.duration(field, 0)))
		case field == "wait" && value == "0":
			opts = append(opts, client.WithoutWait())
		case field == "wait":
			opts = append(opts, client.WithWait(c.duration(field, 0)))
		case field == "renew" && value == "false":
			opts = append(opts, client.WithoutRenewal())
		case field == "shared" && value == "true":
			opts = append(opts, client.Shared())
		case field == "limit":
			opts = append(opts, client.Limit(must(strconv.Atoi(value))))
		case field == "note":
			opts = append(opts, client.WithNote(value))
		case field == "monitor":
			opts = append(opts, client.WithMonitor(c.duration(field, 0)))
		case field == "at-least":
			opts = append(opts, client.WithAtLeast(c.duration(field, 0)))
		case field == "at-most":
			opts = append(opts, client.WithAtMost(c.duration(field, 0)))
		}
	}
	return opts
}

func (c *call) clientOptions() (opts []client.Option) {
	for field := range c.fields {
		switch field {
		case "name":
			opts = append(opts, client.WithName(c.fields.Get(field)))
		case "access-token":
			opts = append(opts, client.WithAccessToken(c.fields.Get(field)))
		case "access-token-file":
			opts = append(opts, client.WithAccessTokenFile(c.fields.Get(field)))
		case "tls":
			opts = append(opts, client.WithoutTLS())
		case "ping-interval", "ping-timeout":
			opts = append(opts, client.WithPing(
				c.duration("ping-interval", client.DefaultPingInterval),
				c.duration("ping-timeout", client.DefaultPingTimeout)))
		case "dial-timeout":
			opts = append(opts, client.WithDialTimeout(c.duration(field, 0)))
		case "unavailable-after":
			opts = append(opts, client.WithUnavailableAfter(c.duration(field, 0)))
		}
	}
	if !slices.ContainsFunc([]string{"tls-ca", "tls-cert", "tls-key", "tls-server-name"}, c.fields.Has) {
		return opts
	}
	return append(opts, client.WithTLSFiles(client.TLSFiles{
		CA: c.fields.Get("tls-ca"), Cert: c.fields.Get("tls-cert"), Key: c.fields.Get("tls-key"),
		ServerName: c.fields.Get("tls-server-name"),
	}))
}

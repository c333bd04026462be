package caddymodule

import (
	"errors"
	"fmt"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/caddyserver/caddy/v2/caddyconfig/httpcaddyfile"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
)

func init() {
	httpcaddyfile.RegisterGlobalOption("lock", parseGlobalOption)
}

// otherOptions are the options of the global lock block whose syntax does not follow from a row of
// config.Table.
var otherOptions = []option.Option[App]{
	{Name: "monitor", Repeatable: true, Read: readMonitor},
	option.Block("access", accessOptions, func(a *App) **Access { return &a.Access }),
	{Name: "certificate", Read: readCertificateFiles},
	option.List("crl_file", "the path of a certificate revocation list", "/etc/caddy/clients-crl.pem", func(a *App) *[]string { return &a.CRLFile }),
	option.Flag("audit", func(a *App) *bool { return &a.Audit }),
	option.Duration("shutdown_timeout", "5s", func(a *App) *caddy.Duration { return &a.ShutdownTimeout }),
	option.Text("advertise", "host:port", "lock-a.example.com:7301", func(a *App) *string { return &a.Advertise }),
	option.List("peers", "the host:port of every node", "lock-a.example.com:7301 lock-b.example.com:7301", func(a *App) *[]string { return &a.Peers }),
	option.SecretList("secret", "the secret that all peers share", "{env.LOCK_SECRET}", func(a *App) *[]string { return &a.Secret }),
	option.Block("peer_tls", peerTLSOptions, func(a *App) **PeerTLS { return &a.PeerTLS }),
	option.Flag("insecure_peers", func(a *App) *bool { return &a.InsecurePeers }),
}

// peerTLSOptions are the options of the peer_tls block.
var peerTLSOptions = []option.Option[PeerTLS]{
	{Name: "trust_pool", Read: readTrustPool},
	option.Text("server_name", "a name", "lock.example.com", func(p *PeerTLS) *string { return &p.ServerName }),
	{Name: "client_auth", Read: readClientAuth},
}

// parseGlobalOption sets up the App from Caddyfile tokens. Syntax:
//
//	{
//		lock {
//			max_lease           <duration>
//			max_keys            <number>
//			max_waiters_per_key <number>
//			max_waiters         <number>
//			max_connections     <number>
//			max_key_bytes       <number>
//			max_outbox          <number>
//			reconnect_grace     <duration>
//			client_timeout      <duration>
//			event_loop          on|off
//			max_connection_age  <duration>
//			long_wait           <duration>
//			max_history         <number>
//			monitor             <key> [<interval>]
//			access {
//				allow|deny acquire|acquire_shared|release|query <key...>
//				limit <number> <key...>
//				client <name> {
//					certificate <field> <value> [<field> <value>...]
//					token_sha256 <hash...> [until <date>]
//					allow|deny acquire|acquire_shared|release|query <key...>
//					limit <number> <key...>
//					max_keys        <number>
//					max_waiters     <number>
//					max_connections <number>
//					max_lease       <duration>
//				}
//				operator <name> {
//					user <login...>
//					certificate <field> <value> [<field> <value>...]
//					allow|deny look|force_release <key...>
//					allow handoff
//				}
//				quota <pattern...>|anonymous {
//					max_keys        <number>
//					max_waiters     <number>
//					max_connections <number>
//					max_lease       <duration>
//				}
//			}
//			certificate         <cert_file> <key_file>
//			crl_file            <file...>
//			audit
//			journal             on|fsync|off
//			shutdown_timeout    <duration>
//
//			advertise           <host:port>
//			peers               <host:port...>
//			secret              <text...>
//			peer_tls {
//				trust_pool  <module> ...
//				server_name <name>
//				client_auth <cert_file> <key_file> | <automate_name>
//			}
//			insecure_peers
//			replication         async|sync|quorum
//			heartbeat           <duration>
//			failure_timeout     <duration>
//			failback_delay      <duration>
//		}
//	}
//
// monitor, crl_file, peers, secret and the options of access may be repeated. Their values accumulate.
func parseGlobalOption(d *caddyfile.Dispenser, earlier any) (any, error) {
	d.Next() // consume the option's name
	if earlier != nil {
		return nil, d.Errf("the global option lock appears twice; merge the two blocks")
	}
	app := new(App)
	if err := option.ParseBlock(d, app, appOptions); err != nil {
		return nil, err
	}
	return httpcaddyfile.App{Name: "lock", Value: caddyconfig.JSON(app, nil)}, nil
}

// readTrustPool reads the module that provides the trusted CA certificates.
func readTrustPool(d *caddyfile.Dispenser, p *PeerTLS) error {
	const example = "trust_pool file /etc/caddy/peers-ca.pem"
	if !d.NextArg() {
		return errors.New("has no value; name the source of the CA certificates, such as '" + example + "'")
	}
	name := d.Val()
	module, err := caddyfile.UnmarshalModule(d, trustPoolNamespace+"."+name)
	if err != nil {
		return fmt.Errorf("is invalid; write it like '%s': %w", example, err)
	}
	p.TrustPoolRaw = caddyconfig.JSONModuleObject(module, trustPoolKey, name, nil)
	return nil
}

// readClientAuth reads the certificate to present to peers.
func readClientAuth(d *caddyfile.Dispenser, p *PeerTLS) error {
	const example = "client_auth /etc/caddy/lock-a.pem /etc/caddy/lock-a-key.pem"
	switch args := d.RemainingArgs(); len(args) {
	case 1:
		p.ClientCertificateAutomate = args[0]
	case 2:
		p.ClientCertificateFile, p.ClientCertificateKeyFile = args[0], args[1]
	default:
		return fmt.Errorf("has %d values; name a certificate file and its key file, such as '%s', or the name of a certificate that Caddy manages", len(args), example)
	}
	return option.NoBlock(d, example)
}

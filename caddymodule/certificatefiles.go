package caddymodule

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/caddyserver/caddy/v2/modules/caddytls"
	"github.com/caddyserver/certmagic"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// Certificate names the files of the certificate that this node serves.
type Certificate struct {
	// The PEM file of the certificate, followed by any intermediate CAs. Placeholders are expanded.
	File string `json:"file,omitempty"`

	// The PEM file of its private key. Placeholders are expanded.
	KeyFile string `json:"key_file,omitempty"`
}

// readCertificateFiles reads the option certificate.
func readCertificateFiles(d *caddyfile.Dispenser, a *App) error {
	const example = "certificate /etc/caddy/lock.pem /etc/caddy/lock-key.pem"
	args := d.RemainingArgs()
	if len(args) != 2 {
		return fmt.Errorf("has %d values; name a certificate file and its key file, such as '%s'", len(args), example)
	}
	a.Certificate = &Certificate{File: args[0], KeyFile: args[1]}
	return option.NoBlock(d, example)
}

// open loads the files. host is the name under which peers dial this node, or "".
func (c *Certificate) open(ctx caddy.Context, host string) (*certificateFiles, error) {
	files, err := c.load(ctx)
	if err != nil {
		return nil, err
	}
	names := namesOf(files.last.Leaf, host)
	if len(names) == 0 {
		return nil, fmt.Errorf("the certificate %s names no single host; use one with a DNS name or an IP address as its subject alternative name, or set advertise to a name that its wildcard covers", files.cert)
	}

	// Another node's certificate must not replace this node's.
	required := names[0]
	if slices.Contains(names, host) {
		required = host
	}
	files.check = func(leaf *x509.Certificate) error {
		return errors.Join(checkServerUsage(leaf), leaf.VerifyHostname(required))
	}
	return files, nil
}

// serve makes Caddy's TLS listeners ask the files for the certificate of each handshake. Caddy's own
// loader reads files only at a reload. serve provisions the http app, whose sites keep their names.
func (c *certificateFiles) serve(ctx caddy.Context, wanted []string) error {
	managed, err := listeners.ManagedNames(ctx)
	if err != nil {
		return err
	}
	module, err := ctx.App("tls")
	if err != nil {
		return fmt.Errorf("getting the tls app: %w", err)
	}

	// The empty name stands for clients that send none, because they have dialled an IP address.
	names := []string{""}
	for _, name := range wanted {
		if !slices.Contains(managed, strings.ToLower(name)) {
			names = append(names, name)
			continue
		}
		c.log.Warn("a site has a name of the option certificate, so all listeners serve the site's certificate for it; to prevent that, take the name out of the site's address",
			zap.String("event", "certificate-of-site"), zap.String("name", name), zap.String("file", c.cert))
	}

	policy := &caddytls.AutomationPolicy{SubjectsRaw: names, Managers: []certmagic.Manager{c}}
	if err := module.(*caddytls.TLS).AddAutomationPolicy(policy); err != nil {
		return fmt.Errorf("serving the certificate %s: %w", c.cert, err)
	}
	return nil
}

func (c *Certificate) load(ctx caddy.Context) (*certificateFiles, error) {
	if c.File == "" || c.KeyFile == "" {
		return nil, errors.New("certificate needs both file and key_file")
	}
	cert, err := expand(caddy.NewReplacer(), "certificate", c.File)
	if err != nil {
		return nil, err
	}
	key, err := expand(caddy.NewReplacer(), "certificate", c.KeyFile)
	if err != nil {
		return nil, err
	}

	files, err := loadCertificateFiles(ctx, cert, key, checkServerUsage)
	if err != nil {
		return nil, fmt.Errorf("cannot use the certificate %s with the key %s: %w", cert, key, err)
	}
	return files, nil
}

// namesOf returns the single names in a certificate, and those hosts that its wildcards cover.
func namesOf(leaf *x509.Certificate, hosts ...string) []string {
	names := slices.DeleteFunc(slices.Clone(leaf.DNSNames), isWildcard)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	for _, host := range hosts {
		if !slices.Contains(names, host) && leaf.VerifyHostname(host) == nil {
			names = append(names, host)
		}
	}
	return names
}

func isWildcard(name string) bool { return strings.Contains(name, "*") }

func checkServerUsage(leaf *x509.Certificate) error {
	if !hasUsage(leaf, x509.ExtKeyUsageServerAuth) {
		return errors.New("it lacks the usage serverAuth, so clients would reject it")
	}
	return nil
}

func hasUsage(leaf *x509.Certificate, usage x509.ExtKeyUsage) bool {
	unlimited := len(leaf.ExtKeyUsage)+len(leaf.UnknownExtKeyUsage) == 0
	return unlimited || slices.Contains(leaf.ExtKeyUsage, usage) || slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// certificateFiles is a certificate whose files may be renewed at any time.
type certificateFiles struct {
	cert, key string
	// check rejects a certificate that is unfit for its use.
	check func(leaf *x509.Certificate) error
	log   *zap.Logger

	mu sync.Mutex
	// last is the most recent usable certificate, and sum the checksum of its files.
	last *tls.Certificate
	sum  [sha256.Size]byte
	// warned is the last failure that was logged. It is empty while the files are usable.
	warned string
}

func loadCertificateFiles(ctx caddy.Context, cert, key string, check func(*x509.Certificate) error) (*certificateFiles, error) {
	files := &certificateFiles{cert: cert, key: key, check: check, log: logline.Printable(ctx.Logger())}
	if err := files.read(); err != nil {
		return nil, err
	}
	return files, nil
}

// current reads the files again. It returns the previous certificate while only one file has been
// renewed, or if the other side would reject the new one.
func (c *certificateFiles) current() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()

	err := c.read()
	switch {
	case err == nil:
		c.warned = ""
	case err.Error() != c.warned:
		c.warned = err.Error()
		c.log.Warn("cannot use the renewed certificate: still presenting the previous one",
			zap.String("event", "certificate-not-shown"), zap.String("file", c.cert), zap.Error(err))
	}
	return c.last
}

// read replaces last if the files have changed and are usable.
func (c *certificateFiles) read() error {
	certText, err := os.ReadFile(c.cert)
	if err != nil {
		return err
	}
	keyText, err := os.ReadFile(c.key)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(slices.Concat(certText, keyText))
	if sum == c.sum {
		return nil
	}

	pair, err := tls.X509KeyPair(input.DecodePEM(certText), input.DecodePEM(keyText))
	if err != nil {
		return err
	}
	if err := c.check(pair.Leaf); err != nil {
		return err
	}
	if c.last != nil && isInDate(c.last.Leaf) && !isInDate(pair.Leaf) {
		return fmt.Errorf("it is valid only from %s until %s", pair.Leaf.NotBefore.Format(time.RFC3339), pair.Leaf.NotAfter.Format(time.RFC3339))
	}

	c.last = &pair
	c.sum = sum
	return nil
}

func isInDate(cert *x509.Certificate) bool {
	now := time.Now()
	return !now.Before(cert.NotBefore) && !now.After(cert.NotAfter)
}

// GetCertificate implements [certmagic.Manager].
func (c *certificateFiles) GetCertificate(context.Context, *tls.ClientHelloInfo) (*tls.Certificate, error) {
	return c.current(), nil
}

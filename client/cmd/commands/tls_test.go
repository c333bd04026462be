package commands

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// resolveTLS returns the TLS configuration for the given flags and environment.
func resolveTLS(args string, environ ...string) (*tls.Config, error) {
	c := addConnectionFlags(new(cobra.Command), &cli.System{Environ: environ})
	if err := c.flags.Parse(strings.Fields(args)); err != nil {
		return nil, err
	}
	_, config, err := c.resolve()
	return config, err
}

func TestTLSFlagAndEnvironmentPrecedence(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args, environ string
		on            bool
	}{
		{"", "", false},
		{"--tls", "", true},
		{"--server-name a.test", "", true},
		{"", "LOCK_TLS=1", true},
		{"", `LOCK_TLS="Yes"`, true},
		{"", "LOCK_TLS=off LOCK_TLS_SERVER_NAME=a.test", false},
		{"", "LOCK_TLS_SERVER_NAME=a.test", true},
		{"", "LOCK_TLS=false LOCK_TLS_SERVER_NAME=a.test", false},
		{"--tls=false", "LOCK_TLS=1 LOCK_TLS_SERVER_NAME=a.test", false},
		{"--tls", "LOCK_TLS=false", true},
		{"--server-name a.test", "LOCK_TLS=false", true},
	} {
		config, err := resolveTLS(c.args, strings.Fields(c.environ)...)
		if err != nil || (config != nil) != c.on {
			t.Errorf("%q with %q: %v (%v)", c.args, c.environ, config != nil, err)
		}
	}
}

func TestFlagOverridesEnvironment(t *testing.T) {
	t.Parallel()
	if config, err := resolveTLS("", "LOCK_TLS_SERVER_NAME=\"environment.test\"\r"); err != nil || config.ServerName != "environment.test" {
		t.Errorf("quotation marks and a line end around a name: %+v (%v)", config, err)
	}
	config, err := resolveTLS("--server-name flag.test", "LOCK_TLS_SERVER_NAME=environment.test")
	if err != nil || config.ServerName != "flag.test" {
		t.Errorf("%+v (%v)", config, err)
	}
}

func TestTLSUsageErrors(t *testing.T) {
	t.Parallel()
	text := filepath.Join(t.TempDir(), "text")
	if err := os.WriteFile(text, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, message := range map[string]string{
		"--tls=false --ca x":                   "contradict",
		"--cert x":                             "--key is missing",
		"--key x":                              "--cert is missing",
		"--ca there-is-none":                   "there-is-none",
		"--ca " + text:                         "no certificate",
		"--cert " + text + " --key " + text:    "client certificate",
		"--cert there-is-none --key there-too": "there-is-none",
	} {
		_, err := resolveTLS(args)
		if cli.ExitCode(err) != cli.ExitUsage || !strings.Contains(err.Error(), message) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", args, err)
		}
	}
	if _, err := resolveTLS("--ca there-is-none", "LOCK_TLS_CA_DATA=AAAA"); err == nil || !strings.Contains(err.Error(), "there-is-none") {
		t.Errorf("a missing --ca beside LOCK_TLS_CA_DATA: %v", err)
	}
	if _, err := resolveTLS("", "LOCK_TLS=maybe"); cli.ExitCode(err) != cli.ExitUsage {
		t.Errorf("LOCK_TLS=maybe: %v", err)
	}
}

func TestCertificatesAreLoaded(t *testing.T) {
	t.Parallel()
	cert, key := selfSigned(t)
	config, err := resolveTLS("", "LOCK_TLS_CA="+cert, "LOCK_TLS_CERT="+cert, "LOCK_TLS_KEY="+key)
	if err != nil || config.RootCAs == nil || len(config.Certificates) != 1 {
		t.Errorf("%+v (%v)", config, err)
	}
}

// selfSigned writes a certificate and its key.
func selfSigned(t *testing.T) (certFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return writePEM(t, "CERTIFICATE", cert), writePEM(t, "PRIVATE KEY", der)
}

func writePEM(t *testing.T, kind string, der []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

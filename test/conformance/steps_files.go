//go:build unix

package conformance

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/caddylock/caddylock/test/testca"
)

// writeCredentials writes the files of a client. It returns the proxies' configuration, or nil
// without TLS.
func (p *play) writeCredentials() (*tls.Config, error) {
	p.vars["secretfile"] = filepath.Join(p.dir, "secret")
	if err := os.WriteFile(p.vars["secretfile"], []byte(clientToken+"\n"), 0o600); err != nil || p.setup.certified == "" {
		return nil, err
	}
	for _, name := range []string{"ca", "cert", "key", "otherca"} {
		p.vars[name] = filepath.Join(p.dir, name+".pem")
	}
	if err := p.reissue(step{}); err != nil {
		return nil, err
	}
	for _, name := range []string{"ca", "otherca"} {
		text, err := os.ReadFile(p.vars[name])
		if err != nil {
			return nil, err
		}
		p.vars[name+"data"] = base64.StdEncoding.EncodeToString(text)
	}
	current := func(*tls.ClientHelloInfo) (*tls.Config, error) { return p.tls.Load(), nil }
	return &tls.Config{GetConfigForClient: current, MinVersion: tls.VersionTLS12}, nil
}

// reissue replaces the CA and all certificates. Open connections stay.
func (p *play) reissue(step) error {
	if p.setup.certified == "" {
		return errors.New("reissue needs a server with tls")
	}
	ca := testca.New()
	if p.setup.intermediate {
		ca = ca.Intermediate()
	}
	config := &tls.Config{Certificates: []tls.Certificate{ca.Issue(p.setup.certified)}, MinVersion: tls.VersionTLS12}
	if p.setup.clientAuth {
		config.ClientAuth, config.ClientCAs = tls.RequireAndVerifyClientCert, testca.Pool(ca)
	}
	p.tls.Store(config)
	return errors.Join(
		testca.WriteRoots(p.vars["ca"], ca),
		testca.WriteRoots(p.vars["otherca"], testca.New()),
		ca.IssueFiles("127.0.0.1", p.vars["cert"], p.vars["key"]))
}

func (p *play) chmod(s step) error {
	args, err := p.args(s, 2, 2)
	if err != nil {
		return err
	}
	mode, err := strconv.ParseUint(args[0], 8, 9)
	if err != nil {
		return fmt.Errorf("%q is not an octal mode", args[0])
	}
	if err := p.checkOwnFile(args[1]); err != nil {
		return err
	}
	return os.Chmod(args[1], fs.FileMode(mode))
}

func (p *play) write(s step) error {
	args, err := p.args(s, 2, 2)
	if err != nil {
		return err
	}
	if err := p.checkOwnFile(args[0]); err != nil {
		return err
	}
	return os.WriteFile(args[0], []byte(args[1]), 0o600)
}

func (p *play) prepend(s step) error {
	args, err := p.args(s, 2, 2)
	if err != nil {
		return err
	}
	old, err := os.ReadFile(args[0])
	if err := errors.Join(err, p.checkOwnFile(args[0])); err != nil {
		return err
	}
	return os.WriteFile(args[0], append([]byte(args[1]), old...), 0o600)
}

func (p *play) checkOwnFile(path string) error {
	if filepath.Dir(path) != p.dir {
		return fmt.Errorf("%s is not a file of this scenario", path)
	}
	return nil
}

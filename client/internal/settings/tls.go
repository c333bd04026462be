package settings

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

var (
	useTLS     = setting{"tls", "LOCK_TLS"}
	caFile     = setting{"ca", "LOCK_TLS_CA"}
	caData     = setting{variable: "LOCK_TLS_CA_DATA"}
	certFile   = setting{"cert", "LOCK_TLS_CERT"}
	keyFile    = setting{"key", "LOCK_TLS_KEY"}
	serverName = setting{"server-name", "LOCK_TLS_SERVER_NAME"}
)

// TLS returns the TLS configuration, or nil if TLS is off.
func (s Source) TLS() (*tls.Config, error) {
	if on, err := s.tlsOn(); err != nil || !on {
		return nil, err
	}
	files := s.tlsFiles()
	switch {
	case files.Cert == "" && files.Key != "":
		return nil, s.incompletePair(certFile)
	case files.Cert != "" && files.Key == "":
		return nil, s.incompletePair(keyFile)
	}
	return s.LoadTLS(files)
}

// TLSFiles holds the TLS settings. Each may be empty, but Cert and Key only together.
type TLSFiles struct{ CA, Cert, Key, ServerName, CAData string }

func (s Source) tlsFiles() TLSFiles {
	files := TLSFiles{CA: s.value(caFile), Cert: s.value(certFile), Key: s.value(keyFile), ServerName: s.value(serverName)}
	if _, set := s.Flags[caFile.flag]; !set { // A mistyped --ca must stay an error.
		files.CAData = s.value(caData)
	}
	return files
}

// withOneCA keeps CA if that file exists, and otherwise CAData. Any error counts as a missing file, because
// a path from the operator's machine may lead into a folder such as /root.
func (f TLSFiles) withOneCA() TLSFiles {
	if _, err := os.Stat(f.CA); err == nil {
		f.CAData = ""
	} else if f.CAData != "" {
		f.CA = ""
	}
	return f
}

// UnknownAuthorityHint says which CAs the client trusts, and how to choose another.
func (s Source) UnknownAuthorityHint() string {
	files := s.tlsFiles().withOneCA()
	trusted := "the system's CAs"
	switch {
	case files.CA != "":
		trusted = "the CA in " + files.CA
	case files.CAData != "":
		trusted = "the CA in " + caData.variable
	}
	return fmt.Sprintf("this client trusts %s, so set %s to the certificate of the issuing CA, or get a current file for --envfile", trusted, s.label(caFile))
}

// LoadTLS reads the files into a configuration.
func (s Source) LoadTLS(files TLSFiles) (_ *tls.Config, err error) {
	config := &tls.Config{ServerName: files.ServerName, MinVersion: tls.VersionTLS12}
	if files.Cert != "" {
		pair, err := s.loadPair(files.Cert, files.Key)
		if err != nil {
			return nil, fmt.Errorf("loading the client certificate %s with the key %s: %w", files.Cert, files.Key, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}

	files = files.withOneCA()
	switch {
	case files.CA != "":
		config.RootCAs, err = loadCA(files.CA)
	case files.CAData != "":
		config.RootCAs, err = decodeCA(files.CAData)
	}
	return config, err
}

// TLSChosen reports whether the user turned TLS on or off explicitly.
func (s Source) TLSChosen() bool { return s.value(useTLS) != "" }

// tlsOn reports whether TLS is turned on, or implied by another TLS setting.
func (s Source) tlsOn() (bool, error) {
	impliedBy, implied := "", false
	for _, other := range []setting{caFile, caData, certFile, keyFile, serverName} {
		if _, set := s.Flags[other.flag]; set {
			impliedBy = other.flag
		}
		implied = implied || s.value(other) != ""
	}
	switch {
	case impliedBy != "" && s.Flags[useTLS.flag] == "false":
		return false, fmt.Errorf("--tls=false and --%s contradict each other", impliedBy)
	case impliedBy != "":
		return true, nil
	}
	switch strings.ToLower(s.value(useTLS)) {
	case "":
		return implied, nil
	case "true", "t", "1", "yes", "on":
		return true, nil
	case "false", "f", "0", "no", "off":
		return false, nil
	}
	return false, fmt.Errorf("%s is %q: expected true or false", useTLS.variable, s.value(useTLS))
}

func (s Source) incompletePair(missing setting) error {
	return fmt.Errorf("%s and %s must be used together: %s is missing", s.label(certFile), s.label(keyFile), s.label(missing))
}

func (s Source) loadPair(certPath, keyPath string) (tls.Certificate, error) {
	cert, err := os.ReadFile(certPath)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := s.ReadPrivate(keyPath)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(input.DecodePEM(cert), input.DecodePEM(key))
}

// HasSameCAs reports whether a PEM file has the same certificates as data, which is such a file in base64.
func HasSameCAs(file, data string) bool {
	stored, fileErr := loadCA(file)
	embedded, dataErr := decodeCA(data)
	return fileErr == nil && dataErr == nil && stored.Equal(embedded)
}

func loadCA(file string) (*x509.CertPool, error) {
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("reading the CA certificates: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(input.DecodePEM(pem)) {
		return nil, fmt.Errorf("%s has no certificate in PEM form", file)
	}
	return pool, nil
}

func decodeCA(data string) (*x509.CertPool, error) {
	pem, err := base64.StdEncoding.DecodeString(data)
	pool := x509.NewCertPool()
	if err != nil || !pool.AppendCertsFromPEM(input.DecodePEM(pem)) {
		return nil, errors.New("the CA data is not a PEM file in base64; copy the whole value of LOCK_TLS_CA_DATA from client.env")
	}
	return pool, nil
}

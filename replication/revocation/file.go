package revocation

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// File is a parsed CRL file. Besides lists, it may hold the certificates of the intermediate
// authorities that signed them.
type File struct {
	// Name identifies the file in errors.
	Name          string
	lists         []*x509.RevocationList
	intermediates *x509.CertPool
}

// Parse parses a file in PEM or DER. An error continues a sentence whose subject is the file, as in
// "crl.pem has no certificate revocation list".
func Parse(name string, data []byte) (*File, error) {
	f := &File{Name: name, intermediates: x509.NewCertPool()}
	read := f.readDER
	if bytes.Contains(data, []byte("-----BEGIN ")) {
		read = f.readPEM
		data = bytes.ReplaceAll(data, []byte("\ufeff"), nil) // Package pem skips a block after a byte order mark.
	}
	if err := read(data); err != nil {
		return nil, err
	}
	if len(f.lists) == 0 {
		return nil, errNoList
	}
	return f, nil
}

var errNoList = errors.New("has no certificate revocation list; provide one in PEM or DER, for example from 'openssl ca -gencrl'")

// Reliance: The error for a list of version 1 keeps its text. The error has no type, and the operator needs
// other advice for it. See TestListOfVersion1IsRejectedWithAdvice.
var errVersion1 = errors.New("has a version 1 list; provide version 2, which 'openssl ca -gencrl' creates if its configuration sets crlnumber")

func (f *File) readPEM(data []byte) error {
	for {
		block, rest := pem.Decode(data)
		if block == nil {
			if bytes.Contains(data, []byte("-----BEGIN ")) {
				return errors.New("is truncated or damaged; copy it again")
			}
			return nil
		}
		data = rest
		switch block.Type {
		case "X509 CRL":
			if err := f.readDER(block.Bytes); err != nil {
				return err
			}
		case "CERTIFICATE":
			authority, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return fmt.Errorf("has an invalid certificate: %w", err)
			}
			f.intermediates.AddCert(authority)
		}
	}
}

// readDER reads concatenated lists.
func (f *File) readDER(data []byte) error {
	for len(data) > 0 {
		parsed, err := x509.ParseRevocationList(data)
		switch {
		case err != nil && strings.Contains(err.Error(), "unsupported crl version"):
			return errVersion1
		case err != nil:
			return fmt.Errorf("%w (%w)", errNoList, err)
		}
		if err := checkKind(parsed); err != nil {
			return err
		}
		f.lists = append(f.lists, parsed)
		data = data[len(parsed.Raw):]
	}
	return nil
}

// These extensions change the meaning of a list.
var (
	deltaIndicator    = asn1.ObjectIdentifier{2, 5, 29, 27}
	certificateIssuer = asn1.ObjectIdentifier{2, 5, 29, 29}
)

// checkKind rejects delta lists and indirect lists.
func checkKind(parsed *x509.RevocationList) error {
	isDelta := slices.ContainsFunc(parsed.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(deltaIndicator) })
	if isDelta {
		return fmt.Errorf("has a delta list from '%s'; provide the complete list", parsed.Issuer)
	}
	for i := range parsed.RevokedCertificateEntries {
		entry := &parsed.RevokedCertificateEntries[i]
		if slices.ContainsFunc(entry.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(certificateIssuer) }) {
			return fmt.Errorf("has an indirect list from '%s'; provide the lists that each authority signed itself", parsed.Issuer)
		}
	}
	return nil
}

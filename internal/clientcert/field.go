package clientcert

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// fieldName matches the suffixes of Caddy's placeholders that can identify a client.
var fieldName = regexp.MustCompile(`^(` +
	`(subject|issuer)(\.common_name|\.serial|\.(organization|organizational_unit|country|locality|province|street_address|postal_code)(\.\d+)?)?|` +
	`san\.(dns_names|emails|ips|uris)(\.\d+)?|serial|fingerprint|public_key_sha256)$`)

// IsField reports whether name is a certificate field that rules can match.
func IsField(name string) bool { return fieldName.MatchString(name) }

// IsHash reports whether a field is a hash. Only the owner of the private key can present a
// certificate with a given hash, so the hash is trustworthy without a CA.
func IsHash(field string) bool {
	return field == "fingerprint" || field == "public_key_sha256"
}

// IsNumber reports whether a field's value is a number, which tools print in many formats.
func IsNumber(field string) bool { return IsHash(field) || field == "serial" }

// fieldValues returns the values of a field, or nil if it has none. A numeric suffix, as in
// san.dns_names.1, selects one value.
func fieldValues(cert *x509.Certificate, field string) []string {
	end := strings.LastIndexByte(field, '.')
	index, err := strconv.Atoi(field[end+1:])
	if end < 0 || err != nil {
		return allValues(cert, field)
	}
	if values := allValues(cert, field[:end]); index < len(values) {
		return values[index : index+1]
	}
	return nil
}

func allValues(cert *x509.Certificate, field string) []string {
	group, rest, _ := strings.Cut(field, ".")
	switch group {
	case "subject":
		return nameField(&cert.Subject, rest)
	case "issuer":
		return nameField(&cert.Issuer, rest)
	case "san":
		return alternativeNames(cert, rest)
	case "serial":
		return []string{cert.SerialNumber.String()}
	case "fingerprint":
		return []string{hexSum(cert.Raw)}
	case "public_key_sha256": // openssl and browsers hash the whole key info, Caddy the bare key
		return []string{hexSum(cert.RawSubjectPublicKeyInfo), hexSum(bareKey(cert))}
	}
	return nil
}

// bareKey returns the public key without its algorithm identifier.
func bareKey(cert *x509.Certificate) []byte {
	var info struct {
		Kind pkix.AlgorithmIdentifier
		Key  asn1.BitString
	}
	_, _ = asn1.Unmarshal(cert.RawSubjectPublicKeyInfo, &info) // x509 has already parsed it
	return info.Key.Bytes
}

func nameField(name *pkix.Name, field string) []string {
	switch field {
	case "":
		return []string{name.String()}
	case "common_name":
		return []string{name.CommonName}
	case "serial":
		return []string{name.SerialNumber}
	case "organization":
		return name.Organization
	case "organizational_unit":
		return name.OrganizationalUnit
	case "country":
		return name.Country
	case "locality":
		return name.Locality
	case "province":
		return name.Province
	case "street_address":
		return name.StreetAddress
	case "postal_code":
		return name.PostalCode
	}
	return nil
}

func alternativeNames(cert *x509.Certificate, kind string) []string {
	switch kind {
	case "dns_names":
		return cert.DNSNames
	case "emails":
		return cert.EmailAddresses
	case "ips":
		return formatAll(cert.IPAddresses, net.IP.String)
	case "uris":
		return formatAll(cert.URIs, (*url.URL).String)
	}
	return nil
}

func formatAll[T any](list []T, format func(T) string) []string {
	all := make([]string, len(list))
	for i, one := range list {
		all[i] = format(one)
	}
	return all
}

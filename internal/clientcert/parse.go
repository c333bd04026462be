package clientcert

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/big"
	"net/netip"
	"regexp"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication/access"
)

// ParseField validates a configured field and normalizes its value. The caller prefixes errors with
// the client or operator that the field identifies.
func ParseField(name, text string) (access.Field, error) {
	if !IsField(name) {
		return access.Field{}, fmt.Errorf("has the unknown certificate field '%s'; use one such as subject.common_name, san.dns_names, san.uris or fingerprint", name)
	}
	if text == "" {
		return access.Field{}, fmt.Errorf("has the certificate field %s without a value; add the value to match", name)
	}
	value, advice := normalize(name, text)
	if advice != "" {
		return access.Field{}, fmt.Errorf("has the certificate %s '%s'; %s", name, text, advice)
	}
	return access.Field{Name: name, Value: value}, nil
}

// normalize converts a value as openssl or a browser prints it to the format of Caddy's
// placeholders. advice is empty unless the value is invalid.
func normalize(field, text string) (value, advice string) {
	switch {
	case IsHash(field):
		digits, ok := ParseSHA256(text)
		if !ok {
			return "", "write a SHA-256, 64 hexadecimal digits, " + opensslHash[field]
		}
		return digits, ""
	case field == "serial":
		number, ok := serialNumber(text)
		if !ok {
			return "", "write a decimal number, or the whole output of 'openssl x509 -noout -serial', including serial="
		}
		return number, ""
	case field == "subject" || field == "issuer":
		return distinguishedName(field, text)
	case strings.HasPrefix(field, "san."):
		return alternativeName(text), ""
	}
	return text, ""
}

// opensslHash explains how to compute each hash field.
var opensslHash = map[string]string{
	"fingerprint":       "as 'openssl x509 -noout -fingerprint -sha256 -in FILE' prints it",
	"public_key_sha256": "as 'openssl x509 -noout -pubkey -in FILE | openssl pkey -pubin -outform DER | openssl sha256' prints it",
}

// printedHash matches a SHA-256 hash, optionally with openssl's "name=" prefix or sha256sum's file
// name.
var printedHash = regexp.MustCompile(`^(?:[^=]*=\s*)?([0-9a-f]{64})(?:\s+\S+)?$`)

// ParseSHA256 returns the 64 lower-case hexadecimal digits of a hash in any common format.
func ParseSHA256(text string) (digits string, ok bool) {
	if raw, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(text, "sha256//")); err == nil && len(raw) == 32 {
		return hex.EncodeToString(raw), true
	}
	found := printedHash.FindStringSubmatch(strings.ToLower(strings.ReplaceAll(input.Word(text), ":", "")))
	if found == nil {
		return "", false
	}
	return found[1], true
}

// decimalSerial matches a decimal number, optionally followed by the hexadecimal form that 'openssl
// x509 -text' adds.
var decimalSerial = regexp.MustCompile(`^(0|[1-9][0-9]*)(?: \(0x[0-9a-f]+\))?$`)

// serialNumber returns a serial number in decimal. openssl prints it in hexadecimal, with
// serial= before it or colons in it. Digits alone are decimal, unless the first is a 0.
func serialNumber(text string) (decimal string, ok bool) {
	text = strings.TrimSpace(strings.TrimPrefix(strings.ToLower(input.Word(text)), "serial number:"))
	if found := decimalSerial.FindStringSubmatch(text); found != nil {
		return found[1], true
	}
	text = strings.TrimPrefix(strings.TrimPrefix(text, "serial="), "0x")
	number, ok := new(big.Int).SetString(strings.NewReplacer(":", "", " ", "").Replace(text), 16)
	if !ok || number.Sign() < 0 {
		return "", false
	}
	return number.String(), true
}

// nonGoName matches separators that other tools use in a distinguished name but Go does not.
var nonGoName = regexp.MustCompile(`^/|[^\\], | = `)

func distinguishedName(field, text string) (name, advice string) {
	name = strings.TrimSpace(strings.TrimPrefix(text, field+"="))
	if nonGoName.MatchString(name) {
		return "", "match one attribute instead, such as '" + field + ".common_name backup'"
	}
	return name, ""
}

// alternativeName strips openssl's type prefix and formats an IP address as Go does.
func alternativeName(text string) string {
	for _, kind := range []string{"DNS:", "email:", "URI:", "IP Address:", "IP:"} {
		text = strings.TrimPrefix(text, kind)
	}
	if ip, err := netip.ParseAddr(text); err == nil {
		return ip.Unmap().String()
	}
	return text
}

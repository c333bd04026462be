package caddymodule

import (
	"encoding/base64"
	"encoding/hex"
	"math/big"
	"net/netip"
	"regexp"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// certificateValue returns the value of a field as Caddy's placeholder has it, from what
// openssl, browsers and people write. advice says what to write instead; "" if it is right.
func certificateValue(field, text string) (value, advice string) {
	switch {
	case isHash(field):
		digits, is := hashDigits(text)
		if !is {
			return "", "write a SHA-256, 64 hexadecimal digits, " + opensslHash[field]
		}
		return digits, ""
	case field == "serial":
		number, is := serialNumber(text)
		if !is {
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

// opensslHash says how to make the hash of a field.
var opensslHash = map[string]string{
	"fingerprint":       "as 'openssl x509 -noout -fingerprint -sha256 -in FILE' prints it",
	"public_key_sha256": "as 'openssl x509 -noout -pubkey -in FILE | openssl pkey -pubin -outform DER | openssl sha256' prints it",
}

// hashForm is a SHA-256 as programs print it: openssl's name= before it, sha256sum's file
// behind it.
var hashForm = regexp.MustCompile(`^(?:[^=]*=\s*)?([0-9a-f]{64})(?:\s+\S+)?$`)

// hashDigits returns the 64 digits of a SHA-256 in lower case.
func hashDigits(text string) (digits string, is bool) {
	if raw, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(text, "sha256//")); err == nil && len(raw) == 32 {
		return hex.EncodeToString(raw), true
	}
	found := hashForm.FindStringSubmatch(strings.ToLower(strings.ReplaceAll(input.Word(text), ":", "")))
	if found == nil {
		return "", false
	}
	return found[1], true
}

// decimalForm is a number as the field is compared, also with what 'openssl x509 -text'
// has behind it.
var decimalForm = regexp.MustCompile(`^(0|[1-9][0-9]*)(?: \(0x[0-9a-f]+\))?$`)

// serialNumber returns a serial number in decimal. openssl prints it in hexadecimal, with
// serial= before it or colons in it. Digits alone are decimal, unless the first is a 0.
func serialNumber(text string) (decimal string, is bool) {
	text = strings.TrimSpace(strings.TrimPrefix(strings.ToLower(input.Word(text)), "serial number:"))
	if found := decimalForm.FindStringSubmatch(text); found != nil {
		return found[1], true
	}
	text = strings.TrimPrefix(strings.TrimPrefix(text, "serial="), "0x")
	number, is := new(big.Int).SetString(strings.NewReplacer(":", "", " ", "").Replace(text), 16)
	if !is || number.Sign() < 0 {
		return "", false
	}
	return number.String(), true
}

// foreignName is what only other programs than Go have in the name of a subject.
var foreignName = regexp.MustCompile(`^/|[^\\], | = `)

func distinguishedName(field, text string) (name, advice string) {
	name = strings.TrimSpace(strings.TrimPrefix(text, field+"="))
	if foreignName.MatchString(name) {
		return "", "match one attribute instead, such as '" + field + ".common_name backup'"
	}
	return name, ""
}

// alternativeName takes away what openssl prints before a name, and spells an IP address as
// Go does.
func alternativeName(text string) string {
	for _, kind := range []string{"DNS:", "email:", "URI:", "IP Address:", "IP:"} {
		text = strings.TrimPrefix(text, kind)
	}
	if ip, err := netip.ParseAddr(text); err == nil {
		return ip.Unmap().String()
	}
	return text
}

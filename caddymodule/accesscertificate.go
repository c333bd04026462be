package caddymodule

import (
	"fmt"
	"regexp"

	"github.com/caddylock/caddylock/replication/access"
)

// certificateFields are those of Caddy's placeholders that say who a client is.
var certificateFields = regexp.MustCompile(`^(` +
	`(subject|issuer)(\.common_name|\.serial|\.(organization|organizational_unit|country|locality|province|street_address|postal_code)(\.\d+)?)?|` +
	`san\.(dns_names|emails|ips|uris)(\.\d+)?|serial|fingerprint|public_key_sha256)$`)

// isHash tells the fields that only who has the key of the certificate can show, whoever
// has signed it.
func isHash(field string) bool { return field == "fingerprint" || field == "public_key_sha256" }

// isNumber tells the fields whose value is a number that programs print in many ways.
func isNumber(field string) bool { return isHash(field) || field == "serial" }

// readCertificates returns the fields that are enough alone, and those that are enough together.
func readCertificates(list []CertificateField) (single []access.Field, combined [][]access.Field, err error) {
	for _, f := range list {
		fields, err := f.fields()
		if err != nil {
			return nil, nil, err
		}
		if len(fields) == 1 {
			single = append(single, fields[0])
		} else {
			combined = append(combined, fields)
		}
	}
	return single, combined, nil
}

// fields returns the field, and those that are needed besides.
func (f *CertificateField) fields() (all []access.Field, err error) {
	for ; f != nil; f = f.And {
		field, err := f.field()
		if err != nil {
			return nil, err
		}
		all = append(all, field)
	}
	return all, nil
}

func (f *CertificateField) field() (access.Field, error) {
	if !certificateFields.MatchString(f.Field) {
		return access.Field{}, fmt.Errorf("has the unknown certificate field '%s'; use one such as subject.common_name, san.dns_names, san.uris or fingerprint", f.Field)
	}
	if f.Value == "" {
		return access.Field{}, fmt.Errorf("has the certificate field %s without a value; add the value to match", f.Field)
	}
	value, advice := certificateValue(f.Field, f.Value)
	if advice != "" {
		return access.Field{}, fmt.Errorf("has the certificate %s '%s'; %s", f.Field, f.Value, advice)
	}
	return access.Field{Name: f.Field, Value: value}, nil
}

// Package clientcert matches TLS client certificates against the fields in access rules.
//
// A field is named like the suffix of a {l4.tls.client.*} placeholder, such as subject.common_name.
// [ParseField] converts a configured value to a canonical form, and the certificate from [FromTLS]
// compares against that form. A certificate that no trusted CA has signed matches only by its
// hashes.
package clientcert

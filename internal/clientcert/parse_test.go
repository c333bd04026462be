package clientcert

import (
	"strings"
	"testing"
)

func TestParseFieldAcceptsOpenSSLFormats(t *testing.T) {
	t.Parallel()
	hash := hexSum(nil)
	colons := strings.ToUpper(hash[:2] + ":" + hash[2:4] + ":" + hash[4:])
	for _, c := range []struct{ field, text, want string }{
		{"serial", "17", "17"}, {"serial", "serial=11", "17"}, {"serial", "0A", "10"}, {"serial", "0x11", "17"}, {"serial", "1a:2b", "6699"}, {"serial", "1A2B", "6699"},
		{"serial", "Serial Number: 4096 (0x1000)", "4096"}, {"serial", "serial=3F0000000000000000000000000000000000002A", "359666418561901890026688064301272774368452149290"},
		{"fingerprint", "sha256 Fingerprint=" + colons, hash}, {"fingerprint", colons, hash}, {"public_key_sha256", "SHA2-256(stdin)= " + hash, hash},
		{"public_key_sha256", "sha256//47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=", hash},
		{"san.ips", "IP Address:2001:DB8:0:0:0:0:0:1", "2001:db8::1"}, {"san.dns_names", "DNS:backup.example.com", "backup.example.com"},
		{"subject", "CN=backup,O=Example\\, Inc", "CN=backup,O=Example\\, Inc"},
	} {
		if got, err := ParseField(c.field, c.text); err != nil || got.Value != c.want {
			t.Errorf("%s %s: %q (%v), want %q", c.field, c.text, got.Value, err, c.want)
		}
	}
}

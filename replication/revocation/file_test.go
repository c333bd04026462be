package revocation

import (
	"encoding/asn1"
	"errors"
	"testing"
)

// A list of version 1 has no version number, so it begins with the sequence of its algorithm.
func TestListOfVersion1IsRejectedWithAdvice(t *testing.T) {
	t.Parallel()
	var list struct{ Signed struct{ Algorithm struct{} } }
	data, err := asn1.Marshal(list)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Parse("crl.der", data); !errors.Is(err, errVersion1) {
		t.Errorf("got %v, want %v", err, errVersion1)
	}
}

package operator

import (
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestOwnerWithoutAnAddressIsInsideCaddy(t *testing.T) {
	if got, want := ownerText(&adminapi.Owner{ClientName: "caddy@vm", Address: "memory"}), `"caddy@vm" inside Caddy`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := ownerText(&adminapi.Owner{Address: "memory"}); got != "inside Caddy" {
		t.Errorf("without a name: got %s, want no address", got)
	}
}

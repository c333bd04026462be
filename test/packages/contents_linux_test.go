package packages

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestPackagesAreSmall(t *testing.T) {
	m := boot(t)
	m.run(installClient)
	for files, limit := range map[string]int{"/new/*.deb /new/*.rpm": 20e6, "/usr/bin/caddylock": 15e6} {
		t.Logf("\n%s", m.run("stat -c '%s %n' "+files))
		m.run(fmt.Sprintf("! find %s -size +%dc | grep .", files, limit))
	}
}

func TestEveryModuleInSBOMHasLicense(t *testing.T) {
	m := boot(t)
	for name, program := range map[string]string{"caddylock": "caddylock-server", "caddylock-client": "caddylock"} {
		m.run("apt-get install -y /new/" + name + "_*_amd64.deb")
		checksum := m.run("sha256sum /usr/bin/" + program + " | cut -c-64")
		text := m.run("cat /new/"+name+"_*_linux_amd64.cdx.json", checksum, "github.com/spf13/cobra")
		var sbom struct{ Components []struct{ Name string } }
		must(t, json.Unmarshal([]byte(text), &sbom))
		licenses := m.run("find /usr/share/doc/" + name + "/licenses -type f")
		for _, module := range sbom.Components {
			if !strings.Contains(licenses, "/licenses/"+module.Name+"/") {
				t.Errorf("%s lacks the license of %s", name, module.Name)
			}
		}
	}
}

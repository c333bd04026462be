package operator

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const (
	defaultAdminPort = "2019"
	addressUsage     = "`address` of Caddy's admin endpoint or URL of a status page, not the lock port (default $LOCK_STATUS_URL, then $CADDY_ADMIN, then the service's socket, then localhost:" + defaultAdminPort + ")"
)

// serviceSocket is the admin endpoint of the service that packaging/ installs. Only root and
// the service can use it.
const serviceSocket = "unix//run/caddylock/admin.sock"

// resolve determines the address from the flags on first use.
func (a *adminClient) resolve() error {
	if a.resolved {
		return nil
	}
	pages, err := a.selectPages()
	switch {
	case err != nil:
	case len(pages) > 0:
		a.pages, err = newStatusPages(a.sys, pages)
	default:
		err = a.resolveAdmin()
	}
	if err != nil {
		return cli.WithCode(cli.ExitUsage, err)
	}
	a.resolved = true
	return nil
}

// resolveAdmin determines the address of the admin endpoint.
func (a *adminClient) resolveAdmin() (err error) {
	chosen := os.Getenv("CADDY_ADMIN")
	caddyDefault := cmp.Or(chosen, "localhost:"+defaultAdminPort)
	a.address = adminAddress(a.address)
	switch {
	case a.address != "":
		a.mayBePage = !strings.Contains(a.address, "/")
	case a.config == "":
		a.guessed = true
		a.address = defaultAdmin(caddyDefault, serviceSocket, chosen != "")
	case a.caddy != nil:
		a.address, err = a.caddy.AdminAddress(a.config, a.adapter)
	default:
		a.address, err = a.addressInJSON(caddyDefault)
	}
	if err != nil {
		return fmt.Errorf("finding the admin address: %w", err)
	}
	return nil
}

// addressInJSON returns the address in the JSON configuration, or caddyDefault if it has none.
func (a *adminClient) addressInJSON(caddyDefault string) (string, error) {
	text, err := a.sys.ReadFile(a.config)
	if err != nil {
		return "", err
	}
	var config struct {
		Admin struct {
			Listen string `json:"listen"`
		} `json:"admin"`
	}
	if err := json.Unmarshal(text, &config); err != nil && len(text) > 0 {
		return "", fmt.Errorf("parsing %s as JSON: %w; pass --adapter if it has another format", a.config, err)
	}
	return cmp.Or(config.Admin.Listen, caddyDefault), nil
}

// adminAddress normalizes a URL, a bare port, a bare host or a socket path to a Caddy address.
func adminAddress(text string) string {
	text = strings.TrimSuffix(strings.TrimPrefix(text, "http://"), "/")
	if _, err := strconv.ParseUint(text, 10, 16); err == nil {
		text = ":" + text
	}
	switch {
	case strings.HasPrefix(text, "/"):
		return "unix/" + text
	case text == "", strings.Contains(text, "/"): // unix/, or another network that Caddy knows
		return text
	case strings.HasPrefix(text, ":"):
		return "localhost" + text
	case !strings.Contains(text, ":"):
		return text + ":" + defaultAdminPort
	}
	return text
}

// splitAddress converts a Caddy address to the arguments of [net.Dial].
func splitAddress(address string) (network, addr string, err error) {
	network, addr, found := strings.Cut(address, "/")
	if !found {
		network, addr = "", address
	}
	network = cmp.Or(strings.ToLower(strings.TrimSpace(network)), "tcp")
	if strings.HasPrefix(network, "unix") {
		addr, _, _ = strings.Cut(addr, "|") // The socket's permissions may follow its path.
		return network, addr, nil
	}
	_, port, err := net.SplitHostPort(addr)
	if _, portErr := strconv.ParseUint(port, 10, 16); err == nil && portErr != nil {
		err = errors.New("the port must be one number up to 65535")
	}
	if err != nil {
		return "", "", fmt.Errorf("invalid admin address %s: %w", address, err)
	}
	return network, addr, nil
}

// defaultAdmin chooses the admin endpoint when no flag names one. It prefers the service's socket
// to Caddy's default address, because any local user can listen on that address and impersonate the
// server. It returns caddyDefault if there is no socket, if only caddyDefault accepts connections,
// or if the operator chose it with CADDY_ADMIN.
func defaultAdmin(caddyDefault, socket string, chosen bool) string {
	path := strings.TrimPrefix(socket, "unix/")
	if _, err := os.Stat(path); err != nil || chosen {
		return caddyDefault
	}
	if canConnect("unix", path) || !canConnect("tcp", caddyDefault) {
		return socket
	}
	return caddyDefault
}

func canConnect(network, addr string) bool {
	conn, err := net.DialTimeout(network, addr, time.Second) // #nosec G704 -- the address is a constant, or the operator chose it
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

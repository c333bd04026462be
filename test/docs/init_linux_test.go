package docs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/netip"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/languages"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// pageOffset is the distance from a node's port to the port that init gives its status page.
const pageOffset = 10

var serverCommand = regexp.MustCompile(`XDG_DATA_HOME=.*\n`)

// newTrial returns a reader whose variable DIR names a folder that is short enough for sockets.
func newTrial(t *testing.T) *reader {
	t.Helper()
	dir := caddytest.NewHome(t).Path("a b")
	r := newReader(t)
	r.env = append(r.env, "DIR="+dir)
	return r
}

// setUp runs a setup command, and then the commands for the servers that it prints.
func (r *reader) setUp(args ...string) string {
	r.t.Helper()
	printed := r.run("caddylock " + strings.Join(args, " ") + ` --dir "$DIR"`)
	return r.run(strings.Join(serverCommand.FindAllString(printed, -1), ""))
}

// as returns a script that runs with the variables of a team and of the operator.
func as(team, script string) string {
	return fmt.Sprintf(`set -a; . "$DIR/operator/operator.env"; . "$DIR/teams/%s/client.env"; %s`, team, script)
}

// repeat runs a script until it succeeds.
func (r *reader) repeat(script string) {
	r.t.Helper()
	poll.UntilNil(r.t, func() error { return r.start(script).wait() })
}

func TestClusterOfInitIsClosedAndServesItsOperator(t *testing.T) {
	t.Parallel()
	r := newTrial(t)
	log := r.setUp("init --team billing", ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset))
	if warning := regexp.MustCompile(`not formatted|certificate-rejected|"open-|clear-access|on-demand`).FindString(log); warning != "" {
		t.Errorf("the nodes warn of %s:\n%s", warning, log)
	}
	r.run(as("billing", "caddylock acquire billing/held --lease 10m --wait 1m"))

	r.setUp("add-team search")
	r.setUp("renew-certs")
	for _, refused := range []string{
		"caddylock acquire billing/other",
		"LOCK_ACCESS_TOKEN= caddylock acquire search/x",
		"LOCK_ACCESS_TOKEN= LOCK_STATUS_USER= LOCK_STATUS_PASSWORD_FILE= caddylock ls",
		`LOCK_STATUS_USER=prometheus LOCK_STATUS_PASSWORD_FILE="$DIR/prometheus/caddylock/password" caddylock ls`,
	} {
		r.expect(as("search", refused+" || echo exit $?"), "^exit 77$")
	}
	r.repeat(as("search", "caddylock status --address ${LOCK_STATUS_URL##*,} | grep requests-denied"))
	r.repeat(as("search", "caddylock denials --address ${LOCK_STATUS_URL##*,} 2>&1 | grep 'the active node is'"))
	for _, command := range []string{"drain", "recover"} {
		r.expect(as("search", "caddylock "+command+" || echo exit $?"), "(?s)acts on one node.*^exit 64$")
	}

	events := r.start(as("search", "caddylock events search/"))
	awaitEvent := func(key string) {
		poll.Until(t, "the event of "+key, func() bool {
			r.run(as("search", "caddylock run "+key+" --wait 1m -- true"))
			return strings.Contains(events.printed(), key)
		})
	}
	awaitEvent("search/before")
	r.run(as("search", "caddylock drain --address ${LOCK_STATUS_URL%%,*}"))
	awaitEvent("search/after")

	r.run(as("search", `caddy stop --config "$DIR/nodes/$(echo ${LOCK_ADDR%%,*} | tr : _)/Caddyfile"`))
	r.expect(as("search", "caddylock status; caddylock history; caddylock ls; caddylock force-release billing/held --yes"), "billing/held")
}

func TestSingleNodeOfInitKeepsItsLocksWhenNodesAreAdded(t *testing.T) {
	t.Parallel()
	r := newTrial(t)
	r.setUp("init", ports.FreeWithOffset(t, pageOffset))
	token := r.run(as("default", "caddylock acquire held --lease 10m"))

	r.setUp("add-node", ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset))
	r.repeat(as("default", "caddylock status | grep '3 of 3 voters'"))
	r.run(as("default", "caddylock keep held --unavailable-after 1m "+token))
}

func TestEveryPortOfInitServesRenewedCertificateWithoutReload(t *testing.T) {
	t.Parallel()
	for _, host := range []string{"127.0.0.1", "localhost"} { // A client sends no server name for an IP address.
		r := newTrial(t)
		port := int(netip.MustParseAddrPort(ports.FreeWithOffset(t, pageOffset)).Port())
		r.setUp("init", net.JoinHostPort(host, strconv.Itoa(port)))
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(r.run(`cat "$DIR/ca/ca.pem"`)))

		for range 2 {
			r.run(`caddylock renew-certs --dir "$DIR"`)
			renewed, _ := pem.Decode([]byte(r.run(`cat "$DIR"/nodes/*/node.pem`)))
			wantServed(t, net.JoinHostPort(host, strconv.Itoa(port)), roots, renewed.Bytes)
			wantServed(t, net.JoinHostPort(host, strconv.Itoa(port+pageOffset)), roots, renewed.Bytes)
		}
	}
}

func wantServed(t *testing.T, addr string, roots *x509.CertPool, certificate []byte) {
	t.Helper()
	conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: roots})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()

	if !bytes.Equal(conn.ConnectionState().PeerCertificates[0].Raw, certificate) {
		t.Errorf("%s serves an earlier certificate", addr)
	}
}

func TestBackupLeavesOutTheDataOfNodesThatRunInPlace(t *testing.T) {
	t.Parallel()
	r := newTrial(t)
	r.setUp("init", ports.FreeWithOffset(t, pageOffset))
	r.run(`caddy stop --config "$DIR"/nodes/*/Caddyfile; mv "$DIR" cluster; test -d cluster/nodes/*/caddy/lock`)

	r.run(r.block("docs/operate/production.md", "tar -czf"))
	files := r.run("tar -tzf cluster.tar.gz")
	if strings.Contains(files, "/caddy/") || !strings.Contains(files, "node-key.pem") {
		t.Errorf("got the files\n%s\nwant the node's settings without its data", files)
	}
}

// The programs are the conformance drivers, which make their clients from the environment.
func TestClientEnvOfInitWorksInEveryLanguage(t *testing.T) {
	// This is not parallel, because the other tests would starve Java's first TLS handshake.
	effort.SkipUnlessFull(t, "builds the clients of three languages")
	var drivers string
	for _, language := range languages.All {
		drivers += languages.Check(t, "../../client/"+language, "driver")
	}

	r := newTrial(t)
	r.setUp("init --team billing", ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset))
	r.run(as("billing", "caddylock acquire billing/held --lease 10m --wait 1m"))

	for line := range strings.Lines(drivers) {
		name, command, _ := strings.Cut(strings.TrimSpace(line), "\t")
		driver := r.start(as("billing", "'"+strings.ReplaceAll(command, "\t", "' '")+"'"))
		driver.enter("1 open-env")
		driver.await("^1 ok")

		driver.enter("2 acquire any=billing/held,billing/" + name)
		driver.await("^2 ok.* key=billing(/|%2F)" + name)

		driver.enter("3 acquire key=search/other")
		driver.await("^3 refused.* code=denied")
	}
}

func TestFurtherLoginsOfInitGetNoMetrics(t *testing.T) {
	t.Parallel()
	r := newTrial(t)
	printed := r.run(`caddylock init --dir "$DIR" ` + ports.FreeWithOffset(t, pageOffset))
	r.run(`sed -i '/^\t\t\tadmin /{p;s/admin/anna/}' "$DIR"/nodes/*/Caddyfile`)
	r.run(serverCommand.FindString(printed))

	const scrape = `curl -s -o /dev/null -w '%%{http_code}\n' --cacert "$LOCK_TLS_CA" -u "%s:$(cat "$DIR/%s/password")" "$LOCK_STATUS_URL/metrics"`
	r.expect(as("default", fmt.Sprintf(scrape, "prometheus", "prometheus/caddylock")), "^200$")
	r.expect(as("default", fmt.Sprintf(scrape, "admin", "operator")), "^200$")
	r.expect(as("default", fmt.Sprintf(scrape, "anna", "operator")), "^40[34]$")
}

func TestValidateAsRootCreatesNoFile(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	r := newReader(t)
	config := strings.Replace(r.block("docs/operate/audit.md", "log audit"), "/var/log/caddy", "service/logs", 1)
	r.save("Caddyfile", merge(config, "{\nstorage file_system service/data\n}\n")+"localhost {\ntls internal\n}\n")
	r.expect("caddy validate", "^Valid configuration$")
	r.expect("caddy adapt | caddy validate --config -", "^Valid configuration$")

	r.save("Caddyfile", strings.Replace(config, "\taudit\n", "\treplication quorum\n", 1))
	r.expect("caddy validate || echo exit $?", "(?s)at least three nodes.*^exit 1$")
	r.run("test ! -e service")
}

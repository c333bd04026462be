package statuspage

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/testca"
)

// Taking access away never widens what a visitor may do. These are the only exceptions:
//
//   - Deleting a deny, the line admit, or all rules. Each of them restricts.
//   - Deleting a client's certificate line, which ends its deny. The client is then like any other visitor.
//   - Deleting a list. Its certificates are then like any other, at each door that still admits them.
//   - Deleting the last operator, if anonymous clients may query all keys. A visitor of the page may then look,
//     unless its certificate names a client that may not.
//   - A visitor has two credentials, or one that two blocks name. The deletion of one leaves it the rights of the other.

// removable is what an administrator can take away, by its placeholder in narrowedConfig. The constants are its bits.
var removable = []struct{ name, text string }{
	{"<backup's line>", "certificate san.dns_names backup"},
	{"<anna's block>", "operator anna {\ncertificate san.dns_names anna\nallow force_release *\nallow handoff\n}"},
	{"<ben's block>", "operator ben {\n<ben's line>\nallow force_release b/*\n}"},
	{"<ben's line>", "user ben"},
	{"<the login>", "@login header Authorization *\n" + strings.Replace(logins, "basic_auth", "basic_auth @login", 1)},
	{"<the list>", "crl_file <dir>/crl.pem"},
	{"<the CA>", "<dir>/ca.pem"},
}

const (
	backupsLine = 1 << iota
	annasBlock
	bensBlock
	bensLine
	theLogin
	theList
	theCA
)

const narrowedConfig = `{
	admin off
	auto_https off
	log {
		output discard
	}
	lock {
		<the list>
		access {
			<shared rules>
			client backup {
				<backup's line>
				allow acquire backup/*
				allow query backup/*
				deny acquire c/*
				deny query c/*
			}
			<anna's block>
			<ben's block>
		}
	}
	layer4 {
		<locks> {
			route {
				tls {
					connection_policy {
						default_sni 127.0.0.1
						client_auth {
							mode verify_if_given
							trust_pool file <dir>/other-ca.pem <port's CA>
						}
					}
				}
				lock
			}
		}
	}
}
http://<page> {
	bind 127.0.0.1
	@signedOn header X-Session *
	forward_auth @signedOn <sign-on> {
		uri /
	}
	<the login>
	handle_path /api/* {
		lock_api
	}
	lock_status {
		<admit>
		force_release
		handoff
	}
}
https://<secure> {
	bind 127.0.0.1
	tls <dir>/site.pem <dir>/site-key.pem {
		client_auth {
			trust_pool file <dir>/other-ca.pem <the CA>
		}
	}
	lock_status
}`

// presenting gives a request a certificate that the site has verified ten minutes ago.
func presenting(t *testing.T, ca *testca.CA, cert tls.Certificate) func(*http.Request) {
	t.Helper()
	chains, err := cert.Leaf.Verify(x509.VerifyOptions{Roots: testca.Pool(ca), CurrentTime: time.Now().Add(-10 * time.Minute)})
	must(t, err)
	return func(r *http.Request) {
		r.TLS = &tls.ConnectionState{HandshakeComplete: true, PeerCertificates: chains[0][:1], VerifiedChains: chains}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func load(t *testing.T, config string) {
	t.Helper()
	json, err := adapt(config)
	if err == nil {
		err = caddy.Load(json, true)
	}
	if err != nil {
		t.Fatalf("%v in\n%s", err, config)
	}
}

// withoutParts returns the configuration without the parts of removable whose bits are set.
func withoutParts(config string, removed int) string {
	for i, part := range removable {
		if removed&(1<<i) != 0 {
			part.text = ""
		}
		config = strings.ReplaceAll(config, part.name, part.text)
	}
	return config
}

// attempt is one visitor at one door, on a new connection or on one that was opened before anything was removed.
type attempt struct {
	visitor, door string
	isOpen        bool
}

// by returns the same attempt by another visitor.
func (a attempt) by(visitor string) attempt { return attempt{visitor, a.door, a.isOpen} }

// table has the probes that each attempt may send under one configuration.
type table map[attempt][]string

// narrowedVisitors returns the visitors, and writes the files of narrowedConfig.
func narrowedVisitors(t *testing.T, dir string) map[string]visitor {
	ca := testca.New()
	holding := func(cert tls.Certificate) visitor { return visitor{&cert, presenting(t, ca, cert)} }
	visitors := map[string]visitor{
		"a stranger":         {present: func(*http.Request) {}},
		"ben":                {present: func(r *http.Request) { r.SetBasicAuth("ben", "night") }},
		"an unlisted login":  {present: func(r *http.Request) { r.SetBasicAuth("ops", "night") }},
		"a nameless sign-on": {present: func(r *http.Request) { r.Header.Set("X-Session", "1") }},
		"a node":             holding(ca.Issue("node")),
	}
	var revoked []tls.Certificate
	for _, name := range []string{"backup", "anna"} {
		revoked = append(revoked, ca.Issue(name))
		visitors[name] = holding(ca.Issue(name))
		visitors["revoked "+name] = holding(revoked[len(revoked)-1])
		visitors["expired "+name] = holding(ca.Expired().Issue(name))
	}
	revoked = append(revoked, ca.Expired().Issue("node"))
	visitors["revoked expired node"] = holding(revoked[len(revoked)-1])

	must(t, os.WriteFile(filepath.Join(dir, "crl.pem"), ca.Revoke(revoked...), 0o600))
	must(t, testca.WriteRoots(filepath.Join(dir, "ca.pem"), ca))
	must(t, testca.WriteRoots(filepath.Join(dir, "other-ca.pem"), testca.New()))
	must(t, ca.IssueFiles("127.0.0.1", filepath.Join(dir, "site.pem"), filepath.Join(dir, "site-key.pem")))
	return visitors
}

// removals are the sets of parts that the test takes away, each after its subsets. Those are all sets of rules and
// logins, and then the list. A CA can go only with its list, and the reload before that puts the list back.
func removals() (sets []int) {
	for removed := range theList {
		sets = append(sets, removed)
	}
	return append(sets, theList, 0, theList|theCA)
}

func TestTakingAccessAwayNeverWidensIt(t *testing.T) {
	locks, _ := site(t, "lock_status")
	signOn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") }))
	defer signOn.Close()
	dir, page := t.TempDir(), ports.Free(t)
	visitors := narrowedVisitors(t, dir)

	for _, c := range []struct {
		shared, admit string
		// portsCA is empty if only a site trusts the visitors' CA.
		portsCA string
		// backupsProbes counts what backup may do at first, at the lock port, at lock_api and at the page.
		backupsProbes [3]int
	}{
		{"allow acquire *", "", "<the CA>", [3]int{2, 2, 0}},
		{"allow query *", "", "<the CA>", [3]int{2, 2, 0}},
		{"allow acquire *", "admit operators clients", "", [3]int{0, 2, 3}},
	} {
		config := strings.NewReplacer("<locks>", locks, "<page>", page, "<secure>", ports.Free(t), "<sign-on>", signOn.URL,
			"<shared rules>", c.shared, "<admit>", c.admit, "<port's CA>", c.portsCA).Replace(narrowedConfig)

		tables, open := make(map[int]table), make(map[string]map[string]connection)
		for _, removed := range removals() {
			text := strings.ReplaceAll(withoutParts(config, removed), "<dir>", dir)
			load(t, text)
			tables[removed] = make(table)
			// Only the page asks for a login's name, so the other doors can wait for the full tier.
			onlyThePage := effort.Of(removed&(bensLine|theLogin) != 0, false)
			for name, v := range visitors {
				if onlyThePage {
					tables[removed][attempt{name, statusPage, false}] = rightsOf(t, page, v.present)
					continue
				}
				if open[name] == nil {
					open[name], _ = v.connect(t, locks, page)
				}
				doors, hangUp := v.connect(t, locks, page)
				for door, fresh := range doors {
					tables[removed][attempt{name, door, true}] = open[name][door]()
					failsSitesHandshake := removed&theCA != 0 && v.certificate != nil && (door == statusPage || door == lockAPI)
					if !failsSitesHandshake {
						tables[removed][attempt{name, door, false}] = fresh()
					}
				}
				hangUp()
			}

			everyoneLooks := c.shared == "allow query *" && removed&(annasBlock|bensBlock) == annasBlock|bensBlock
			for a, got := range tables[removed] {
				if flaw := flawOf(tables, removed, a, everyoneLooks); flaw != "" {
					t.Fatalf("%+v may %q, %s, in\n%s", a, got, flaw, text)
				}
			}
		}

		for _, isOpen := range []bool{false, true} {
			for a, want := range map[attempt]int{
				{"anna", statusPage, isOpen}:   len(probes),
				{"anna", remoteAdmin, isOpen}:  len(adminProbes),
				{"ben", statusPage, isOpen}:    4,
				{"backup", lockPort, isOpen}:   c.backupsProbes[0],
				{"backup", lockAPI, isOpen}:    c.backupsProbes[1],
				{"backup", statusPage, isOpen}: c.backupsProbes[2],
			} {
				if got := tables[0][a]; len(got) != want {
					t.Errorf("%+v: %+v may %q, want %d of the probes", c, a, got, want)
				}
			}
		}
	}
}

// flawOf says what is wrong with the rights of an attempt after a removal, or returns "".
func flawOf(tables map[int]table, removed int, a attempt, everyoneLooks bool) string {
	now := tables[removed]
	got := now[a]
	exceeds := func(bounds ...[]string) bool {
		return slices.ContainsFunc(got, func(probe string) bool { return !slices.Contains(slices.Concat(bounds...), probe) })
	}
	var ofEveryone []string
	if everyoneLooks && a.door == statusPage {
		ofEveryone = probes[:6]
	}
	unrevoked, isListed := strings.CutPrefix(a.visitor, "revoked ")
	// Remote administration has certificates of its own, so it admits them whichever CAs the listeners trust.
	listHasLapsed := removed == theList || (removed&theList != 0 && a.door == remoteAdmin && !a.isOpen)

	switch {
	case isListed && listHasLapsed:
		if exceeds(now[a.by(unrevoked)], now[a.by("a stranger")]) {
			return "which is more than an unlisted certificate may"
		}
		return ""
	case isListed && len(got) > 0:
		return "although it is revoked"
	case a.visitor == "a stranger" && a.door == statusPage && !slices.Equal(got, ofEveryone):
		return fmt.Sprintf("and not %q", ofEveryone)
	case !slices.Contains([]string{"backup", "anna", "ben"}, a.visitor) && exceeds(now[a.by("a stranger")]):
		return "without a valid credential that the rules name"
	case strings.HasSuffix(a.visitor, "backup") && removed&backupsLine == 0 && strings.Contains(strings.Join(got, ""), "c/"):
		return "although its block denies c/*"
	}

	for i, part := range removable {
		bit := 1 << i
		if removed&bit == 0 {
			continue
		}
		before, excused := tables[removed&^bit], ofEveryone
		if removed&theCA != 0 {
			before = tables[0]
		}
		if bit == backupsLine && strings.HasSuffix(a.visitor, "backup") {
			excused = now[a.by("a stranger")]
		}
		if exceeds(before[a], excused) {
			return fmt.Sprintf("but only %q with %s", before[a], part.name)
		}
	}
	return ""
}

// blocksIn returns the blocks that a refusal prints for the site and for access.
func blocksIn(refusal string) (login, operator string) {
	between := func(start string) string {
		_, rest, found := strings.Cut(refusal, "\n"+start)
		body, _, _ := strings.Cut(rest, "\n}\n")
		if !found {
			return ""
		}
		return start + body + "\n}\n"
	}
	return between("basic_auth {"), between("operator ")
}

func TestRefusalPrintsTheBlocksThatAdmitTheVisitor(t *testing.T) {
	locks, _ := site(t, "lock_status")
	ca, page := testca.New(), ports.Free(t)
	const hostile = "x\" {$HOME} {env.HOME}, }"
	t.Setenv("OPERATOR_LOGIN", hostile)
	const names = "vars user {header.X-User}\nmap {vars.user} {http.auth.user.id} {\ndefault {vars.user}\n}\n"
	start := func(login, operator string) {
		load(t, fmt.Sprintf("{\nadmin off\nlock {\naccess {\nallow acquire *\noperator anna {\nuser ops\n}\n%s}\n}\nlayer4 {\n%s {\nroute {\nlock\n}\n}\n}\n}\n"+
			"http://%s {\nbind 127.0.0.1\n%slock_status\n}", operator, locks, page, login))
	}

	visitors := map[string]func(*http.Request){
		"a certificate": presenting(t, ca, ca.Issue("node")),
		"no name":       func(r *http.Request) { r.SetBasicAuth("ops-2", "night") },
	}
	for _, login := range []string{"ben", "b", "anna", "ben@example.com", "Zoë Müller", `CORP\ben`, "auth0|5f7c", hostile} {
		visitors[login] = func(r *http.Request) { r.Header.Set("X-User", login) }
	}
	for name, visitor := range visitors {
		start(names, "")
		refusal := visit(t, "http://"+page+"/", visitor)
		login, operator := blocksIn(refusal.Body.String())
		if refusal.Code != http.StatusForbidden || operator == "" || (login != "") != (name == "no name") {
			t.Fatalf("%s got %d %s, want 403 with the blocks", name, refusal.Code, refusal.Body)
		}

		if login == "" {
			login = names
		}
		start(strings.Replace(login, "HASH", "$2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu", 1), operator)
		if w := visit(t, "http://"+page+"/keys/free", visitor); w.Code != http.StatusNotFound {
			t.Errorf("%s got %d %s, after following\n%s", name, w.Code, w.Body, refusal.Body)
		}
	}
}

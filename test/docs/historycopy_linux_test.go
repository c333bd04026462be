package docs

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestEveryNodeKeepsTheHistoryThroughADeathAndTheReplacementOfAllNodes(t *testing.T) {
	t.Parallel()
	effort.SkipUnlessFull(t, "replaces every node of two clusters")
	for name, size := range map[string]int{"quorum": 3, "pair": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTrial(t)
			var addrs []string
			for range size {
				addrs = append(addrs, ports.FreeWithOffset(t, pageOffset))
			}
			r.run(`caddylock init --dir "$DIR" --team billing --team search ` + strings.Join(addrs, " "))
			for _, addr := range addrs {
				r.run(startScript(addr))
			}
			r.repeat(as("billing", "caddylock status --check | grep '^"+addrs[0]+" is active'"))

			r.recordIncidents("first")
			want := r.wantedHistories(addrs[0], 3)
			r.expectHistories(addrs, want)
			for _, addr := range addrs[1:] {
				poll.Until(t, addr+" has all copies", func() bool { return len(r.recordsKeptBy(addr)) == len(want["operator"]) })
			}

			r.run(inFolderOf(addrs[0], "kill -KILL $(cat pid)"))
			r.expectHistories(addrs[1:], want)
			r.expect(as("billing", "caddylock history"), "^caddylock history: unknown .*"+addrs[0]+" was active and does not answer")

			r.recordIncidents("second")
			want = r.wantedHistories(addrs[1], 6)
			r.run(inFolderOf(addrs[0], "rm -r ./caddy"))
			r.run(startScript(addrs[0]))
			r.expectHistories(addrs, want)

			for range size {
				added := ports.FreeWithOffset(t, pageOffset)
				r.takeSteps(r.run(`caddylock add-node --dir "$DIR" `+added), func() {})
				r.takeSteps(r.run(`caddylock remove-node --dir "$DIR" `+addrs[0]), func() {})
				addrs = append(addrs[1:], added)
			}
			r.expectHistories(addrs, want)
			// A removed node leaves an unknown moment only if no copy has followed its handoff.
			printed := r.run(as("billing", "caddylock history"))
			if !strings.Contains(printed, "caddylock history: unknown ") || strings.Contains(printed, "was not asked") {
				t.Errorf("got\n%s\nwant the unknown time of the death, and no removed node that was not asked", printed)
			}

			r.eraseHistory(addrs)
			for _, addr := range addrs { // The erasure reaches the file, and outlasts a restart.
				r.repeat(inFolderOf(addr, `cd caddy/lock/history; grep -q '"mark"' history; ! grep '"key"' history`))
				r.run(inFolderOf(addr, "caddy stop --config Caddyfile"))
				r.repeat(startScript(addr)) // The old process may still have its ports.
				r.repeat(as("billing", `caddylock status --check; caddylock history >printed 2>&1; grep 'nothing is recorded' printed; ! grep 'still copying' printed`))
			}
		})
	}
}

func TestNodeThatWasDownDuringAnErasureBringsNoRecordsBack(t *testing.T) {
	t.Parallel()
	r := newTrial(t)
	down, up := ports.FreeWithOffset(t, pageOffset), ports.FreeWithOffset(t, pageOffset)
	r.run(`caddylock init --dir "$DIR" --team billing ` + down + " " + up)
	stop := func(addr string) { r.run(inFolderOf(addr, "caddy stop --config Caddyfile")) }

	// The first node has a record that the second never copied.
	r.run(startScript(down))
	r.run(startScript(up))
	r.repeat(as("billing", "caddylock status --check"))
	stop(up)
	r.run(as("billing", "caddylock run billing/job --note customer-4711 --wait 1m -- true"))
	stop(down)
	r.repeat(inFolderOf(down, "grep -q customer-4711 caddy/lock/history/history; flock -n caddy/lock/node.lock true"))

	r.repeat(startScript(up)) // The old process may still have its ports.
	r.eraseHistory([]string{up})
	r.run(inFolderOf(down, "cd caddy; "+r.span("docs/reference/storage.md", "rm -r lock")))
	r.repeat(startScript(down))

	r.repeat(as("billing", `caddylock status --check; caddylock history >printed 2>&1; ! grep 'still copying' printed`))
	for _, addr := range []string{up, down} {
		if records := r.recordsKeptBy(addr); len(records) > 0 {
			t.Errorf("%s has the records %+v", addr, records)
		}
	}
}

// eraseHistory takes the manual's steps on the running nodes.
func (r *reader) eraseHistory(addrs []string) {
	r.t.Helper()
	option := r.span("docs/reference/storage.md", "max_history 1")
	r.reloadAll(addrs, `echo "`+option+`" >>"$DIR/cluster.caddyfile"`)
	r.reloadAll(addrs, `sed -i '/^`+option+`$/d' "$DIR/cluster.caddyfile"`)
}

// reloadAll runs a script that edits the settings, and reloads the nodes.
func (r *reader) reloadAll(addrs []string, edit string) {
	r.t.Helper()
	r.run(edit)
	for _, addr := range addrs {
		r.run(inFolderOf(addr, "caddy reload"))
	}
}

// inFolderOf returns a script that runs a command in the folder of a node.
func inFolderOf(addr, command string) string {
	return `export XDG_DATA_HOME="$DIR"/` + folderOf(addr) + `; cd "$XDG_DATA_HOME"; ` + command
}

func startScript(addr string) string { return inFolderOf(addr, "caddy start --pidfile pid") }

// recordIncidents leaves three records for each team: a failed run, a wait that timed out, and the hold that caused it.
func (r *reader) recordIncidents(name string) {
	r.t.Helper()
	for _, team := range []string{"billing", "search"} {
		r.run(as(team, "KEY="+team+"/"+name+`
			caddylock run $KEY-job --wait 1m --monitor 1h -- sh -c 'exit 3' || test $? = 3
			token=$(caddylock acquire $KEY --lease 10m --note backup)
			if caddylock acquire $KEY --wait 1200ms; then exit 1; fi
			caddylock release $KEY $token`))
	}
}

// histories has the lines of "caddylock history --json" for the operator and for each team.
type histories map[string][]string

// historiesAt leaves out the doubts, which the death of a node may add at any later time.
func (r *reader) historiesAt(addr string) histories {
	r.t.Helper()
	node := netip.MustParseAddrPort(addr)
	page := netip.AddrPortFrom(node.Addr(), node.Port()+pageOffset)

	all := make(histories)
	for viewer, file := range map[string]string{"operator": "operator/operator.env", "billing": "teams/billing/client.env", "search": "teams/search/client.env"} {
		printed := r.run(fmt.Sprintf(`unset LOCK_ADDR CADDY_ADMIN; caddylock history --json --envfile "$DIR/%s" --address https://%s || true`, file, page))
		for line := range strings.Lines(printed) {
			if strings.HasPrefix(line, "{") && !strings.Contains(line, `"event":"doubt"`) {
				all[viewer] = append(all[viewer], line)
			}
		}
	}
	return all
}

// wantedHistories returns what a node answers, and checks that each team has its own records and their causes.
func (r *reader) wantedHistories(addr string, perTeam int) histories {
	r.t.Helper()
	all := r.historiesAt(addr)
	for team, other := range map[string]string{"billing": "search", "search": "billing"} {
		text := strings.Join(all[team], "")
		hasIncidents := strings.Count(text, `"exit_code":3`) == perTeam/3 && strings.Count(text, `"text":"held by"`) == perTeam/3
		if len(all[team]) != perTeam || len(all["operator"]) != 2*perTeam || !hasIncidents || strings.Contains(text, other) {
			r.t.Fatalf("%s sees\n%s\nand the operator\n%s", team, text, all["operator"])
		}
	}
	return all
}

func (r *reader) expectHistories(addrs []string, want histories) {
	r.t.Helper()
	for _, addr := range addrs {
		poll.UntilNil(r.t, func() error {
			got := r.historiesAt(addr)
			for viewer := range want {
				if !slices.Equal(got[viewer], want[viewer]) {
					return fmt.Errorf("%s shows %s\n%s\nwant\n%s", addr, viewer, got[viewer], want[viewer])
				}
			}
			return nil
		})
	}
}

// recordsKeptBy returns the records that a node has itself, apart from doubts.
func (r *reader) recordsKeptBy(addr string) []adminapi.Record {
	r.t.Helper()
	socket := strings.TrimSpace(r.run(`echo "$DIR"/` + folderOf(addr) + "/admin"))
	admin := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
	response, err := admin.Get("http://127.0.0.1/lock/history?local=true&event=wait,run,released")
	must(r.t, err)
	defer response.Body.Close()

	var past adminapi.History
	must(r.t, json.NewDecoder(response.Body).Decode(&past))
	return past.Records
}

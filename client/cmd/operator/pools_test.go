package operator

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// twoPoolsServer lists the pools a/{0..1} and b/{0..1}. A caller waits for the unlisted pool z/{0..1}, and
// the key z/0 can be force-released.
func twoPoolsServer(t *testing.T, more bool) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch key := r.URL.Query().Get("key"); {
		case r.URL.Path == "/pools":
			_, _ = fmt.Fprintf(w, `{"role":"active","more":%t,"pools":[
				{"name":"a/{0..1}","members":[{"key":"a/0"},{"key":"a/1"}]},
				{"name":"b/{0..1}","members":[{"key":"b/0"},{"key":"b/1"}]}]}`, more)
		case r.URL.Path == "/status":
			_, _ = fmt.Fprint(w, `{"role":"active"}`)
		case key == "z/{0..1}":
			_, _ = fmt.Fprint(w, `{"role":"active","key":"z/{0..1}","waiters":1,"queue":[{"id":"5c1f09a7be42","wants":{"key":"z/{0..1}","take":1}}]}`)
		case key == "z/0" && r.Method == http.MethodDelete:
			_, _ = fmt.Fprint(w, `{"key":"z/0","token":"7","holder":{"address":"10.0.0.7:1"}}`)
		default:
			w.WriteHeader(http.StatusNotFound)
			_, _ = fmt.Fprint(w, `{"error":"the key is not held and has no waiters"}`)
		}
	}))
	t.Cleanup(server.Close)
	return server
}

func TestCutListOfPoolsNeverPassesForTheWholeList(t *testing.T) {
	t.Parallel()
	type command = func(context.Context, *adminClient) error
	list := func(json bool, args ...string) command {
		return func(ctx context.Context, a *adminClient) error {
			return (&pools{sys: a.sys, admin: a, json: json}).run(ctx, args)
		}
	}
	showKey := func(key string) command {
		return func(ctx context.Context, a *adminClient) error {
			return (&show{sys: a.sys, admin: a}).run(ctx, []string{key})
		}
	}
	release := func(ctx context.Context, a *adminClient) error {
		return (&forceRelease{sys: a.sys, admin: a}).releaseOne(ctx, "z/0", "7")
	}

	for name, c := range map[string]struct {
		run  command
		cut  bool
		code int
		want string
	}{
		"all pools":              {list(false), true, cli.ExitOK, "b/{0..1}: "},
		"a listed prefix":        {list(false, "a/"), true, cli.ExitOK, "a/{0..1}: "},
		"an unlisted prefix":     {list(false, "z/"), true, cli.ExitOther, "cannot tell"},
		"an unlisted pool":       {showKey("y/{0..1}"), true, cli.ExitOther, "cannot tell"},
		"a pool with a digest":   {showKey("y/{90 keys #0a1b2c}"), true, cli.ExitOther, "cannot tell"},
		"another spelling":       {showKey("z/{1,0}"), true, cli.ExitOK, "5c1f09a7be42"},
		"a free key with braces": {showKey("user:{7}"), true, cli.ExitNotHeld, "not held"},
		"a released member":      {release, true, cli.ExitOK, "no waiters of its own\n"},

		"whole, in JSON":        {list(true, "a/"), false, cli.ExitOK, `"a/{0..1}"`},
		"whole, unknown prefix": {list(false, "z/"), false, cli.ExitOK, "no such pool"},
		"whole, unknown pool":   {showKey("y/{0..1}"), false, cli.ExitNotHeld, "not held"},
		"whole, released key":   {release, false, cli.ExitOK, "no waiters\n"},
	} {
		t.Run(name, func(t *testing.T) {
			out, err := os.Create(filepath.Join(t.TempDir(), "out"))
			if err != nil {
				t.Fatal(err)
			}
			a := clientOf(twoPoolsServer(t, c.cut).URL)
			a.sys.Stdout, a.sys.Stderr = out, out
			failure := c.run(t.Context(), a)
			_ = out.Close()
			printed, err := os.ReadFile(out.Name())
			if err != nil {
				t.Fatal(err)
			}

			text, code := string(printed), cli.ExitOK
			if failure != nil {
				text, code = text+failure.Error(), cli.ExitCode(failure)
			}
			wantParts(t, text, c.want)
			warnedOnce := strings.Count(text, "lists only its first 2 pools") == 1
			if code != c.code || warnedOnce != c.cut || (c.cut && strings.Contains(text, "no such pool")) {
				t.Errorf("got code %d and %q; want %d, and one warning if the list is cut", code, text, c.code)
			}
		})
	}
}

func TestStandbyWithoutAnAnswerDoesNotReportThatThereIsNoPool(t *testing.T) {
	t.Parallel()
	a := clientOf(newPage(t, http.StatusOK, `{"role":"standby","waiters_incomplete":true,"pools":[]}`).URL)
	err := (&pools{sys: a.sys, admin: a, json: true}).run(t.Context(), []string{"gpu/"})
	if err == nil || cli.ExitCode(err) != cli.ExitUnavailable {
		t.Fatalf("got %v, want the active node reported as unavailable", err)
	}
	wantParts(t, err.Error(), "only the active node knows")
}

func TestPoolsAndShowSayWhichHoldersAreDisconnected(t *testing.T) {
	t.Parallel()
	dead := adminapi.Hold{Token: 7, Disconnected: &adminapi.Absence{For: adminapi.Seconds(12 * time.Second)}}
	reserved := adminapi.Hold{Token: 8, Disconnected: &adminapi.Absence{For: adminapi.Seconds(time.Minute), IsLeast: true}}
	pool := adminapi.Pool{Name: "shard/{0..2}", Places: 3, InUse: 3}
	for i, hold := range []adminapi.Hold{{}, dead, reserved} {
		pool.Members = append(pool.Members, adminapi.PoolMember{Key: adminapi.KeyOf(fmt.Sprint("shard/", i)), HolderCount: 1, Holders: []adminapi.Hold{hold}})
	}
	text := new(screen).describePool(&pool)
	wantParts(t, text, "3 of 3 in use, 0 waiting, 2 holders disconnected\n",
		"shard/1: the holder has been disconnected for 12s\n", "shard/2: the holder has been disconnected for at least 1m")
	if strings.Contains(text, "shard/0:") {
		t.Errorf("got %q, want no remark on the connected holder", text)
	}

	pool.Members[0].HolderCount = 9
	wantParts(t, new(screen).describePool(&pool), "at least 2 holders disconnected")

	shared := adminapi.Lock{Holders: 2, HoldList: &adminapi.HoldList{Holds: []adminapi.Hold{dead, {Token: 9}}}}
	wantParts(t, new(screen).holderTable(&shared, 10), "token 7: the holder has been disconnected for 12s")
}

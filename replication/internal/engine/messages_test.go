package engine

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/jobstate"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/selfcheck"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
)

// controlMessages pins the encoding of the control messages. Add a new field to the case that sets
// all fields. Change nothing else, because nodes of earlier releases depend on these bytes.
var controlMessages = []struct {
	message any
	text    string
}{
	{role.Message{Heartbeat: &role.Heartbeat{
		Role: role.Standby, Generation: 1, Seen: 2, Active: "a:1",
		Position: oplog.Position{Generation: 3, Index: 4, LogID: 5, SyncingGeneration: 6, SyncedShards: 7},
		Hears:    []string{"a:1"}, Peers: []string{"a:1", "b:2"}, Timeout: time.Second,
		Candidate: true, Stopping: true, Unreachable: true,
		HeldOff: map[string]time.Duration{"b:2": time.Minute}, Chosen: "b:2", Waiting: new(0), SecretMark: "m", Answers: 8,
	}}, `{"Heartbeat":{"Role":"standby","Generation":1,"Seen":2,"Active":"a:1",` +
		`"Position":{"Generation":3,"Number":4,"Reign":5,"Partial":6,"Shards":7},` +
		`"Hears":["a:1"],"Peers":["a:1","b:2"],"Timeout":1000000000,"Candidate":true,"Stopping":true,` +
		`"Unreachable":true,"HeldOff":{"b:2":60000000000},"Chosen":"b:2","Waiting":0,"SecretMark":"m","Answers":8}}`},
	{role.Message{Heartbeat: &role.Heartbeat{}}, `{"Heartbeat":{"Role":"","Generation":0,"Seen":0,` +
		`"Position":{"Generation":0,"Number":0},"Peers":null,"Candidate":false}}`},
	{role.Message{Ask: 1<<64 - 1}, `{"Ask":18446744073709551615}`},
	{role.Message{Offer: &role.Offer{ID: 1, Generation: 2, Index: 3, Keep: time.Second}}, `{"Offer":{"ID":1,"Generation":2,"Number":3,"Keep":1000000000}}`},
	{role.Message{Offer: &role.Offer{}}, `{"Offer":{"ID":0,"Generation":0,"Number":0}}`},
	{role.Message{Ready: 1}, `{"Ready":1}`},
	{role.Message{TakeOver: 1}, `{"TakeOver":1}`},
	{role.Message{}, `{}`},
	{MergeMessage{Released: []Tombstone{{Token: 1, Key: []byte("k\xff")}, {}}}, `{"Released":[{"Token":1,"Key":"a/8="},{"Token":0,"Key":null}]}`},
	{MergeMessage{Claimed: []Tombstone{{Token: 1, Key: []byte("k"), By: "team-a"}, {}}}, `{"Claimed":[{"Token":1,"Key":"aw==","By":"team-a"},{"Token":0,"Key":null}]}`},
	{ControlMessage{Message: role.Message{Heartbeat: &role.Heartbeat{}}, MergeMessage: MergeMessage{MergesSaved: true}},
		`{"Heartbeat":{"Role":"","Generation":0,"Seen":0,"Position":{"Generation":0,"Number":0},` +
			`"Peers":null,"Candidate":false},"TakesUp":true}`},
	{MergeMessage{SavedGeneration: 1, Downtime: 2}, `{"Stored":1,"Stopped":2}`},
	{MergeMessage{Ended: &copies.Ended{Lineage: copies.Lineage{{Generation: 1, Partial: true}}, Tokens: copies.Spans{{First: 5, Last: 7}, {First: 10, Last: 10}}}},
		`{"EndedLocks":{"Lineage":[{"Generation":1,"Partial":true}],"Tokens":[5,2,3,0]}}`},
	{MergeMessage{Preview: true}, `{"Preview":true}`},
	{MergeMessage{}, `{}`},
	{ControlMessage{Message: role.Message{Heartbeat: &role.Heartbeat{}}, Settings: map[string]string{"max_lease": "24h0m0s", "access": "m"}},
		`{"Heartbeat":{"Role":"","Generation":0,"Seen":0,"Position":{"Generation":0,"Number":0},` +
			`"Peers":null,"Candidate":false},"Settings":{"access":"m","max_lease":"24h0m0s"}}`},
	{ModeMessage{WantsQuorum: true, InQuorum: true, QuorumFormed: true, Quorum: 2, EndedQuorum: 1},
		`{"WantsQuorum":true,"InQuorum":true,"QuorumFormed":true,"Quorum":2,"EndedQuorum":1}`},
	{ControlMessage{Secured: &oplog.Position{Generation: 1, Index: 2}, Copy: &copies.Copy{
		Lineage: copies.Lineage{{Generation: 1, LogID: 2, Start: 9, Index: 3, Single: true, Seen: copies.Seen{Token: 4, Skipped: 6}}},
		Gap:     copies.Gap{Peers: []string{"a"}, Missing: 7, Have: 5, Lost: true, Lease: 4}, Merges: true, RuledOut: []string{"b"},
	}}, `{"Copy":{"Lineage":[{"Generation":1,"LogID":2,"Start":9,"Index":3,"Single":true,"Token":4,"Skipped":6}],` +
		`"Gap":{"Peers":["a"],"Missing":7,"Have":5,"Lost":true,"Lease":4},"Merges":true,"RuledOut":["b"]},"Secured":{"Generation":1,"Number":2}}`},
	{ControlMessage{MergeMessage: MergeMessage{Grants: Renewals}}, `{"Grants":"renewals"}`},
	{ControlMessage{Copy: &copies.Copy{Gap: copies.Gap{Reached: copies.Ancestor{Generation: 1}}}}, `{"Copy":{"Gap":{"Reached":{"Generation":1}}}}`},
	{ControlMessage{Doubt: &copies.Doubt{Since: time.Unix(1, 0).UTC(), Cause: "c", Wait: 2, Lasts: 3}, Stalled: true},
		`{"Doubt":{"Since":"1970-01-01T00:00:01Z","Cause":"c","Wait":2,"Lasts":3},"Stalled":true}`},
	{ControlMessage{QuickIn: 7}, `{"QuickIn":7}`},
	{ControlMessage{LateCall: 7, DiskTime: &DiskTime{Call: 5, Took: 2}}, `{"LateCall":7,"DiskTime":{"Call":5,"Took":2}}`},
	{ControlMessage{LastGrants: shards.GrantList{"d": {Runs: jobstate.Runs{Grant: jobstate.Grant{Token: 1, Time: 2}, Since: 3}}}}, `{"LastGrants":{"d":{"T":1,"G":2,"S":3}}}`},
	{jobstate.Runs{End: jobstate.End{Token: 1, Time: 2, Outcome: 3}, Success: 4}, `{"T":0,"G":0,"S":0,"E":{"T":1,"G":2,"O":3},"K":4}`},
	{
		jobstate.Runs{Previous: jobstate.Grant{Token: 1, Time: 2}, Unstarted: 3, Started: jobstate.Grant{Token: 4, Time: 5}},
		`{"T":0,"G":0,"S":0,"U":3,"W":{"T":4,"G":5},"P":{"T":1,"G":2}}`,
	},
	{jobstate.End{Token: 1, Time: 2, Releases: 3}, `{"T":1,"G":2,"O":0,"R":3}`},
	{shards.LastGrant{Job: shards.Declaration{Key: "k", Interval: 1, By: "b", Time: 3, Retired: 2}}, `{"T":0,"G":0,"S":0,"D":{"K":"k","I":1,"B":"b","G":3,"R":2}}`},
	{ControlMessage{Profile: &selfcheck.Profile{Version: "v1", Certificates: []selfcheck.Certificate{{Name: "n", File: "f", CA: true, Served: true, From: time.Unix(1, 0).UTC(), Until: time.Unix(2, 0).UTC(), FileError: "e"}}}},
		`{"Profile":{"Version":"v1","Certificates":[{"Name":"n","File":"f","CA":true,"Served":true,"From":"1970-01-01T00:00:01Z","Until":"1970-01-01T00:00:02Z","FileError":"e"}]}}`},
	{MemoryMessage{Memory: new(int64(1 << 30))}, `{"Memory":1073741824}`},
}

func TestControlMessageEncodingIsStable(t *testing.T) {
	t.Parallel()
	for _, c := range controlMessages {
		if got := string(oplog.AppendControl(nil, c.message)); got != "C"+c.text {
			t.Errorf("%T is sent as\n%s, want\nC%s", c.message, got, c.text)
		}
		read := reflect.New(reflect.TypeOf(c.message))
		if err := oplog.ReadControl([]byte(c.text), read.Interface()); err != nil || !reflect.DeepEqual(read.Elem().Interface(), c.message) {
			t.Errorf("%s is read as %+v (%v), want %+v", c.text, read.Elem(), err, c.message)
		}
	}
}

// Heartbeats carry roles by name.
func TestRoleNamesAreStable(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal(role.Roles())
	if want := `["starting","standby","candidate","active","handing","fenced","checking"]`; string(text) != want {
		t.Errorf("got roles %s (%v), want %s", text, err, want)
	}
}

// Without an explicit JSON name, renaming a Go field would change the peer protocol. A field with the
// name "-" is not sent.
func TestEveryControlFieldHasJSONNameAndTest(t *testing.T) {
	t.Parallel()
	var tested strings.Builder
	for _, c := range controlMessages {
		tested.WriteString(c.text)
	}
	eachField(reflect.TypeFor[ControlMessage](), func(owner reflect.Type, f reflect.StructField) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" {
			t.Errorf("%s.%s has no explicit JSON name", owner, f.Name)
		} else if name != "-" && !strings.Contains(tested.String(), `"`+name+`":`) {
			t.Errorf("%s.%s: controlMessages has no message with %q", owner, f.Name, name)
		}
	})
}

// eachField calls do for every field of a type, recursively.
func eachField(of reflect.Type, do func(owner reflect.Type, f reflect.StructField)) {
	switch of.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		eachField(of.Elem(), do)
	case reflect.Struct:
		if of == reflect.TypeFor[time.Time]() || of == reflect.TypeFor[copies.Span]() { // They are sent without field names.
			return
		}
		for i := range of.NumField() {
			f := of.Field(i)
			if !f.Anonymous {
				do(of, f)
			}
			eachField(f.Type, do)
		}
	}
}

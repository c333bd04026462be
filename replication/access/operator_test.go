package access

import "testing"

// operator returns c as a resolved operator.
func operator(c Client) *Operator {
	return &(&Policy{Operators: []Operator{{Client: c}}}).Rules().Operators()[0]
}

func TestOperatorGrantsAndDenials(t *testing.T) {
	t.Parallel()
	begin := func(right Right, key string) Grant { return Grant{Right: right, Key: key, Prefix: true} }
	anna := operator(Client{
		Name: "anna", Grants: []Grant{begin(Look, "a/"), begin(ForceRelease, "a/own/"), {Right: ForceRelease, Key: "b"}, {Right: Look, Key: "{identity}/", Prefix: true, PerIdentity: true}},
		Denials: []Grant{begin(Look, "a/own/secret/"), {Right: ForceRelease, Key: "a/own/ledger"}},
	})
	for key, want := range map[string][2]bool{
		"a/x": {true, false}, "a/own/x": {true, true}, "b": {true, true}, "b/x": {}, "a": {}, "": {}, "c": {}, "A/x": {},
		"a/own/secret/x": {}, "a/own/ledger": {true, false}, "a/../c": {true, false}, "c/../a/x": {}, "anna/x": {true, false},
	} {
		if got := [2]bool{anna.May(Look, []byte(key)), anna.May(ForceRelease, []byte(key))}; got != want {
			t.Errorf("Look and ForceRelease on %q: got %v, want %v", key, got, want)
		}
	}
}

func TestOperatorRightsOnAllKeys(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		op   *Operator
		want [2]bool
	}{
		{operator(Client{}), [2]bool{}},
		{Administrator, [2]bool{true, true}},
		{operator(Client{Grants: []Grant{all(Look)}}), [2]bool{true, false}},
		{operator(Client{Grants: []Grant{{Right: Look, Key: "a", Prefix: true}}}), [2]bool{}},
		{operator(Client{Grants: []Grant{{Right: Look}}}), [2]bool{}},
		{operator(Client{Grants: []Grant{all(ForceRelease)}, Denials: []Grant{{Right: ForceRelease, Key: "k"}}}), [2]bool{true, false}},
		{operator(Client{Grants: []Grant{all(ForceRelease)}, Denials: []Grant{{Right: Look, Key: "k"}}}), [2]bool{}},
	} {
		if got := [2]bool{c.op.MayOnAllKeys(Look), c.op.MayOnAllKeys(ForceRelease)}; got != c.want {
			t.Errorf("%+v: got %v, want %v", c.op, got, c.want)
		}
	}
}

func TestOperatorsAreIdentifiedByLoginOrCertificate(t *testing.T) {
	t.Parallel()
	operators := Operators{
		{Client: Client{Name: "nobody"}},
		{Client: Client{Name: "anna"}, Users: []string{"anna", "anna@example.com"}},
		{Client: Client{Name: "night", Certificates: []Field{{"serial", "1"}, {"serial", "2"}}}},
		{Client: Client{Name: "day", Certificates: []Field{{"serial", "2"}}}},
	}
	name := func(op *Operator) string {
		if op == nil {
			return ""
		}
		return op.Name
	}
	for login, want := range map[string]string{"anna": "anna", "anna@example.com": "anna", "Anna": "", "nobody": "", "": ""} {
		if got := name(operators.ByUser(login)); got != want {
			t.Errorf("ByUser(%q) = %q, want %q", login, got, want)
		}
	}
	for serial, want := range map[string]string{"1": "night", "2": "night", "3": ""} {
		if got := name(operators.ByCertificate(fakeCert{{"serial", serial}: true})); got != want {
			t.Errorf("ByCertificate(serial %s) = %q, want %q", serial, got, want)
		}
	}
}

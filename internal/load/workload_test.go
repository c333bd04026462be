package load

import "testing"

func TestParseWorkload(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]Workload{
		"1x1":             {Connections: 1, InFlight: 1},
		"8x64":            {Connections: 8, InFlight: 64},
		"10000x1000":      {Connections: 10_000, InFlight: 1000},
		"contended64":     {Connections: 64, InFlight: 1, Contended: true},
		"contended10000":  {Connections: 10_000, InFlight: 1, Contended: true},
		"contended4x1000": {Connections: 4, InFlight: 1, Contended: true, Keys: 1000},
	} {
		got, err := ParseWorkload(name)
		if err != nil || got != want {
			t.Errorf("%s is %+v, %v; want %+v", name, got, err, want)
		}
		if got.String() != name {
			t.Errorf("%+v: got name %s, want %s", got, got, name)
		}
	}
}

func TestParseWorkloadRefusesOtherNames(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"", "x", "8", "8x", "x8", "0x1", "1x0", "-1x1", "+1x1", "10001x1", "1x1001", "8x8x8", "8 x 8",
		"contended", "contended0", "contended10001", "contended8x0", "contended1x10001", "contended8x1251", "contended8x8x8", "Contended8", "99999999999999999999x1",
	} {
		if w, err := ParseWorkload(name); err == nil {
			t.Errorf("%q: got %+v, want an error", name, w)
		}
	}
}

func TestWorkloadsCanBeParsed(t *testing.T) {
	t.Parallel()
	for _, d := range Workloads() {
		if w, err := ParseWorkload(d.Name); err != nil || w.String() != d.Name || d.Text == "" {
			t.Errorf("%+v is read as %s, %v", d, w, err)
		}
	}
}

package lockcore

import "testing"

// byteChooser takes a history's choices from the fuzzer's input.
type byteChooser struct{ bytes []byte }

func (d *byteChooser) IntN(n int) int {
	if len(d.bytes) == 0 {
		return 0
	}
	first := int(d.bytes[0])
	d.bytes = d.bytes[1:]
	return first % n
}

// FuzzTable turns bytes into a history of commands, and into one with role changes and merges.
// Every step is checked by Table.Check, the model and the trace.
func FuzzTable(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte("acquire, acquire, disconnect, release, acquire, snapshot, tick, tick"))
	f.Add([]byte{2, 4, 4, 1, 3, 0, 0, 1, 4, 0, 1, 1, 1, 3, 2, 1, 4, 0, 1, 1, 99, 3, 1, 1, 3, 80, 2, 9, 1, 7, 98, 5})
	f.Fuzz(func(t *testing.T, bytes []byte) {
		choices := &byteChooser{bytes}
		h := newHistory(choices)
		for len(choices.bytes) > 0 {
			if err := h.step(); err != nil {
				t.Fatal(err)
			}
		}
		if err := h.drain(); err != nil {
			t.Fatal(err)
		}
		if err := newHistory(&byteChooser{bytes}).runInCluster(min(len(bytes)/8, stepsPerHistory)); err != nil {
			t.Fatal(err)
		}
	})
}

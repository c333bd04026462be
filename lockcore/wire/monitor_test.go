package wire

import "testing"

func TestMonitorIsRoundedUpToTheSecond(t *testing.T) {
	for sent, want := range map[string]string{"90000": "90000", "1.001": "2", "2147483648": "2147483648", "off": "off"} {
		var r Request
		err := ParseRequest([]byte("Q#1+monitor="+sent+" job"), &r)
		if got := string(AppendRequest(nil, &r)); err != nil || got != "Q#1+monitor="+want+" job\n" {
			t.Errorf("%s: got %q and %v, want %s", sent, got, err, want)
		}
	}
}

func TestInvalidMonitorIsMalformed(t *testing.T) {
	for _, value := range []string{"", "0", "0.999", "25h", "2147483649", "4294967295"} {
		if err := ParseRequest([]byte("Q+monitor="+value+" job"), new(Request)); err != wantMonitor {
			t.Errorf("%q: got %v", value, err)
		}
	}
}

package limits

import (
	"testing"
)

func TestSlotsLeaveFileReserve(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int]int{
		1:         1,
		256:       128,
		1024:      512,
		8192:      4096,
		20_000:    11_808,
		1_048_576: 917_504,
	} {
		if got := slotsFor(limit); got != want {
			t.Errorf("slotsFor(%d) = %d, want %d", limit, got, want)
		}
	}
}

func TestClientsLeaveSlotsForPeers(t *testing.T) {
	t.Parallel()
	for slots, want := range map[int]int{1: 1, 32: 1, 64: 32, 128: 96, 512: 384, 100_000: 75_000} {
		got := clientsFor(slots)
		if got != want {
			t.Errorf("clientsFor(%d) = %d, want %d", slots, got, want)
		}
		if slots > peerReserve && slots-got < peerReserve {
			t.Errorf("%d slots: got %d for peers, want %d", slots, slots-got, peerReserve)
		}
	}
}

package load

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// contendedName is the prefix of the names of contended workloads.
const contendedName = "contended"

// Workload describes the load of a run.
type Workload struct {
	// Connections ranges from 1 to MaxConns. With several contended keys it is the number per key,
	// and MaxConns limits the total.
	Connections int
	// InFlight is the number of concurrent requests per connection, each for its own key. It ranges
	// from 1 to MaxSlots, and is 1 in contended workloads.
	InFlight int
	// Contended makes the connections compete for shared keys.
	Contended bool
	// Keys is the number of contended keys. Zero means one.
	Keys int
}

// Description is a workload's name and a short explanation.
type Description struct{ Name, Text string }

// Workloads returns the standard workloads.
func Workloads() []Description {
	return []Description{
		{"1x1", "1 connection, 1 request in flight: the round trip"},
		{"8x1", "8 connections, 1 request in flight on each"},
		{"64x1", "64 connections, 1 request in flight on each"},
		{"1x64", "1 connection, 64 requests in flight"},
		{"8x64", "8 connections, 64 requests in flight on each: the greatest rate"},
		{"64x8", "64 connections, 8 requests in flight on each"},
		{"contended64", "64 connections pass one key around: handovers"},
	}
}

// ParseWorkload parses a workload name. NxM is N connections with M requests in flight on each,
// contendedN is N connections that compete for one key, and contendedNxK is N connections for each
// of K keys. MaxConns limits the total of connections, and MaxSlots limits M.
func ParseWorkload(name string) (Workload, error) {
	w, err := parseWorkload(name)
	if err == nil {
		err = w.check()
	}
	if err != nil {
		return Workload{}, fmt.Errorf("workload %q: %w", name, err)
	}
	return w, nil
}

func parseWorkload(name string) (Workload, error) {
	if numbers, ok := strings.CutPrefix(name, contendedName); ok {
		return parseContended(numbers)
	}
	connections, inFlight, _ := strings.Cut(name, "x")
	n, err := parseCount(connections)
	if err != nil {
		return Workload{}, err
	}
	m, err := parseCount(inFlight)
	return Workload{Connections: n, InFlight: m}, err
}

func parseContended(numbers string) (Workload, error) {
	connections, keys, several := strings.Cut(numbers, "x")
	n, err := parseCount(connections)
	w := Workload{Connections: n, InFlight: 1, Contended: true}
	if err != nil || !several {
		return w, err
	}
	if w.Keys, err = parseCount(keys); err == nil && w.Keys == 0 {
		err = errors.New("the number of keys must be at least 1")
	}
	return w, err
}

// parseCount parses digits. Unlike Atoi, it rejects a sign.
func parseCount(digits string) (int, error) {
	n, err := strconv.ParseUint(digits, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("expected NxM, %[1]sN or %[1]sNxK, such as 8x64, %[1]s64 or %[1]s4x100", contendedName)
	}
	return int(n), nil
}

func (w Workload) check() error {
	if w.Connections < 1 || w.Connections > MaxConns {
		return fmt.Errorf("connections must be 1 to %d, got %d", MaxConns, w.Connections)
	}
	if w.InFlight < 1 || w.InFlight > MaxSlots {
		return fmt.Errorf("requests in flight must be 1 to %d, got %d", MaxSlots, w.InFlight)
	}
	if w.Contended && w.InFlight != 1 {
		return fmt.Errorf("a contended workload has one request in flight on each connection, not %d", w.InFlight)
	}
	if w.Keys < 0 || w.Keys > MaxConns || w.Keys > 0 && !w.Contended {
		return fmt.Errorf("contended keys must be 1 to %d, got %d", MaxConns, w.Keys)
	}
	if w.totalConns() > MaxConns {
		return fmt.Errorf("total connections must be at most %d, got %d", MaxConns, w.totalConns())
	}
	return nil
}

// String returns the name that ParseWorkload reads.
func (w Workload) String() string {
	if w.Contended && w.Keys > 0 {
		return fmt.Sprintf("%s%dx%d", contendedName, w.Connections, w.Keys)
	}
	if w.Contended {
		return contendedName + strconv.Itoa(w.Connections)
	}
	return fmt.Sprintf("%dx%d", w.Connections, w.InFlight)
}

func (w Workload) totalConns() int { return w.Connections * max(w.Keys, 1) }

// keyNumber returns the [ConnConfig.Number] of connection i.
func (w Workload) keyNumber(i int) int {
	if w.Contended {
		return i % max(w.Keys, 1)
	}
	return i
}

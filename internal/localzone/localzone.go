// Package localzone makes [time.Local] follow a TZ in the POSIX form, such as JST-9 or
// EST5EDT,M3.2.0,M11.1.0, as date does. Go knows only the names of zone files, and reads anything else as UTC.
package localzone

import (
	"encoding/binary"
	"os"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // Small images have no zone files, and a zone's name takes precedence over a rule.
)

// FollowTZ changes the zone of the whole process. Call it before the flags are parsed, because --until reads the zone.
func FollowTZ() { follow(time.Local, os.Getenv("TZ")) }

func follow(local *time.Location, tz string) {
	rule := strings.TrimSpace(strings.TrimPrefix(tz, ":"))
	isPinned := local == time.UTC // Another plugin can do that.
	if rule == "" || rule == "UTC" || isPinned || local.String() != "UTC" {
		return
	}
	if zone, err := fromRule(rule); err == nil {
		*local = *zone // The pointer must stay, because a timer that a library has started reads it.
	}
}

// fromRule returns the zone of a POSIX rule, or UTC if the rule is invalid. Go reads such a rule only as the
// footer of a zone file (RFC 9636), so fromRule builds a file without transitions.
func fromRule(rule string) (*time.Location, error) {
	const utc = "\x00\x00\x00\x00\x00\x00UTC\x00" // one type of local time, and its abbreviation
	block := append([]byte("TZif2"), make([]byte, 15)...)
	// The header counts two kinds of indicators, leap seconds, transitions, types, and bytes of abbreviations.
	for _, count := range []uint32{0, 0, 0, 0, 1, 4} {
		block = binary.BigEndian.AppendUint32(block, count)
	}
	block = append(block, utc...)

	// A file has its data twice, for times of 32 and of 64 bits.
	return time.LoadLocationFromTZData(rule, slices.Concat(block, block, []byte("\n"+rule+"\n")))
}

package journal

import (
	"errors"
	"fmt"
	"io/fs"
)

// ErrDamaged means that a snapshot is missing or invalid, so reading it again will not help.
var ErrDamaged = errors.New("the snapshot is damaged")

// ReadSnapshot returns the payloads of the last committed snapshot. The journal may be in use.
func ReadSnapshot(dir Dir) (payloads [][]byte, err error) {
	data, err := dir.ReadFile(snapshotFile)
	if err == nil {
		_, payloads, err = parseSnapshot(data)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", dir.Path(snapshotFile), ErrDamaged, err)
	}
	return payloads, nil
}

package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
)

// The causes of a [Damage].
var (
	ErrChecksum     = errors.New("a checksum does not match")
	ErrNotJournal   = errors.New("it is not a journal")
	ErrLaterRelease = errors.New("a later release wrote it")
)

// Contents are the payloads of a journal's records. They are empty if there is no journal.
type Contents struct {
	Snapshot, Log [][]byte
	// Damage is set if records are missing that were complete once. Log has the records before them.
	Damage *Damage
}

// Damage describes a file that cannot be used in full.
type Damage struct {
	Name  string
	Cause error
}

// DamagedSnapshot returns the damage for a journal whose payloads make no sense to the caller.
func DamagedSnapshot(cause error) *Damage { return &Damage{snapshotFile, cause} }

// SetAside keeps the damaged file under another name, so that an operator can examine it. It returns
// the new path. A segment is copied, because its valid records count until the next snapshot.
func (d *Damage) SetAside(dir Dir) (path string, err error) {
	aside := d.Name + ".unreadable"
	if d.Name == snapshotFile {
		return dir.Path(aside), dir.Rename(d.Name, aside)
	}
	return dir.Path(aside), copyFile(dir, d.Name, aside)
}

func copyFile(dir Dir, from, to string) error {
	data, err := dir.ReadFile(from)
	if err != nil {
		return err
	}
	file, err := dir.Open(to)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(data, 0)
	return errors.Join(err, file.Truncate(int64(len(data))), file.Close())
}

// Read reads a journal into memory. It ignores a torn record at the end. An error means that a file
// could not be read, and says nothing about its content.
func Read(dir Dir) (Contents, error) {
	data, err := dir.ReadFile(snapshotFile)
	if errors.Is(err, fs.ErrNotExist) {
		return Contents{}, nil
	}
	if err != nil {
		return Contents{}, err
	}
	first, snapshot, err := parseSnapshot(data)
	if err != nil {
		return Contents{Damage: DamagedSnapshot(err)}, nil
	}
	c := Contents{Snapshot: snapshot}
	err = c.readLog(dir, first)
	return c, err
}

func parseSnapshot(data []byte) (e epoch, payloads [][]byte, err error) {
	body, ok := bytes.CutPrefix(data, []byte(magic))
	if !ok || len(body) < 8 {
		var version int
		if _, err := fmt.Sscanf(string(data[:min(len(data), 2*len(magic))]), magicPrefix+"%d\n", &version); err == nil && version > 1 {
			return e, nil, ErrLaterRelease
		}
		return e, nil, ErrNotJournal
	}
	e = epoch{binary.LittleEndian.Uint32(body), binary.LittleEndian.Uint32(body[4:])}
	payloads, sealed, _ := e.split(body[8:])
	if !sealed {
		return e, nil, ErrChecksum
	}
	return e, payloads, nil
}

// readLog reads the segment of the snapshot's epoch, and the next one if the first is sealed.
func (c *Contents) readLog(dir Dir, first epoch) error {
	var open *Damage // The first segment without a seal. No record may follow its end.
	for _, e := range []epoch{first, first.next()} {
		name := segmentFiles[e.number%2]
		rest, err := dir.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			c.Damage = &Damage{name, fs.ErrNotExist}
			return nil
		}
		if err != nil {
			return err
		}
		if open == nil {
			var payloads [][]byte
			var sealed bool
			payloads, sealed, rest = e.split(rest)
			if c.Log = append(c.Log, payloads...); sealed {
				continue
			}
			open = &Damage{name, ErrChecksum}
		}
		if e.occursIn(rest) {
			c.Damage = open
			return nil
		}
	}
	return nil
}

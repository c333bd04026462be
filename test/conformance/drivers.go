//go:build unix

package conformance

import (
	"errors"
	"slices"
	"sync"
	"time"
)

// Drivers supplies the driver processes of one client. It is safe for concurrent use.
type Drivers struct {
	// Command starts a driver.
	Command []string
	// Reuse lets a process play one scenario after another, each with a new client. Starting an
	// interpreter costs several times as much as a scenario. [Drivers.Close] checks their exits.
	Reuse bool

	mu   sync.Mutex
	idle []*driver
}

// processVerbs are the steps that concern a driver's process, or the variables that it started with.
var processVerbs = []string{"env", "open-env", "fake", "signal", "exit"}

// mayShare reports whether a scenario can share processes with others.
func (ds *Drivers) mayShare(steps []step) bool {
	return ds.Reuse && !slices.ContainsFunc(steps, func(s step) bool { return slices.Contains(processVerbs, s.Verb) })
}

// take returns an idle driver, or nil.
func (ds *Drivers) take() (d *driver) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if len(ds.idle) > 0 {
		d, ds.idle = ds.idle[0], ds.idle[1:]
	}
	return d
}

func (ds *Drivers) put(d *driver) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.idle = append(ds.idle, d)
}

// Close ends the idle drivers. It returns an error unless each exits cleanly within patience.
func (ds *Drivers) Close(patience time.Duration) (err error) {
	for d := ds.take(); d != nil; d = ds.take() {
		p := &play{patience: patience, drivers: map[string]*driver{"": d}}
		err = errors.Join(err, p.dismiss(d), d.checkOutput())
		d.kill()
	}
	return err
}

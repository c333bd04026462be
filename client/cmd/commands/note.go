package commands

import (
	"strings"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func (f *acquireFlags) addNoteFlag() {
	f.set.StringVar(&f.note.Text, "note", "", "one line of `text` that tells others why you hold the lock; at most 512 bytes")
}

// checkNote trims the note, because a CI variable often ends with a line break, and checks the rest.
func (f *acquireFlags) checkNote() error {
	f.note.Text = strings.TrimSpace(f.note.Text)
	if err := wire.CheckNote(f.note.Text); err != nil {
		return cli.UsageErrorf("invalid --note: %w", err)
	}
	return nil
}

// warnIfNoteDropped runs after a grant.
func (r *request) warnIfNoteDropped() {
	if r.flags.note.Dropped.Load() {
		r.connection.sys.PrintStderr("warning: the lock has no note, because the server is too old for notes; upgrade it")
	}
}

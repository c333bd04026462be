package caddymodule

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/replication/revocation"
)

const (
	// crlInterval is how often the files are checked for changes.
	crlInterval = time.Second
	// crlSettleTime is how old a file must be before its modification time is trusted. Two writes
	// within one tick of the file system's clock get the same time.
	crlSettleTime = 2 * time.Second
)

// revocations loads the files in crl_file and reloads them when they change. After App.Start, only
// the watch goroutine uses it.
type revocations struct {
	files []*crlFile
	// trusted are the CAs against which the listeners verify client certificates.
	trusted []*x509.CertPool
	log     *zap.Logger
	// overdue holds the out-of-date lists that have been logged.
	overdue map[revocation.Overdue]bool
}

// crlFile is one watched file with its last valid contents.
type crlFile struct {
	path   string
	parsed *revocation.File
	sum    [sha256.Size]byte
	// info is from the last read. If it is nil, the next check reads the file again.
	info os.FileInfo
	// failures counts consecutive failed loads.
	failures int
}

// readRevocations reads the files. It returns nil if paths is empty.
func readRevocations(repl *caddy.Replacer, paths []string) (*revocations, error) {
	if len(paths) == 0 {
		return nil, nil
	}
	r := &revocations{overdue: make(map[revocation.Overdue]bool)}
	for _, path := range paths {
		path, err := expand(repl, "crl_file", path)
		if err != nil {
			return nil, err
		}
		f := &crlFile{path: path}
		if _, err := f.read(time.Now()); err != nil {
			return nil, err
		}
		r.files = append(r.files, f)
	}
	return r, nil
}

// read reads the file if it may have changed, and reports whether it has.
func (f *crlFile) read(now time.Time) (changed bool, err error) {
	info, err := os.Stat(f.path)
	switch {
	case err != nil:
		return false, fmt.Errorf("cannot read crl_file: %w; name a file that caddy can read", err)
	case !info.Mode().IsRegular():
		return false, fmt.Errorf("crl_file names %s, which is not a regular file; name the file that holds the list", f.path)
	case f.info != nil && os.SameFile(info, f.info) && info.ModTime().Equal(f.info.ModTime()) && info.Size() == f.info.Size():
		return false, nil
	}
	data, err := os.ReadFile(f.path)
	if err != nil {
		return false, fmt.Errorf("cannot read crl_file: %w; give caddy permission to read it", err)
	}
	sum := sha256.Sum256(data)
	if changed = f.parsed == nil || sum != f.sum; changed {
		parsed, err := revocation.Parse(f.path, data)
		if err != nil {
			return false, fmt.Errorf("crl_file names %s, which %w", f.path, err)
		}
		f.parsed, f.sum = parsed, sum
	}
	f.info = info
	if now.Sub(info.ModTime()).Abs() < crlSettleTime {
		f.info = nil
	}
	return changed, nil
}

// lists combines the lists in all files. It fails unless a trusted CA signed each of them.
func (r *revocations) lists() (*revocation.Lists, error) {
	files := make([]*revocation.File, len(r.files))
	for i, f := range r.files {
		files[i] = f.parsed
	}
	lists, err := revocation.New(files, r.trusted)
	if err != nil {
		return nil, fmt.Errorf("crl_file %w", err)
	}
	return lists, nil
}

// watch calls apply whenever the lists change, until ctx is done.
func (r *revocations) watch(ctx context.Context, lists *revocation.Lists, apply func(*revocation.Lists)) {
	ticker := time.NewTicker(crlInterval)
	defer ticker.Stop()
	for {
		r.warnOfOverdue(lists)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if changed := r.reload(); changed != nil {
			lists = changed
			apply(lists)
		}
	}
}

// reload returns the new lists, or nil if no file has a valid change.
func (r *revocations) reload() (reloaded *revocation.Lists) {
	for _, f := range r.files {
		before := *f
		changed, err := f.read(time.Now())
		if err == nil && (changed || f.failures > 1) {
			var lists *revocation.Lists
			if lists, err = r.lists(); err == nil {
				reloaded = lists
				r.log.Info("reloaded the certificate revocation lists",
					zap.String("event", "crl-read"), zap.String("file", f.path), zap.String("lists", lists.Digest()))
			}
		}
		if err == nil {
			f.failures = 0
			continue
		}
		*f = before
		f.info = nil
		// Ignore the first failure, because the file may be partly written.
		if f.failures++; f.failures == 2 {
			r.log.Warn("cannot load a changed crl_file: its previous contents stay in effect; replace it before the next start",
				zap.String("event", "crl-not-read"), zap.String("file", f.path), zap.Error(err))
		}
	}
	return reloaded
}

// warnOfOverdue warns once about each list that is past its next update.
func (r *revocations) warnOfOverdue(lists *revocation.Lists) {
	for _, list := range lists.Overdue(time.Now()) {
		if r.overdue[list] {
			continue
		}
		r.overdue[list] = true
		r.log.Warn("a certificate revocation list is out of date but stays in effect; put the CA's latest list into crl_file",
			zap.String("event", "crl-overdue"), zap.String("authority", list.Authority), zap.Time("next_update", list.Since))
	}
}

// prepareCRLs verifies the lists and gives them to the app. The returned function starts watching
// the files.
func (a *App) prepareCRLs() (watch func(), err error) {
	r := a.crls
	if r == nil {
		return func() {}, nil
	}
	for _, trust := range a.tls.clientCAs() {
		r.trusted = append(r.trusted, trust.Pool)
	}
	r.trusted = append(r.trusted, listeners.HTTPTrustPools(a.ctx)...)
	lists, err := r.lists()
	if err != nil {
		return nil, err
	}
	r.log = a.settings.log
	a.lists.Store(lists)
	h := a.host // Cleanup clears the field, perhaps while a list is being read.
	return func() {
		go r.watch(a.ctx, lists, func(lists *revocation.Lists) { h.setRevoked(a, lists) })
	}, nil
}

package caddymodule

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/revocation"
)

const (
	// crlInterval is how often it is looked whether a file of crl_file has changed.
	crlInterval = time.Second
	// crlSettled is how long before it was read a file was written last, if it is not read again
	// to make sure: what is written within the same tick of the disk's clock cannot be told apart.
	crlSettled = 2 * time.Second
)

// revocations are the files of crl_file. They belong to the start of their app, and then to watch.
type revocations struct {
	files []*crlFile
	// trusted are the authorities that clients' certificates are verified against.
	trusted []*x509.CertPool
	log     *zap.Logger
	// overdue are the lists that the operator was told of.
	overdue map[revocation.Overdue]bool
}

// crlFile is one of them, and what counts of it: what it had when it was last read whole.
type crlFile struct {
	path   string
	parsed *revocation.File
	sum    [sha256.Size]byte
	// info is of the last reading; nil if the file is to be read anew.
	info os.FileInfo
	// failures are how often in a row it could not be read.
	failures int
}

// readRevocations reads the files. An error says what to write instead.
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
	if changed = f.parsed == nil || !bytes.Equal(sum[:], f.sum[:]); changed {
		parsed, err := revocation.Parse(f.path, data)
		if err != nil {
			return false, fmt.Errorf("crl_file names %s, which %w", f.path, err)
		}
		f.parsed, f.sum = parsed, sum
	}
	f.info = info
	if now.Sub(info.ModTime()).Abs() < crlSettled {
		f.info = nil
	}
	return changed, nil
}

// lists returns those of all files, if trusted authorities have signed them.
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

// watch has lists count that have changed, until ctx is over.
func (r *revocations) watch(ctx context.Context, lists *revocation.Lists, count func(*revocation.Lists)) {
	ticker := time.NewTicker(crlInterval)
	defer ticker.Stop()
	for {
		r.warnOfOverdue(lists)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if changed := r.renew(); changed != nil {
			lists = changed
			count(lists)
		}
	}
}

// renew reads the files that have changed. It returns nil if nothing has that counts.
func (r *revocations) renew() (renewed *revocation.Lists) {
	for _, f := range r.files {
		before := *f
		changed, err := f.read(time.Now())
		if err == nil && (changed || f.failures > 1) {
			var lists *revocation.Lists
			if lists, err = r.lists(); err == nil {
				renewed = lists
				r.log.Info("reloaded the certificate revocation lists", zap.String("event", "crl-read"), zap.String("file", f.path), zap.String("lists", lists.Digest()))
			}
		}
		if err == nil {
			f.failures = 0
			continue
		}
		*f = before
		f.info = nil
		// The first time it may be about to be written.
		if f.failures++; f.failures == 2 {
			r.log.Warn("cannot load a changed crl_file: its previous contents stay in effect",
				zap.String("event", "crl-not-read"), zap.String("file", f.path), zap.Error(err))
		}
	}
	return renewed
}

// warnOfOverdue tells the operator, once, of each list that its authority should have replaced.
func (r *revocations) warnOfOverdue(lists *revocation.Lists) {
	for _, late := range lists.Overdue(time.Now()) {
		if r.overdue[late] {
			continue
		}
		r.overdue[late] = true
		r.log.Warn("a certificate revocation list is out of date but stays in effect; put the CA's latest list into crl_file",
			zap.String("event", "crl-overdue"), zap.String("authority", late.Authority), zap.Time("next_update", late.Since))
	}
}

// startRevocations has the lists of crl_file count from the start on.
func (a *App) startRevocations() (begin func(), err error) {
	r := a.revocations
	if r == nil {
		return func() {}, nil
	}
	lists, err := r.lists()
	if err != nil {
		return nil, err
	}
	r.log = a.settings.log
	a.settings.options.Revoked = lists
	h := a.host // Cleanup clears the field, perhaps while a list is being read.
	return func() {
		go r.watch(a.ctx, lists, func(lists *revocation.Lists) { h.revoke(a, lists) })
	}, nil
}

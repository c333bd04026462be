//go:build unix

package caddymodule

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// nameOwner adds to a denied access who owns the file, or the directory that hides it. The usual
// cause is one run as root.
func nameOwner(err error) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) {
		return err
	}
	for path := denied.Path; path != filepath.Dir(path); path = filepath.Dir(path) {
		if info, statErr := os.Stat(path); statErr == nil {
			owner, advice := int(info.Sys().(*syscall.Stat_t).Uid), "give the data directory and all its files to that user"
			if owner == os.Geteuid() {
				advice = "check its mode, its attributes and the system's security policy"
			}
			return fmt.Errorf("%w; %s belongs to %s and has the mode %s, and caddy runs as %s; %s",
				err, path, userName(owner), info.Mode().Perm(), userName(os.Geteuid()), advice)
		}
	}
	return err
}

func userName(id int) string {
	if u, err := user.LookupId(strconv.Itoa(id)); err == nil {
		return u.Username
	}
	return "user " + strconv.Itoa(id)
}

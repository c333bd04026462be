//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package fence_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/caddylock/caddylock/client/fence"
)

// writeFenced replaces the data of the file at path, unless the file was written with a greater
// token.
//
// The token is the file's first line, so one rename changes both, and they stay consistent after a
// crash. If the format allows no such line, keep the token in a second file and write that one
// first. A crash in between then rejects too many writes, but never too few.
//
// An exclusive lock on a sibling file makes the comparison and the write atomic. The kernel
// releases it if the process dies. It excludes only processes on this machine, and does not work on
// every network file system.
func writeFenced(path string, token uint64, data []byte) error {
	unlock, err := flock(path + ".lock")
	if err != nil {
		return err
	}
	defer unlock()
	greatest, _, err := readFenced(path)
	if err != nil {
		return err
	}
	if token < greatest {
		return &fence.StaleError{Resource: filepath.Base(path), Token: token, Greatest: greatest}
	}
	return replace(path, fmt.Appendf(nil, "%d\n%s", token, data))
}

// readFenced returns token 0 if the file does not exist. A file without a valid token is an error,
// because treating it as new would admit stale writers.
func readFenced(path string) (token uint64, data []byte, err error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil, nil
	}
	if err != nil {
		return 0, nil, err
	}
	line, data, _ := bytes.Cut(content, []byte("\n"))
	token, err = fence.ParseToken(string(line))
	return token, data, err
}

// replace atomically and durably replaces the content of the file at path.
func replace(path string, content []byte) error {
	temp := path + ".new" // a fixed name is safe under the file lock
	file, err := os.Create(temp)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	err = errors.Join(err, file.Sync(), file.Close())
	if err != nil {
		return err
	}
	if err := os.Rename(temp, path); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func flock(path string) (unlock func(), err error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return func() { _ = file.Close() }, nil
}

// This guard protects a file that several processes on one machine write. It survives restarts and
// crashes.
func Example_file() {
	dir, err := os.MkdirTemp("", "fence")
	if err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, "report.csv")

	fmt.Println(writeFenced(path, 33, []byte("first")))
	fmt.Println(writeFenced(path, 34, []byte("second")))
	fmt.Println(writeFenced(path, 33, []byte("late")))
	token, data, err := readFenced(path)
	fmt.Println(token, string(data), err)
	// Output:
	// <nil>
	// <nil>
	// stale fencing token 33 for "report.csv": it has seen 34
	// 34 second <nil>
}

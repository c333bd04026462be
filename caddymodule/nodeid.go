package caddymodule

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication/journal"
)

// nodeName is part of the node's storage keys and file names. Changing it would orphan existing
// state files.
const nodeName = "node"

// nodeFile returns the path of one of the node's files in Caddy's data directory.
func nodeFile(suffix string) string {
	return filepath.Join(caddy.AppDataDir(), "lock", nodeName+suffix)
}

// journalDir returns the journal's directory. It is local even if Caddy has another storage.
func journalDir() string { return filepath.Join(caddy.AppDataDir(), "lock", "journal") }

// historyDir returns the history's directory, which is local too.
func historyDir() string { return filepath.Join(caddy.AppDataDir(), "lock", "history") }

var validNodeID = regexp.MustCompile(`^[A-Z2-7]{26,}$`)

// loadNodeID returns the ID that separates this node's keys from other nodes' keys in a shared
// storage, creating it on first use. Call takeFileLock first.
//
// Caddy's instance ID is unsuitable, because on the first start several modules can each create
// one, and the last one wins.
func loadNodeID(isPrivate bool) (string, error) {
	path := nodeFile(".id")
	id, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return createNodeID(path, isPrivate)
	}
	if err != nil {
		return "", fmt.Errorf("reading the node ID: %w", err)
	}
	if !validNodeID.Match(id) {
		return "", fmt.Errorf("the node ID in %s is corrupt; restore the file, or delete it to go on with the journal alone", path)
	}
	return string(id), nil
}

// createNodeID writes a new ID to the disk. A private node can do without the file. Its next start then has another
// ID, and goes on with the journal alone.
func createNodeID(path string, isPrivate bool) (string, error) {
	id := rand.Text()
	err := journal.WriteFile(journal.OSDir(filepath.Dir(path)), filepath.Base(path), []byte(id))
	if err != nil && !isPrivate {
		return "", fmt.Errorf("writing the node ID: %w", err)
	}
	return id, nil
}

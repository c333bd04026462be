package command

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"

	"github.com/caddyserver/caddy/v2"
)

// An archive carries the monitored jobs, because a job that the node has forgotten raises no alert. Unlike the
// locks, they can be merged with newer ones. So the import gives their files the names that package store
// merges at a node's next start.

// jobFiles matches a node's file of monitored jobs in an archive.
var jobFiles = regexp.MustCompile(`^caddylock/[A-Z2-7]{26,}/node/last-grants$`)

const importedJobs = "imported-grants"

// exportJobs leaves the names as they are.
func exportJobs([]*archivedFile) {}

// importJobs addresses each file to the node that wrote it, because several clusters may share a storage. If the
// archive has only one, and its node is not this machine's, that node's successor has another ID. The file then
// goes to the next node that starts.
func importJobs(files []*archivedFile) {
	// A machine on which no node has run has no ID.
	localID, _ := os.ReadFile(filepath.Join(caddy.AppDataDir(), "lock", "node.id"))
	for _, file := range files {
		dir := path.Dir(file.header.Name)
		if len(files) == 1 && dir != "caddylock/"+string(localID)+"/node" {
			dir = "caddylock"
		}
		file.header.Name = path.Join(dir, importedJobs)
	}
	if len(files) > 0 {
		fmt.Fprintln(os.Stderr, "The lock node adds the archive's monitored jobs to its own at its next start.")
	}
}

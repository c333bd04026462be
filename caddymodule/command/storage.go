package command

import (
	"archive/tar"
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"

	"github.com/spf13/cobra"
)

// By default Caddy's storage is its data directory, so "caddy storage" would copy the node's files along with
// the certificates. An import would then take the node back to the time of the export: it would grant held keys
// again, and in a quorum forget its votes. That harms a new machine too, so no archive may carry these files.
//
// Both commands filter their archive. The import does so because other builds have made archives, and the
// export because other builds may read them. Only the monitored jobs pass, as storagejobs.go describes.

// nodeFiles matches the node's files in an archive. They lie deeper if the storage contains the data directory.
var nodeFiles = regexp.MustCompile(`(^|/)(lock/(node\.|journal/|history/)|caddylock/[A-Z2-7]{26,}/)`)

// storageCommand is Caddy's implementation of an export or an import.
type storageCommand func() error

// filterStorageArchives keeps the node's files out of "caddy storage export" and "caddy storage import".
func filterStorageArchives(root *cobra.Command) {
	redirect(root, "export", "output", exportTo)
	redirect(root, "import", "input", importFrom)
}

// redirect points a storage command at a standard stream, and lets filtered connect that stream to the file
// that the user has named.
func redirect(root *cobra.Command, name, flag string, filtered func(file string, run storageCommand) error) {
	command, _, err := root.Find([]string{"storage", name})
	if err != nil || command.Name() != name {
		return
	}

	run := command.RunE
	command.RunE = func(cmd *cobra.Command, args []string) error {
		file := cmd.Flag(flag).Value.String()
		if file == "" {
			return run(cmd, args) // Caddy asks for the flag.
		}
		if err := cmd.Flags().Set(flag, "-"); err != nil {
			return err
		}
		return filtered(file, func() error { return run(cmd, args) })
	}
}

func exportTo(file string, run storageCommand) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	stdout := os.Stdout
	os.Stdout = w
	defer func() { os.Stdout = stdout }()

	exported := make(chan error, 1)
	go func() {
		defer func() { _ = w.Close() }()
		exported <- run()
	}()
	written := writeArchive(file, stdout, bufio.NewReader(r))
	_, _ = io.Copy(io.Discard, r) // A broken pipe would hide the cause of a failure.
	return cmp.Or(<-exported, written, r.Close())
}

// writeArchive leaves an existing file alone if the export fails before its first byte.
func writeArchive(file string, stdout io.Writer, from *bufio.Reader) error {
	if _, err := from.Peek(1); err != nil {
		return err
	}
	if file == "-" {
		return copyWithoutNode(stdout, from, exportJobs)
	}

	to, err := os.Create(file)
	if err != nil {
		return fmt.Errorf("opening the output file: %w", err)
	}
	return errors.Join(copyWithoutNode(to, from, exportJobs), to.Close())
}

func importFrom(file string, run storageCommand) error {
	from := os.Stdin
	if file != "-" {
		opened, err := os.Open(file)
		if err != nil {
			return fmt.Errorf("opening the input file: %w", err)
		}
		defer func() { _ = opened.Close() }()
		from = opened
	}

	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	stdin := os.Stdin
	os.Stdin = r
	defer func() { os.Stdin = stdin }()

	failed := make(chan error, 1)
	go func() {
		defer func() { _ = w.Close() }()
		if err := copyWithoutNode(w, from, importJobs); err != nil {
			failed <- err
			_, _ = w.WriteString("?") // Otherwise Caddy would see a complete archive, and report success.
		}
	}()
	err = run()
	select {
	case cause := <-failed:
		return cause
	default:
		return err
	}
}

// copyWithoutNode copies an archive, except for the node's files. It tells the user if it has met any. The files
// of monitored jobs come last, under the names that nameJobs gives them.
func copyWithoutNode(to io.Writer, from io.Reader, nameJobs func([]*archivedFile)) error {
	in, out := tar.NewReader(from), tar.NewWriter(to)
	var jobs []*archivedFile
	told := false
	for {
		header, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("reading the archive: %w", err)
		}

		name := path.Clean(filepath.ToSlash(header.Name))
		hasJobs := jobFiles.MatchString(name)
		if nodeFiles.MatchString(name) && !hasJobs {
			if !told {
				fmt.Fprintln(os.Stderr, "Leaving out the lock node's files, except for its monitored jobs. To move its locks, stop the node and move its data directory.")
			}
			told = true
			continue
		}

		file := &archivedFile{header: header}
		file.content, err = io.ReadAll(in)
		if err != nil {
			return fmt.Errorf("copying %s: %w", header.Name, err)
		}
		if hasJobs {
			header.Name = name
			jobs = append(jobs, file)
		} else if err := file.writeTo(out); err != nil {
			return err
		}
	}

	nameJobs(jobs)
	for _, file := range jobs {
		if err := file.writeTo(out); err != nil {
			return err
		}
	}
	return out.Close()
}

// archivedFile is read whole, as Caddy does, so that a damaged archive passes on no part of one.
type archivedFile struct {
	header  *tar.Header
	content []byte
}

func (f *archivedFile) writeTo(out *tar.Writer) error {
	err := out.WriteHeader(f.header)
	if err == nil {
		_, err = out.Write(f.content)
	}
	if err := cmp.Or(err, out.Flush()); err != nil {
		return fmt.Errorf("copying %s: %w", f.header.Name, err)
	}
	return nil
}

package supervisor

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// LookUp finds a command as a shell would, with a shell's exit codes.
func LookUp(name string) (path string, err error) {
	path, err = Find(name)
	switch {
	case err == nil:
		return path, checkEnvInterpreter(name, path)
	case errors.Is(err, exec.ErrDot): // only on Windows
		return "", cli.ExitErrorf(cli.ExitNotFound, `%q was found only by a relative path; write .\%s`, name, path)
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return "", cli.ExitErrorf(cli.ExitNotFound, "command %q was not found", name)
	default:
		return "", cli.ExitErrorf(cli.ExitNoExec, "command %q cannot be executed: %w", name, rootCause(err))
	}
}

// Find searches PATH like a shell. [exec.LookPath] alone would reject a relative folder such as .venv/bin,
// and would shorten link/../bin to bin, which is another folder. Windows keeps that search, because it
// includes the current directory even if the user has not asked for that.
func Find(name string) (path string, err error) {
	if runtime.GOOS == "windows" || strings.Contains(name, "/") {
		return exec.LookPath(name)
	}

	for _, folder := range filepath.SplitList(os.Getenv("PATH")) {
		if !filepath.IsAbs(folder) {
			folder = "./" + folder // A script's interpreter would take a path such as -x/job for an option.
		}
		if path, err := exec.LookPath(strings.TrimSuffix(folder, "/") + "/" + name); err == nil {
			return path, nil
		}
	}
	return "", exec.ErrNotFound
}

// envShebang matches a first line such as "#!/usr/bin/env python3" or "#!/usr/bin/env -S deno run".
// It does not match lines with other options, variables or quotes, which only env can interpret.
const envShebang = `^#![ \t]*(?:/usr)?/bin/env[ \t]+(?:([\w/][^=]*?)[ \t]*$|-S[ \t]*(\w[\w.+-]*)(?:\s|$))`

// checkEnvInterpreter fails if the script at path has env look for an interpreter that is not in
// PATH. Such a script would start, and its exit code 127 would not prove that it did no work.
func checkEnvInterpreter(name, path string) error {
	match := regexp.MustCompile(envShebang).FindSubmatch(firstLine(path))
	if match == nil || os.Getenv("PATH") == "" || runtime.GOOS == "windows" {
		return nil
	}
	interpreter := string(match[1]) + string(match[2])
	if runtime.GOOS != "linux" { // Linux passes the rest of the line as one word.
		interpreter = strings.Fields(interpreter)[0]
	}
	if _, err := Find(interpreter); errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return startError(name, path, fs.ErrNotExist)
	}
	return nil
}

// rootCause returns the innermost error. The wrapping errors only repeat the command's name.
func rootCause(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

// maxFirstLine exceeds the longest shebang line that any system accepts.
const maxFirstLine = 512

// firstLine returns the first line of a file, or nil if it cannot be read.
func firstLine(path string) []byte {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }()
	text := make([]byte, maxFirstLine)
	n, _ := io.ReadFull(file, text)
	line, _, _ := bytes.Cut(text[:n], []byte("\n"))
	return line
}

// isScript reports whether the file is readable text, using the same heuristic as shells.
func isScript(path string) bool {
	line := firstLine(path)
	return line != nil && !bytes.Contains(line, []byte{0})
}

// startError explains why the command name, found at path, did not start.
func startError(name, path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return cli.ExitErrorf(cli.ExitNotFound, "command %q cannot be executed: %s", name, missingInterpreter(path))
	case errors.Is(err, syscall.ENOEXEC) && firstLine(path) == nil:
		return cli.ExitErrorf(cli.ExitNoExec, "command %q cannot be executed: it is not readable", name)
	case errors.Is(err, syscall.ENOEXEC):
		return cli.ExitErrorf(cli.ExitNoExec, "command %q cannot be executed: it is a program for another system or processor", name)
	}
	return cli.ExitErrorf(cli.ExitNoExec, "command %q cannot be executed: %w", name, rootCause(err))
}

// missingInterpreter explains why executing an existing file failed with ENOENT.
func missingInterpreter(path string) string {
	interpreter, isScript := bytes.CutPrefix(firstLine(path), []byte("#!"))
	switch {
	case !isScript:
		return "it was removed, or the loader that it needs is not installed"
	case bytes.HasSuffix(interpreter, []byte("\r")):
		return "its lines end with a carriage return; convert it to Unix line endings"
	}
	return fmt.Sprintf("its interpreter %q was not found", bytes.TrimSpace(interpreter))
}

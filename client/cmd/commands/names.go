package commands

import (
	"cmp"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
)

// defaultName returns the name of a client that runs program, such as "alice-train". It leaves root out,
// because that names no person.
func defaultName(getenv func(string) string, program string) string {
	if !isName(program) { // A job should not fail over the name of its file.
		program = strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	}

	person := cmp.Or(getenv("SUDO_USER"), getenv("USER"), getenv("LOGNAME"), getenv("USERNAME"))
	if person == "" {
		person = accountName()
	}
	if person == "root" || !isName(person) {
		return program
	}
	return person + "-" + program
}

// accountName returns the name of this process's user, or "" if it has none.
func accountName() string {
	account, err := user.Current()
	if err != nil {
		return ""
	}
	return account.Username
}

// programOf returns the file name of a command. For "sh -c SCRIPT", it is the program with which the script
// begins. A word counts only if such a program exists, because the name is public and a script can hold secrets.
func programOf(argv []string) string {
	name := filepath.Base(argv[0])
	if len(argv) < 3 || argv[1] != "-c" || !strings.HasSuffix(name, "sh") {
		return name
	}

	for word := range strings.FieldsSeq(argv[2]) {
		if word == "exec" || strings.Contains(word, "=") {
			continue
		}
		word = strings.TrimSuffix(word, ";")
		if _, err := exec.LookPath(word); err != nil {
			return name
		}
		return filepath.Base(word)
	}
	return name
}

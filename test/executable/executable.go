// Package executable writes programs that a test then runs.
package executable

import (
	"os"
	"syscall"
)

// Write creates an executable file that can be run at once.
//
// With [os.WriteFile], a process that a parallel test forks at that moment inherits the open file.
// Running the file then fails with "text file busy" until that process has called exec.
func Write(path, content string) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, []byte(content), 0o755) // #nosec G306 -- some tests run it as another user
}

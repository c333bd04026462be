//go:build unix

package conformance

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
)

func (p *play) chmod(s step) error {
	args, err := p.args(s, 2, 2)
	if err != nil {
		return err
	}
	mode, err := strconv.ParseUint(args[0], 8, 9)
	if err != nil {
		return fmt.Errorf("%q is not an octal mode", args[0])
	}
	if filepath.Dir(args[1]) != p.dir {
		return fmt.Errorf("%s is not a file of this scenario", args[1])
	}
	return os.Chmod(args[1], fs.FileMode(mode))
}

//go:build !linux && !darwin && !windows

package env

import "errors"

func readBootID() ([]byte, error) { return nil, errors.ErrUnsupported }

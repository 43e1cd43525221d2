package loopdev

import (
	"errors"
	"os"
)

// Attach only lets the package compile on macOS, where Available returns an error.
func Attach(string, Mode) (device string, f *os.File, err error) {
	return "", nil, errors.ErrUnsupported
}

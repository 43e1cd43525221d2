package slowdisk

import "errors"

// serve only lets the package compile on macOS, where Available returns an error.
func serve(string, int64) error { return errors.ErrUnsupported }

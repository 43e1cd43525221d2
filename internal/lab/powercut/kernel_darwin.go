package powercut

import "errors"

// This file only lets the package compile on macOS, where Available returns an error.

func (*Disk) mountLocked() error { return errors.ErrUnsupported }

func detach(string) error { return errors.ErrUnsupported }

func allocate(int, int64, int64) error { return errors.ErrUnsupported }

package faultfs

import "errors"

// This file only lets the package compile on macOS, where Available returns an error.

const openDirect, allocateKeepSize, unmountDetach = 0, 0, 0

func mountFUSE(_, _, _ string) error { return errors.ErrUnsupported }

func syncData(int) error { return errors.ErrUnsupported }

package faultnet

import (
	"errors"
	"os"
)

// This file only lets the package compile on macOS, where Available returns an error.

func within(string, func() error) error { return errors.ErrUnsupported }

func openPort(_, _ string) (*os.File, error) { return nil, errors.ErrUnsupported }

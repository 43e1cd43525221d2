//go:build !linux || portable

package pebble

import "errors"

// Only Linux can restrict a read to the page cache. Elsewhere, tables use blocking reads, and time them.

func readCached(int, []byte, int64) (int, error) { return 0, errors.ErrUnsupported }

func startRead(int, int64, int) {}

//go:build amd64 || arm64

package prefetch

import "unsafe"

// line is one instruction. Go has no function for it outside its runtime.
//
//go:noescape
func line(p unsafe.Pointer)

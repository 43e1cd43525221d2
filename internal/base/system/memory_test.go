package system_test

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/katakv/katakv/internal/base/system"
)

// A wrong unit would be off by a factor of 1,024.
func TestMemoryIsInBytes(t *testing.T) {
	const touched = 64 << 20
	data := bytes.Repeat([]byte{1}, touched)
	if peak, total := system.PeakResidentBytes(), system.MemoryBytes(); peak < touched/2 || peak > total {
		t.Errorf("got a peak of %d bytes on a machine with %d, after using %d", peak, total, touched)
	}
	runtime.KeepAlive(data)
}

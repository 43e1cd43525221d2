//go:build !portable

package daemon

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

const testHeapBytes = 256 << 20

// The runtime clears memory that it has freed but not returned to the kernel. Here that applies to the whole range,
// which is the worst case for growOnHugePages.
func TestGrowOnHugePagesKeepsMemoryFree(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // or the runtime returns free memory in the background
	// The runtime may have cleared this allocation, too. It must not be resident when the measurement begins.
	if err := unix.Madvise(make([]byte, testHeapBytes), unix.MADV_DONTNEED); err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
		t.Skipf("cannot reset the peak resident memory: %v", err)
	}

	before := peakResidentBytes(t)
	growOnHugePages(testHeapBytes)
	if grown := peakResidentBytes(t) - before; grown > testHeapBytes/4 {
		t.Errorf("peak resident memory grew by %d MiB for a heap of %d MiB", grown>>20, testHeapBytes>>20)
	}
}

func TestGrowOnHugePagesMarksTheHeap(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		t.Skip("the kernel has no transparent huge pages")
	}
	growOnHugePages(testHeapBytes)
	later := make([]byte, testHeapBytes/8)
	if flags := mappingFlags(t, &later[len(later)-1]); !strings.Contains(flags, " hg") {
		t.Errorf("a later allocation is not marked for huge pages: %s", flags)
	}
}

func peakResidentBytes(t *testing.T) int {
	t.Helper()
	status, err := os.ReadFile("/proc/self/status")
	match := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(status)
	if match == nil {
		t.Fatalf("no peak resident memory in %q: %v", status, err)
	}
	kib, _ := strconv.Atoi(string(match[1]))
	return kib << 10
}

// mappingFlags returns the kernel's flags for the mapping that contains p.
func mappingFlags(t *testing.T, p *byte) string {
	t.Helper()
	mappings, err := os.ReadFile("/proc/self/smaps")
	address, inside := uintptr(unsafe.Pointer(p)), false
	for line := range strings.Lines(string(mappings)) {
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err == nil {
			inside = start <= address && address < end
		} else if inside && strings.HasPrefix(line, "VmFlags:") {
			return line
		}
	}
	t.Fatalf("no mapping contains %#x: %v", address, err)
	return ""
}

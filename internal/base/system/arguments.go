package system

import (
	"strings"
	"unsafe"
)

// HideArgument overwrites a substring of an element of os.Args with asterisks, also for tools such as ps. The runtime
// does not copy the arguments: they are the memory that the kernel shows. Clone what is still needed first.
func HideArgument(part string) {
	copy(unsafe.Slice(unsafe.StringData(part), len(part)), strings.Repeat("*", len(part)))
}

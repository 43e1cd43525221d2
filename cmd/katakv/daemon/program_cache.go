package daemon

import (
	"context"
	"debug/elf"
	"io"
	"os"
	"time"

	"github.com/katakv/katakv/internal/node"
)

// While a node writes more tables than fit in memory, the kernel evicts the pages of the program that run seldom. The
// next use of one waits behind the queued writes, and a garbage collection then stops the whole process for that long:
// other nodes take it for failed. Containers may not lock that much memory, so the node rereads its program instead.

// rereadInterval is shorter than such a load takes to replace the page cache of a small container.
const rereadInterval = 2 * time.Second

// keepProgramCached runs until ctx ends. memoryBytes is the node's memory.
func keepProgramCached(ctx context.Context, n *node.Node, memoryBytes int64) {
	path, err := os.Executable()
	if err != nil {
		return
	}
	program, err := elf.Open(path) // it stays the running program if an upgrade replaces the file
	if err != nil {
		return // not on Linux
	}
	defer func() { _ = program.Close() }() // it was only read
	for before := int64(0); n.Doze.Sleep(ctx.Done(), rereadInterval); {
		stateBytes, clusterMap := n.StateBytes(), n.Topology().Map
		churns := stateBytes > memoryBytes && stateBytes != before
		if churns && clusterMap != nil && len(clusterMap.Nodes) > 1 {
			readSegments(program)
		}
		before = stateBytes
	}
}

// readSegments reads the parts of a program that are mapped into memory.
func readSegments(program *elf.File) {
	for _, segment := range program.Progs {
		if segment.Type == elf.PT_LOAD {
			_, _ = io.Copy(io.Discard, segment.Open()) // only an optimization
		}
	}
}

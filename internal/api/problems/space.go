package problems

import (
	"fmt"

	"github.com/katakv/katakv/internal/base/bytesize"
	"github.com/katakv/katakv/internal/base/english"
)

// addSpace is the advice for replicas that fit on no disk.
const addSpace = "Add a node, enlarge the disks, or delete data. The moves then begin by themselves."

// DescribeMissingSpace says how many replica moves wait for disk space, and how much they need.
func DescribeMissingSpace(moves int, bytes int64) string {
	return fmt.Sprintf("%s %s for disk space: about %s is missing", english.Count(moves, "replica move"),
		english.Plural(moves, "waits", "wait"), bytesize.Approximate(bytes))
}

// movesLackSpace reports the moves that no node has the space for, or returns nil. While others run, the figure is too
// high: their copies count in full, although a part of them is on the disks already.
func movesLackSpace(c *cluster) *Problem {
	if !c.Moves.allWait() {
		return nil
	}
	return &Problem{
		Summary: DescribeMissingSpace(c.Moves.Waiting, c.Moves.MissingBytes),
		Cause: "No node that may hold these replicas has room for them besides its reserve and a margin for growth. " +
			"Both grow with a disk, so add up to half as much again.",
		Risk:   "Lost replicas are not rebuilt, and drains do not finish.",
		Action: addSpace,
	}
}

func (m Moves) allWait() bool { return m.Waiting > 0 && m.Running == 0 }

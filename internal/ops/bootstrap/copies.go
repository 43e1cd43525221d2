package bootstrap

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// compareCopies returns the conflict of nodes that have copies of one volume, and says which has the latest writes.
// That needs an answer from each peer, and none from a copy that may still accept writes.
func compareCopies(self candidate, others []candidate, peers []string) *ConflictError {
	copies := []candidate{self}
	var names, unknown []string
	for _, c := range others {
		if c.status.Cluster == self.status.Cluster && c.status.Node == self.status.Node {
			copies, names = append(copies, c), append(names, c.peer)
		}
	}
	for _, peer := range peers {
		isPeer := func(c candidate) bool { return c.peer == peer }
		silent := peer != self.peer && !slices.ContainsFunc(others, isPeer)
		at := slices.IndexFunc(copies, isPeer)
		if silent || at >= 0 && !copies[at].reportsLastWrite() {
			unknown = append(unknown, peer)
		}
	}
	text := fmt.Sprintf("this node and %s have copies of one volume", strings.Join(names, " and "))
	if unknown != nil || !self.reportsLastWrite() {
		return &ConflictError{undecided: true, text: text + ". Delete none yet: one that has served clients has " +
			"writes that the others lack. Start all nodes again: once all answer, they log which volume to keep"}
	}
	// All nodes name the same volume, also among equal ones.
	slices.SortFunc(copies, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.status.LastWrite, a.status.LastWrite), cmp.Compare(a.peer, b.peer))
	})
	lastWrites := make([]string, len(copies))
	for i, c := range copies {
		lastWrites[i] = c.peer + " " + describeWrite(c.status.LastWrite)
	}
	return &ConflictError{text: fmt.Sprintf("%s. Their last writes: %s. Keep the volume of %s, move the other copies "+
		"away, and start their nodes with empty volumes", text, strings.Join(lastWrites, ", "), copies[0].peer)}
}

// reportsLastWrite reports whether the node has not opened its data, and runs a release that sends LastWrite.
func (c candidate) reportsLastWrite() bool { return c.status.Starting != "" && c.status.Process != "" }

func describeWrite(millis int64) string {
	if millis == 0 {
		return "none in its log"
	}
	return time.UnixMilli(millis).UTC().Format("at 2006-01-02 15:04:05.000 UTC")
}

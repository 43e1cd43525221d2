package node

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/raft/wire"
)

// RefusalsOf describes the limits that a node's clients have recently run into, each with its command and remedy.
func (n *Node) RefusalsOf(id katakv.NodeID) []string { return n.gossipOf(id).Refusals }

// refusalGossip returns the value for this node's gossip.
func (n *Node) refusalGossip() (lines []string) {
	recent := n.Refusals.Recent()
	for _, r := range recent[:min(len(recent), wire.MaxRefusals)] {
		lines = append(lines, r.Command+": "+r.Message)
	}
	return lines
}

// refusalInfo returns the section Refusals of INFO.
func (n *Node) refusalInfo() Section {
	var total uint64
	for _, count := range n.Refusals.Counts() {
		total += count
	}
	fields := []Field{{"limit_refusals", strconv.FormatUint(total, 10)}}
	for i, r := range n.Refusals.Recent() {
		name, seconds := "refusal"+strconv.Itoa(i), (clock.Monotonic()-r.Last)/time.Second
		fields = append(fields,
			Field{name, fmt.Sprintf("command=%s,count=%d,seconds_ago=%d", r.Command, r.Count, seconds)},
			// Clients parse a value with commas as a list.
			Field{name + "_error", strings.ReplaceAll(r.Message, ",", "")})
	}
	return Section{Name: "Refusals", Fields: fields}
}

package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

// moveColumns are the headings for moveCells.
var moveColumns = []string{"SHARD", "FROM", "TO", "SIZE", "REASON"}

// moveCells returns a row of a table of moves. A move without a target copies nothing, and so shows no size.
func moveCells(m *adminapi.Move) []string {
	size, target := "-", nodeOrNone(m.Target)
	if m.Bytes != nil && m.Target != 0 {
		size = sizeText(*m.Bytes)
	}
	if m.SecondTarget != 0 {
		target += " " + m.SecondTarget.String()
	}
	return []string{m.Shard.String(), nodeOrNone(m.Source), target, size, cmp.Or(string(m.Reason), "-")}
}

// describeMoves returns the lines of 'katakv status' about replica moves, or "" if there are none.
func describeMoves(view *adminapi.ClusterView) string {
	if view.Moving+view.Planned == 0 {
		return ""
	}
	text := fmt.Sprintf("Replica moves: %d running, %d planned", view.Moving, view.Planned)
	if view.Waiting > 0 {
		text += fmt.Sprintf(", of which %d lack about %s of disk space", view.Waiting, sizeText(view.MissingBytes))
	}
	if len(view.Moves) == 0 { // only splits are under way
		return text + "\n"
	}
	first := &view.Moves[0]
	awaitsLastingDifference := first.State == adminapi.MovePlanned && first.Reason == placement.ReasonEvenDisks
	if awaitsLastingDifference && !view.Settings.Hold {
		text += ". Disks are evened out once their difference has lasted a minute"
	}
	rows := [][]string{append([]string{"", "STATE"}, moveColumns...)}
	for i := range view.Moves[:min(len(view.Moves), maxMovesShown)] {
		m := &view.Moves[i]
		rows = append(rows, append([]string{"", string(m.State)}, moveCells(&m.Move)...))
	}
	return text + "\n" + strings.Join(aligned(rows, 0), "\n") + "\n"
}

// usageCells returns the size of a node's replicas, its free space and its operations per second.
func usageCells(u *placement.NodeUsage) (data, free, operations string) {
	if u == nil {
		return "-", "-", "-"
	}
	free = "-"
	if u.Disk != (placement.Disk{}) {
		free = sizeText(u.Disk.FreeBytes)
	}
	return sizeText(u.ReplicaBytes), free, rateText(u.ReadsPerSecond + u.WritesPerSecond)
}

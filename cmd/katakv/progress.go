package main

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

// maxMovesDrawn bounds the bars for single moves, so that they fit a small screen. By default a cluster has few more
// moves under way at a time.
const maxMovesDrawn = 12

// progressView is the progress of all moves. --wait --json prints one as a line whenever it changes.
type progressView struct {
	Done  int        `json:"done"`
	Total int        `json:"total"`
	Moves []moveView `json:"moves"` // moves under way
}

// moveView is the progress of one move. Copy is nil while the progress is unknown, and once everything is copied.
type moveView struct {
	Shard katakv.ShardID         `json:"shard"`
	Node  katakv.NodeID          `json:"node,omitempty"` // the node that gets the replica; zero if none does
	Stage placement.MoveStage    `json:"stage"`
	Copy  *adminapi.CopyProgress `json:"copy,omitempty"`
}

// progress shows the progress of moves: as bars on a terminal, and as lines of JSON.
type progress struct {
	json     io.Writer // for lines of JSON; nil for none
	w        io.Writer
	terminal bool
	most     int          // highest number of moves left so far: the total
	lines    int          // lines on the terminal that the next draw replaces
	last     progressView // last written to json
	noticed  bool         // whether sayOnce has written a line
}

// sayOnce writes line the first time that it is called, and does nothing later.
func (p *progress) sayOnce(line string) {
	if !p.noticed {
		p.noticed, p.lines = true, 0 // the bars continue below the line
		_, _ = fmt.Fprintln(p.w, line)
	}
}

// show updates the progress of replica moves from a new view of the cluster: it redraws the bars on a terminal, and
// writes a line of JSON if anything has changed. The cluster reports only the remaining moves, so the highest number
// seen so far serves as the total.
func (p *progress) show(view *adminapi.ClusterView) error {
	left := view.Moving + view.Planned
	if p.most = max(p.most, left); p.most == 0 {
		return nil
	}
	now := progressView{Done: p.most - left, Total: p.most, Moves: movesOf(view)}
	if p.terminal {
		p.draw(&now)
	}
	if p.json == nil || reflect.DeepEqual(now, p.last) {
		return nil
	}
	p.last = now
	return writeJSON(p.json, now)
}

// movesOf returns the progress of each replica move that is under way. A move's target is the node of the shard's
// learner, since a new replica is a learner until it has caught up.
func movesOf(view *adminapi.ClusterView) []moveView {
	moves := []moveView{}
	for i := range view.Shards {
		s := &view.Shards[i]
		if s.Move == placement.MoveNone {
			continue
		}
		m := moveView{Shard: s.ID, Stage: s.Move, Copy: s.Copy}
		if at := slices.IndexFunc(s.Replicas, func(r placement.Replica) bool { return r.Learner }); at >= 0 {
			m.Node = s.Replicas[at].Node
		}
		moves = append(moves, m)
	}
	return moves
}

// draw replaces the bars on the terminal: one for all moves, and one for each move under way.
func (p *progress) draw(now *progressView) {
	var b strings.Builder
	if p.lines > 0 {
		// Move the cursor up to the first bar, and erase everything below.
		_, _ = fmt.Fprintf(&b, "\x1b[%dA\r\x1b[J", p.lines)
	}
	_, _ = fmt.Fprintf(&b, "%s%d of %d replicas moved, %d in progress\n",
		bar(float64(now.Done)/float64(now.Total)), now.Done, now.Total, len(now.Moves))
	drawn := now.Moves[:min(len(now.Moves), maxMovesDrawn)]
	for i := range drawn {
		_, _ = fmt.Fprintf(&b, "%s\n", drawn[i].line())
	}
	p.lines = 1 + len(drawn)
	_, _ = io.WriteString(p.w, b.String())
}

// line describes the progress of one replica move, with a bar. The new replica first receives a snapshot, which the bar
// measures, and then the log entries after it. SentBytes is zero again once the snapshot has arrived.
func (m *moveView) line() string {
	switch {
	case m.Stage == placement.MoveCancelled:
		return fmt.Sprintf("%v is cancelled", m.Shard)
	case m.Stage != placement.MoveCopying:
		return fmt.Sprintf("%s%v is copied; removing the old replica", bar(1), m.Shard)
	case m.Copy == nil:
		return fmt.Sprintf("%s%v to %v is starting", bar(0), m.Shard, m.Node)
	case m.Copy.SentBytes == 0 && m.Copy.BehindEntries == 0:
		return fmt.Sprintf("%s%v to %v has caught up", bar(1), m.Shard, m.Node)
	case m.Copy.SentBytes == 0:
		return fmt.Sprintf("%s%v to %v: %s", bar(1), m.Shard, m.Node, describeCopy(m.Copy))
	}
	done := float64(m.Copy.SentBytes) / float64(m.Copy.SentBytes+m.Copy.LeftBytes)
	return fmt.Sprintf("%s%v to %v: %s", bar(done), m.Shard, m.Node, describeCopy(m.Copy))
}

// describeCopy says how far a replica is with its snapshot or the log, and how long it still needs.
func describeCopy(c *adminapi.CopyProgress) string {
	text := fmt.Sprintf("%d log entries behind", c.BehindEntries)
	if c.SentBytes > 0 {
		text = fmt.Sprintf("%s of %s", sizeText(int64(c.SentBytes)), sizeText(int64(c.SentBytes+c.LeftBytes)))
	}
	if c.RemainingSeconds > 0 {
		text += fmt.Sprintf(", about %v left", time.Duration(c.RemainingSeconds)*time.Second)
	}
	return text
}

// describeCatchUps returns a line of the status for each replica that is being copied or is catching up.
func describeCatchUps(view *adminapi.ClusterView) string {
	var lines []string
	for i := range view.Shards {
		s := &view.Shards[i]
		if s.Copy == nil || s.Copy.BehindEntries == 0 {
			continue
		}
		target := ""
		if s.Copy.Node != 0 {
			target = fmt.Sprint(" to ", s.Copy.Node)
		}
		lines = append(lines, fmt.Sprintf("Copying %v%s: %s\n", s.ID, target, describeCopy(s.Copy)))
	}
	if len(lines) > maxMovesDrawn {
		lines = append(lines[:maxMovesDrawn], fmt.Sprintf("Copying %d more\n", len(lines)-maxMovesDrawn))
	}
	return strings.Join(lines, "")
}

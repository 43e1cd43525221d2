package main

import (
	"fmt"
	"io"
	"time"

	"github.com/katakv/katakv/internal/ops/bulkload"
)

// loadDisplay shows the progress of a load: a bar that is redrawn on a terminal, lines elsewhere.
type loadDisplay struct {
	*copyDisplay // total is the size of the input; it and from are negative while unknown

	records     int64     // records done at the last progress
	progressed  time.Time // time of the last progress
	reasonShown bool      // whether the reason for no progress since then was shown
}

// stuckAfter is how long a load makes no progress before the reason is shown. It is longer than the time that a shard
// has no leader after a node has died.
const stuckAfter = 2 * time.Second

func newLoadDisplay(out io.Writer, size int64) *loadDisplay {
	d := &loadDisplay{copyDisplay: newCopyDisplay(out, size, false)}
	d.from = -1
	return d
}

// show redraws the progress line of a bulk load: records, rate, and if the input's size is known, percentage and time
// left. If no record has completed for stuckAfter, it also prints the error that is being retried, once for each stall.
func (d *loadDisplay) show(p bulkload.Progress) {
	if p.Complete {
		p.Bytes = d.total
	}
	if d.from < 0 {
		// A resumed load starts in the middle. The time left is estimated only from the bytes of this run.
		d.from = p.Bytes
	}
	if d.progressed.IsZero() || p.Records != d.records {
		d.records, d.progressed, d.reasonShown = p.Records, time.Now(), false
	}
	if p.Problem != "" && !d.reasonShown && time.Since(d.progressed) >= stuckAfter {
		d.reasonShown = true
		d.say("No progress, retrying: %s", p.Problem)
	}
	seconds := time.Since(d.began).Seconds()
	text := fmt.Sprintf("%d records, %.0f/s", p.Records, float64(p.Records)/max(seconds, 1e-9))
	if p.Bad > 0 {
		text += fmt.Sprintf(", %d bad", p.Bad)
	}
	if p.Retries > 0 {
		text += fmt.Sprintf(", %d retried", p.Retries)
	}
	if d.total > 0 {
		done := float64(p.Bytes) / float64(d.total)
		text = fmt.Sprintf("%3.0f %%  %s", 100*done, text)
		if moved := p.Bytes - d.from; moved > 0 && p.Bytes < d.total {
			left := time.Duration(float64(d.total-p.Bytes) / float64(moved) * float64(time.Since(d.began)))
			text += fmt.Sprintf(", %v left", left.Round(time.Second))
		}
		if d.terminal {
			text = bar(done) + text
		}
	}
	d.redraw(text)
}

// finish ends the progress line and lists the notes, unless the run has failed before its first record.
func (d *loadDisplay) finish(p bulkload.Progress) {
	d.end()
	if !p.Complete && p.Records == 0 {
		return
	}
	for _, note := range p.Notes {
		d.say("%v", note)
	}
	if p.Duplicates > 0 {
		d.say("Duplicate keys: %d. The last record with each key wins.", p.Duplicates)
	}
}

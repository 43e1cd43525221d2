package bgsave

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
)

// Action is what a [Request] asks for. It is sent between nodes, so its values never change.
type Action uint8

const (
	actionReport Action = iota // only the report
	actionSave
	actionBackground
	actionRewrite
	actionPercentage
)

// Request is what one member asks of another. It is sent in gob, so its fields may be added to, but not renamed. One
// that arrives twice costs at most another snapshot.
type Request struct {
	Action Action
	// Percentage is the argument of actionPercentage, and Hold that of actionBackground.
	Percentage int64
	Hold       Hold
	// LastSave, unless zero, is what the sender is about to give a client as LASTSAVE.
	LastSave time.Time
}

// Hold keeps LASTSAVE from changing until all members have completed a BGSAVE.
type Hold struct {
	// Saved is LASTSAVE before the BGSAVE, and Since the time of that command.
	Saved, Since time.Time
}

// Role says whether a member writes snapshots. It is sent between nodes, so its values never change.
type Role uint8

// The roles.
const (
	roleUnknown Role = iota // the empty answer of a release before 0.10.0
	roleNotServing
	roleWriter
	// RoleNoFiles is that of a member under `katakv serve`.
	RoleNoFiles
)

// Report is the answer to a [Request], and is sent like one.
type Report struct {
	Role Role
	// Run identifies the process, which numbers its snapshots from 1. Ticket is the number of the one that the request
	// has queued, if any, and Ended that of the last one that has succeeded or failed.
	Run           int64
	Ticket, Ended int64
	// Hold is that of the last BGSAVE which the process has received.
	Hold Hold
	// These are as in [Status].
	Saved             time.Time
	Saving, Rewriting bool
	Err, RewriteErr   string
}

var (
	errSilent     = errors.New("it does not answer")
	errNotServing = errors.New("it is starting or stopping")
	errRestart    = errors.New("it was restarted or unreachable during the snapshot")
	errOutdated   = errors.New("it runs a release before 0.10.0, so finish the upgrade")
)

// usable returns why a report, which may be nil, says nothing about the files of its member.
func (r *Report) usable() error {
	switch {
	case r == nil:
		return errSilent
	case r.Role == roleUnknown:
		return errOutdated
	case r.Role == roleNotServing:
		return errNotServing
	}
	return nil
}

// expecting returns the report that a member gives once it has received a request.
func (r Report) expecting(request Request) Report {
	switch request.Action {
	case actionBackground:
		r.Saving, r.Saved, r.Hold = true, request.Hold.Saved, request.Hold
	case actionRewrite:
		r.Rewriting = true
	case actionReport, actionSave, actionPercentage: // no client polls for these
	}
	return r
}

// unanswered returns what a member's last report means once it gives no new one: its pending snapshots have failed.
func (r Report) unanswered(cause error) Report {
	if r.Saving {
		r.Saving, r.Err = false, cause.Error()
	}
	if r.Rewriting {
		r.Rewriting, r.RewriteErr = false, cause.Error()
	}
	return r
}

// memberReport is a report with its sender.
type memberReport struct {
	node katakv.NodeID
	Report
}

// merge adds the reports of all members that write files to this node's status. The result is that of the oldest file,
// and is in progress or failed if that of any member is.
func merge(status Status, reports []memberReport) Status {
	var hold Hold
	for _, r := range reports {
		if r.Hold.Since.After(hold.Since) {
			hold = r.Hold
		}
	}
	for _, r := range reports {
		missedBackground := r.Hold.Since.Before(hold.Since) && r.Saved.Before(hold.Since)
		if missedBackground {
			r.Saved, r.Err = hold.Saved, errRestart.Error()
		}
		if r.Saved.Before(status.Saved) {
			status.Saved = r.Saved
		}
		status.Saving = status.Saving || r.Saving
		status.Rewriting = status.Rewriting || r.Rewriting
		status.Err = cmp.Or(status.Err, failureOf(r.node, r.Err))
		status.RewriteErr = cmp.Or(status.RewriteErr, failureOf(r.node, r.RewriteErr))
	}
	return status
}

// failureOf returns the error with a member's text, or nil if that is empty.
func failureOf(node katakv.NodeID, text string) error {
	if text == "" {
		return nil
	}
	return fmt.Errorf("the files of node %v are outdated: %s", node, text)
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Answer executes the request of another member, and returns without waiting for a snapshot.
func (s *Saver) Answer(request Request) Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.host == nil {
		return Report{Role: roleNotServing}
	}
	var j *job
	switch request.Action {
	case actionReport:
	case actionSave:
		j = s.awaitedLocked(true)
	case actionBackground:
		j = s.backgroundLocked(false, request.Hold)
	case actionRewrite:
		j = s.backgroundLocked(true, Hold{})
	case actionPercentage:
		j = s.setRewritePercentageLocked(request.Percentage)
	}
	if j != nil && s.stopped {
		return Report{Role: roleNotServing}
	}
	status := s.statusLocked()
	report := Report{
		Role: roleWriter, Run: s.runID, Ended: s.ended, Hold: s.hold, Saved: status.Saved,
		Saving: status.Saving, Rewriting: status.Rewriting,
		Err: textOf(status.Err), RewriteErr: textOf(status.RewriteErr),
	}
	if j != nil {
		report.Ticket = j.number
	}
	return report
}

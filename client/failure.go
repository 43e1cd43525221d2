package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
)

// The two outcomes of a command that failed. Every error of a [Client]'s commands matches exactly one of them with
// errors.Is.
var (
	// ErrNotApplied means that the command changed nothing and will not. Failed reads are of this kind.
	ErrNotApplied = errors.New("not applied")

	// ErrUnknown means that the command, or a part of it, may have taken effect, or may do so later. For writes with a
	// request id, which is the default, it has three causes. Time ran out: the same command can then be sent again with
	// the same [RequestID] for a few minutes. A script answered with an error. Or some writes of a batch or of a
	// command on several keys failed, and others were applied.
	ErrUnknown = errors.New("outcome unknown")
)

// Error is the error of a command of a [Client].
type Error struct {
	// Command is the command's name, "INCR", and Key its first key. A command on several keys has one error.
	Command string
	Key     string
	// Outcome is OutcomeNotApplied or OutcomeUnknown.
	Outcome katakv.Outcome
	// Attempts is the number of attempts to send the command.
	Attempts int
	// RequestID is the request id with which the write can be sent again. It is "" if the write had none, or if its
	// outcome is unknown and its parts had different ids.
	RequestID string
	// Err is the error of the last attempt: a [*ReplyError], a [*ConnError] or an [*ArgumentError]; nil if there was
	// none.
	Err error
	// Ended is why the client stopped retrying where another attempt could have helped: the end of the context,
	// [ErrClosed], or that too much time had passed. Nil for an error that no retry can fix.
	Ended error
}

// Error returns all fields: `INCR "hits": outcome unknown after 3 attempts: context deadline exceeded; last: ...`.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Command)
	if e.Key != "" {
		fmt.Fprintf(&b, " %q", shorten(e.Key))
	}
	outcome := ErrNotApplied
	if e.Outcome == katakv.OutcomeUnknown {
		outcome = ErrUnknown
	}
	fmt.Fprintf(&b, ": %v", outcome)
	if e.Attempts > 1 {
		fmt.Fprintf(&b, " after %d attempts", e.Attempts)
	}
	if e.Ended != nil {
		fmt.Fprintf(&b, ": %v", e.Ended)
	}
	switch {
	case e.Err != nil && e.Ended != nil:
		fmt.Fprintf(&b, "; last: %v", e.Err)
	case e.Err != nil:
		fmt.Fprintf(&b, ": %v", e.Err)
	}
	return b.String()
}

// shorten truncates long keys in messages.
func shorten(key string) string {
	const shown = 64
	if len(key) <= shown {
		return key
	}
	return key[:shown] + "..."
}

// Is matches the outcome: errors.Is(err, ErrUnknown).
func (e *Error) Is(target error) bool {
	switch target {
	case ErrNotApplied:
		return e.Outcome == katakv.OutcomeNotApplied
	case ErrUnknown:
		return e.Outcome == katakv.OutcomeUnknown
	}
	return false
}

// Unwrap returns the causes.
func (e *Error) Unwrap() []error {
	var causes []error
	for _, err := range []error{e.Ended, e.Err} {
		if err != nil {
			causes = append(causes, err)
		}
	}
	return causes
}

// refused returns the error of a command that was not sent.
func refused(command string, err error) *Error {
	return &Error{Command: command, Outcome: katakv.OutcomeNotApplied, Err: err}
}

// outcomeOfAll combines the errors of the calls of one multi-key command or batch, and returns nil if none failed. The
// combined outcome is "not applied" only if no write can have taken effect. A partial success is reported as unknown,
// since the caller must not assume that nothing has changed.
func outcomeOfAll(calls []*call) error {
	var first *Error
	failed, unknown, writes := 0, false, false
	for _, k := range calls {
		writes = writes || k.writes && k.err == nil
		var err *Error
		if !errors.As(k.err, &err) {
			continue
		}
		failed++
		unknown = unknown || err.Outcome == katakv.OutcomeUnknown
		if first == nil {
			first = err
		}
	}
	if first == nil || len(calls) == 1 {
		return calls[0].err
	}
	sum := *first
	sum.Outcome = katakv.OutcomeNotApplied
	if unknown || writes {
		sum.Outcome = katakv.OutcomeUnknown
		// A retry with the id of one part would apply the other parts again.
		hasOtherID := func(k *call) bool { return k.writes && k.id != first.RequestID }
		if slices.ContainsFunc(calls, hasOtherID) {
			sum.RequestID = ""
		}
	}
	sum.Err = &partsError{failed: failed, total: len(calls), first: first}
	sum.Ended = nil
	return &sum
}

// partsError is the cause of an [*Error] that sums up several calls.
type partsError struct {
	failed, total int
	first         *Error
}

func (e *partsError) Error() string {
	return fmt.Sprintf("%d of %d parts failed, the first one: %v", e.failed, e.total, e.first)
}

// Unwrap returns the causes of the first error, but not that error: errors.Is would match its outcome, which need not
// be the outcome of all parts together.
func (e *partsError) Unwrap() []error { return e.first.Unwrap() }

// causeOf returns why ctx has ended, or nil. A context may be canceled with the error of another command, as errgroup
// does. Only the text of such a cause is kept, so that its outcome and reply are not mistaken for this command's.
func causeOf(ctx context.Context) error {
	cause := context.Cause(ctx)
	if cause == nil || !describesCommand(cause) {
		return cause
	}
	return fmt.Errorf("%w: %s", ctx.Err(), cause.Error())
}

// describesCommand reports whether err has an outcome, or wraps an error from which [OutcomeOf] derives one.
func describesCommand(err error) bool {
	return errors.Is(err, ErrNotApplied) || errors.Is(err, ErrUnknown) || isForeign(err) ||
		errors.As(err, new(*ReplyError)) || errors.As(err, new(*ConnError)) || errors.As(err, new(*ArgumentError))
}

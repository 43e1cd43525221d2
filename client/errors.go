package client

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
)

// ErrClosed is the cause of errors after [Conn.Close] and [Client.Close].
var ErrClosed = errors.New("closed by the caller")

// ErrNothingPending is returned by [Conn.Receive] if no reply is pending.
var ErrNothingPending = errors.New("receive without a command that was sent")

// ReplyError is an error reply of the server. The connection stays usable.
type ReplyError struct {
	// Prefix is the first word, which is the kind of error: "MOVED".
	Prefix string
	// Text is the whole error: "MOVED 3999 127.0.0.1:6381".
	Text string
}

func newReplyError(text string) *ReplyError {
	prefix, _, _ := strings.Cut(text, " ")
	return &ReplyError{Prefix: prefix, Text: text}
}

// Error returns the text.
func (e *ReplyError) Error() string { return e.Text }

// Moved returns the slot and the address of a MOVED redirect. ok is false for every other error, and for a redirect
// without a host, which means the host that answered.
func (e *ReplyError) Moved() (slot katakv.Slot, addr string, ok bool) {
	fields := strings.Fields(e.Text)
	if e.Prefix != "MOVED" || len(fields) != 3 {
		return 0, "", false
	}
	number, err := strconv.ParseUint(fields[1], 10, 16)
	if err != nil || number >= katakv.SlotCount {
		return 0, "", false
	}
	// Redis writes an IPv6 host without brackets.
	colon := strings.LastIndexByte(fields[2], ':')
	if colon <= 0 {
		return 0, "", false
	}
	host := strings.Trim(fields[2][:colon], "[]")
	return katakv.Slot(number), net.JoinHostPort(host, fields[2][colon+1:]), true
}

// ConnError is the error of a connection that could not be made, or the reason why it was closed.
type ConnError struct {
	// Addr is the address of the server.
	Addr string
	// Doing is what was being attempted: "dial", "send", "receive", "close".
	Doing string
	// Unsent is true if no byte of this call's commands was sent: they were certainly not applied. It is false as soon
	// as one byte may have been received.
	Unsent bool
	// Err is the cause: a time limit, a broken connection, a protocol error.
	Err error
}

// Error names the address and the cause.
func (e *ConnError) Error() string { return fmt.Sprintf("%s %s: %v", e.Doing, e.Addr, e.Err) }

// Unwrap returns the cause.
func (e *ConnError) Unwrap() error { return e.Err }

// Timeout reports whether a time limit ended the connection.
func (e *ConnError) Timeout() bool {
	var timeout interface{ Timeout() bool }
	return errors.As(e.Err, &timeout) && timeout.Timeout()
}

// ArgumentError reports an argument of a type that cannot be sent. Nothing was sent.
type ArgumentError struct {
	// Index is the argument's position, 0 being the command's name; -1 means that there are no arguments at all.
	Index int
	Value any
}

// Error names the argument.
func (e *ArgumentError) Error() string {
	if e.Index < 0 {
		return "a command needs at least its name"
	}
	return fmt.Sprintf("argument %d is a %T: send a string, []byte, integer or float", e.Index, e.Value)
}

// Is lets errors.Is match the code of an error reply: errors.Is(err, &katakv.Error{Code: katakv.CodeWrongType}). Codes
// with the prefix "ERR" cannot be told apart and never match.
func (e *ReplyError) Is(target error) bool {
	t, ok := target.(*katakv.Error)
	return ok && t.Prefix() == e.Prefix && e.Prefix != "ERR"
}

// notApplied are the prefixes that a server uses only for operations that were certainly not applied.
var notApplied = func() map[string]bool {
	prefixes := map[string]bool{ // those of Redis that are no code of KataKV
		"ASK": true, "EXECABORT": true, "MASTERDOWN": true, "NOPROTO": true, "NOREPLICAS": true,
		"NOTBUSY": true, "OOM": true, "READONLY": true, "WRONGPASS": true,
	}
	for code := katakv.Code(0); code.Valid(); code++ {
		if code.Outcome() == katakv.OutcomeNotApplied {
			prefixes[(&katakv.Error{Code: code}).Prefix()] = true
		}
	}
	return prefixes
}()

// OutcomeOf returns the outcome of a write from its error: applied for nil, not applied if that is certain, otherwise
// unknown. In a pipeline it applies to the command whose reply was err. A script can write and then return an error
// with any prefix: only the errors of a [Client], which knows the command, allow for that.
func OutcomeOf(err error) katakv.Outcome {
	var call *Error
	var reply *ReplyError
	var conn *ConnError
	var argument *ArgumentError
	switch {
	case err == nil:
		return katakv.OutcomeApplied
	case errors.As(err, &call):
		return call.Outcome
	case errors.As(err, &argument):
		return katakv.OutcomeNotApplied
	case errors.As(err, &reply) && notApplied[reply.Prefix]:
		return katakv.OutcomeNotApplied
	case errors.As(err, &conn) && conn.Unsent, isForeign(err):
		return katakv.OutcomeNotApplied
	}
	return katakv.OutcomeUnknown
}

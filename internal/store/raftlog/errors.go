package raftlog

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
)

var (
	// ErrClosed is returned by every method after [Log.Close]. Nothing was written.
	ErrClosed = errors.New("raft log is closed")

	// ErrTooLarge is wrapped when one Update exceeds Options.MaxRecordBytes. Nothing of it was written. As after every
	// error of Append, the log cannot be used any more.
	ErrTooLarge = errors.New("update exceeds the largest record")

	// ErrVersion is wrapped when a segment or batch is intact but has a format version that this program does not know.
	// Nothing was changed; a newer program can open the log.
	ErrVersion = errors.New("written by another version of the log format")
)

// These errors say what is wrong with a segment header or a batch.
var (
	errShort     = errors.New("truncated")
	errMagic     = errors.New("missing batch header")
	errSegment   = errors.New("batch belongs to another segment")
	errOffset    = errors.New("batch belongs to another offset")
	errLength    = errors.New("invalid batch length")
	errChecksum  = errors.New("checksum does not match")
	errHeader    = errors.New("segment header is damaged but batches follow it")
	errMissing   = errors.New("segment is missing")
	errUnsealed  = errors.New("segment ends before it was sealed but its successor is in use")
	errRecord    = errors.New("record is malformed")
	errDestroyed = errors.New("record follows the tombstone of its replica")
)

// DamagedError says that data which was durable is missing or changed. The log is never repaired: the lost record may
// have been the vote of any replica in it, so all of them are suspect. Match it with errors.As.
type DamagedError struct {
	// File is the path of the damaged or missing segment.
	File string
	// Offset is where in File, in bytes, the first invalid batch begins; 0 if the whole segment is meant.
	Offset int64
	// Cause is what is wrong there.
	Cause error
}

// Error names file, offset and cause, and says what to do.
func (e *DamagedError) Error() string {
	return fmt.Sprintf("raft log damaged: %s at offset %d: %v; every replica in this log is suspect: %s",
		e.File, e.Offset, e.Cause, katakv.RejoinAdvice)
}

// Unwrap returns the cause.
func (e *DamagedError) Unwrap() error { return e.Cause }

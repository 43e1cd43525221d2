package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Errors that several commands return, in Redis's words because clients match on them.
var (
	ErrWrongType = katakv.Errorf(katakv.CodeWrongType, "Operation against a key holding the wrong kind of value")
	ErrTooLong   = katakv.Errorf(katakv.CodeTooLarge, "string exceeds maximum allowed size")
	ErrNoKey     = syntax.Invalidf("no such key")
	ErrOverflow  = syntax.Invalidf("increment or decrement would overflow")
	ErrInfinite  = syntax.Invalidf("increment would produce NaN or Infinity")
)

// ErrLacksSlots refuses an operation that needs keys outside its [Reach].
var ErrLacksSlots = katakv.Errorf(subcode.LacksSlots,
	"%s: name its keys in KEYS and give them one hash tag, or SELECT a database other than 0", subcode.LacksSlotsPrefix)

// LacksSlots reports whether a script has failed because it used keys of other slots than those in KEYS. It has changed
// nothing.
func (r *Reply) LacksSlots() bool {
	return r.Kind == ReplyError && r.Err.Code == subcode.LacksSlots
}

// HitsLimitation reports whether a command has failed because of a limit or restriction that Redis does not have.
// Applications do not expect such an error, so the other commands of a transaction must not take effect either. Redis
// limits the length of strings too, so that error does not count.
func (r *Reply) HitsLimitation() bool {
	if r.Kind != ReplyError || r.Err == ErrTooLong {
		return false
	}
	switch r.Err.Code {
	case katakv.CodeUnsupported, katakv.CodeCrossSlot, katakv.CodeTooLarge:
		return true
	}
	return r.LacksSlots()
}

// Aborted returns the error of a transaction in which a command has failed with err; see [Reply.HitsLimitation].
func Aborted(err *katakv.Error) *katakv.Error {
	return katakv.Errorf(err.Code, "%s (the transaction was aborted, and nothing was changed)", err.Message)
}

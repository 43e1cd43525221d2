package refusals

import (
	"strings"
	"unicode"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
)

const (
	// maxMessageBytes is more than any message of a limit needs. Messages travel in gossip.
	maxMessageBytes = 400
	// shapeBytes is enough to distinguish the limits, and ends before details such as the hash of a script.
	shapeBytes = 32
)

// ErrTrimmed is recorded when a reader of the change feed has lost its position.
var ErrTrimmed = katakv.Exhaustedf("a reader of the change feed has lost its position, because the history was " +
	"trimmed: read faster, raise history-bytes, or free disk space")

// reworded has the refusals whose message for the client cannot be reported as it is.
var reworded = []struct {
	code            katakv.Code
	prefix, message string
}{
	// Clients compare these with Redis's words, which have no remedy.
	{katakv.CodeFull, "", "the database is at its size limit: raise maxmemory, set maxmemory-policy, or delete keys"},
	{
		katakv.CodeTooLarge, "string exceeds maximum allowed size",
		"the string would exceed max-value-bytes: raise that setting, or split the value over several keys",
	},
	{katakv.CodeTooLarge, "Schema is limited", "the index has too many fields: use several indexes"},

	// This names a key.
	{katakv.CodeTooLarge, `hash "`, "a hash is too large for a search to load: split it, or use NOCONTENT"},

	// Leaders send these with codes that other errors have too.
	{katakv.CodeInvalid, "script of ", "the source of the script is too long: pass data as arguments"},
	{katakv.CodeInvalid, "library of ", "the source of the library is too long: divide it"},
	{
		katakv.CodeTryAgain, "the shard's request id table is full",
		"a shard's request id table is full: send fewer writes with request ids, or split the shard",
	},
}

// Is reports whether an error is a refusal at a limit.
func Is(err *katakv.Error) bool { return messageOf(err) != "" }

// messageOf returns the limit and the remedy of a refusal, or "" for any other error.
func messageOf(err *katakv.Error) string {
	if reason, ok := rollback.Of(err); ok && reason.Cause != nil {
		err = reason.Cause
	}
	for _, r := range reworded {
		if err.Code == r.code && strings.HasPrefix(err.Message, r.prefix) {
			return r.message
		}
	}
	if err.Code == katakv.CodeTooLarge || err.Exhausted() {
		return err.Message[:min(len(err.Message), maxMessageBytes)]
	}
	return ""
}

// shape identifies a limit by the first letters of its messages, whose numbers vary.
type shape [shapeBytes]byte

func shapeOf(message string) (s shape) {
	for i, n := 0, 0; i < len(message) && n < len(s); i++ {
		if 'a' <= message[i] && message[i] <= 'z' {
			s[n] = message[i]
			n++
		}
	}
	return s
}

// printable replaces line breaks and other control characters.
func printable(message string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, message)
}

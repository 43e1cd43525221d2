package remote

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

// ErrPartial reports that a transaction was executed, but a command in it failed.
var ErrPartial = errors.New("some commands of a transaction were refused")

type permanentError struct{ error }

func (e *permanentError) Unwrap() error { return e.error }

// Permanentf formats an error that no retry can resolve.
func Permanentf(format string, args ...any) error {
	return &permanentError{fmt.Errorf(format, args...)}
}

// IsPermanent reports whether err wraps an error of [Permanentf].
func IsPermanent(err error) bool { return errors.As(err, new(*permanentError)) }

// IsReply reports whether err is an error reply, as opposed to a failure of the connection.
func IsReply(err error) bool { return errors.As(err, new(*client.ReplyError)) }

// HasPrefix reports whether err is an error reply that begins with one of the prefixes.
func HasPrefix(err error, prefixes ...string) bool {
	reply, ok := errors.AsType[*client.ReplyError](err)
	return ok && slices.Contains(prefixes, reply.Prefix)
}

// IsDenied reports whether a server denies access. NOREPLICAS comes from a Redis that a cutover has made read-only.
func IsDenied(err error) bool { return HasPrefix(err, "NOPERM", "NOAUTH", "WRONGPASS", "NOREPLICAS") }

// IsRedirect reports whether another master has the key.
func IsRedirect(err error) bool { return HasPrefix(err, "MOVED", "ASK") }

// IsRefusal reports whether a server will never accept a command or value, or the value could not be parsed.
func IsRefusal(err error) bool { return HasPrefix(err, "ERR") || errors.As(err, new(*katakv.Error)) }

// ParseError returns the error in a line that begins with -.
func ParseError(line string) error {
	text := strings.TrimPrefix(line, "-")
	prefix, _, _ := strings.Cut(text, " ")
	return &client.ReplyError{Prefix: prefix, Text: text}
}

package importer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

// errPartly reports that a transaction was executed, but a command in it failed.
var errPartly = errors.New("some commands of a transaction were refused")

type permanentError struct{ error }

func (e *permanentError) Unwrap() error { return e.error }

// permanentf formats an error that no retry can resolve.
func permanentf(format string, args ...any) error {
	return &permanentError{fmt.Errorf(format, args...)}
}

// isPermanent reports whether err wraps an error of [Permanentf].
func isPermanent(err error) bool { return errors.As(err, new(*permanentError)) }

// isReply reports whether err is an error reply, as opposed to a failure of the connection.
func isReply(err error) bool { return errors.As(err, new(*client.ReplyError)) }

// hasPrefix reports whether err is an error reply that begins with one of the prefixes.
func hasPrefix(err error, prefixes ...string) bool {
	reply, ok := errors.AsType[*client.ReplyError](err)
	return ok && slices.Contains(prefixes, reply.Prefix)
}

// isDenied reports whether a server denies access. NOREPLICAS comes from a Redis that a cutover has made read-only.
func isDenied(err error) bool { return hasPrefix(err, "NOPERM", "NOAUTH", "WRONGPASS", "NOREPLICAS") }

// isRedirect reports whether another master has the key.
func isRedirect(err error) bool { return hasPrefix(err, "MOVED", "ASK") }

// isRefusal reports whether a server will never accept a command or value, or the value could not be parsed.
func isRefusal(err error) bool { return hasPrefix(err, "ERR") || errors.As(err, new(*katakv.Error)) }

// replyError returns the error in a line that begins with -.
func replyError(line string) error {
	text := strings.TrimPrefix(line, "-")
	prefix, _, _ := strings.Cut(text, " ")
	return &client.ReplyError{Prefix: prefix, Text: text}
}

package resp

import (
	"errors"
	"fmt"
)

// ErrIncomplete says that more bytes are needed to complete a command or reply. It is no failure: read more and call
// Next again.
var ErrIncomplete = errors.New("incomplete: more bytes are needed")

// ProtocolError says that the bytes are not RESP, or exceed a limit by far. The rest of the stream cannot be parsed:
// answer the error and close the connection.
type ProtocolError struct {
	// Message is in the words of Redis, such as "invalid bulk length".
	Message string
	// TooLarge is set if the input may be well-formed, but is too large to skip.
	TooLarge bool
}

// Error returns "Protocol error: invalid bulk length". Redis sends it with the prefix "ERR".
func (e *ProtocolError) Error() string { return "Protocol error: " + e.Message }

func protocolErrorf(format string, args ...any) *ProtocolError {
	return &ProtocolError{Message: fmt.Sprintf(format, args...)}
}

// unexpected returns the error for a wrong byte.
func unexpected(want, got byte) *ProtocolError {
	if got < ' ' || got > '~' {
		return protocolErrorf(`expected '%c', got '\x%02x'`, want, got)
	}
	return protocolErrorf("expected '%c', got '%c'", want, got)
}

// ForeignError says that the other side uses another protocol, like a browser, a health check or a client with TLS.
// None of its bytes were run as a command. Answer the error and close the connection: a web page may try to send
// commands in the body of a request.
//
// If a client gets this error, it has connected to the wrong port.
type ForeignError struct {
	// Protocol is "HTTP" or "TLS".
	Protocol string
	// Server is set if the error was found by a client: it is the server that uses this protocol.
	Server bool
}

// Error names the protocol that was received and the one that was expected.
func (e *ForeignError) Error() string {
	if e.Server {
		return "this port speaks " + e.Protocol + ", not the Redis protocol"
	}
	return "this port speaks the Redis protocol, not " + e.Protocol
}

// TooLargeError says that a command exceeded a limit and was discarded. The connection can still be used: answer the
// error and continue with the next command.
type TooLargeError struct {
	// Name has the first maxNameBytes of the command's name.
	Name string
	// Arg is the position of the first argument that is too large, where 0 is the command's name. It is -1 if only the
	// command as a whole is too large.
	Arg int
	// Bytes is the size of that argument, or of all arguments together.
	Bytes int
	// LimitBytes is the limit that was exceeded.
	LimitBytes int
	// Args is the number of arguments if there are too many, and LimitArgs the limit. The other fields do not apply
	// then.
	Args, LimitArgs int
}

// Error names the size and the limit.
func (e *TooLargeError) Error() string {
	if e.Args > 0 {
		return fmt.Sprintf("the command has %d arguments, more than the limit of %d", e.Args, e.LimitArgs)
	}
	if e.Arg < 0 {
		return fmt.Sprintf("the command has %d bytes, more than the limit of %d", e.Bytes, e.LimitBytes)
	}
	return fmt.Sprintf("argument %d has %d bytes, more than the limit of %d", e.Arg, e.Bytes, e.LimitBytes)
}

// maxNameBytes is more than the name of any command.
const maxNameBytes = 32

// withName appends a part of the command's name, and returns e.
func (e *TooLargeError) withName(part []byte) *TooLargeError {
	e.Name += string(part[:min(len(part), maxNameBytes-len(e.Name))])
	return e
}

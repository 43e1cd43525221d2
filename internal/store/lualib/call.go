package lualib

import (
	"bytes"
	"strings"
)

// callPrefix begins the source that a node puts in place of the name in FCALL. The rest of its first line is the name
// of the function, the other lines are the library.
const callPrefix = "#!fcall "

// Call returns the source with which a shard calls a function of the library.
func (l *Library) Call(function string) []byte {
	return []byte(callPrefix + function + "\n" + l.Source)
}

// UnknownFunction returns the source of a call that fails because no library has the function. It returns nil for what
// cannot be the name of a function.
func UnknownFunction(name string) []byte {
	if !validName(name) {
		return nil
	}
	return (&Library{}).Call(name)
}

// WithoutLibrary shortens the source of an FCALL, to which a node has attached the function's library, to its first
// line, which names the function. It returns any other text as it is.
func WithoutLibrary(source []byte) []byte {
	if !bytes.HasPrefix(source, []byte(callPrefix)) {
		return source
	}
	name, _, _ := bytes.Cut(source, []byte("\n"))
	return name
}

// SplitCall undoes [Library.Call]: it returns the function's name and the library's source, which a node has put into
// an FCALL for the shard. ok is false for any other script.
func SplitCall(source []byte) (function, library string, ok bool) {
	rest, ok := bytes.CutPrefix(source, []byte(callPrefix))
	if !ok {
		return "", "", false
	}
	function, library, ok = strings.Cut(string(rest), "\n")
	return function, library, ok
}

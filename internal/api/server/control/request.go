package control

import (
	"errors"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// FlushBytes is how many bytes of replies are collected before they are sent although more are to follow: a larger
// buffer saves no time.
const FlushBytes = 256 << 10

// NotInteger is Redis's error for an invalid integer argument.
const NotInteger = "value is not an integer or out of range"

// Request is a control command while its handler answers it. Each handler writes exactly one reply to W, unless its
// comment says otherwise.
type Request struct {
	Spec     *command.Spec
	Args     [][]byte
	W        *resp.Writer
	Topology *router.Topology
	// InExec is set if EXEC runs the handler.
	InExec bool
}

// Handlers has the commands that a component answers, by full name, such as "config|get".
type Handlers[Component any] map[string]func(Component, *Request)

// OK writes the reply OK.
func (r *Request) OK() { r.W.SimpleString("OK") }

// Reply writes the reply of a shard.
func (r *Request) Reply(reply *command.Reply) { WriteReply(r.W, r.Topology, reply) }

// Fail writes an error with Redis's general prefix, ERR.
func (r *Request) Fail(message string) { r.W.Error("ERR " + message) }

// Error writes an error, with its own prefix if it is a [*katakv.Error].
func (r *Request) Error(err error) {
	if coded, ok := errors.AsType[*katakv.Error](err); ok {
		WriteError(r.W, r.Topology, coded)
	} else {
		r.Fail(err.Error())
	}
}

// Failed writes the error if there is one, and reports whether there was.
func (r *Request) Failed(err *katakv.Error) bool {
	if err != nil {
		WriteError(r.W, r.Topology, err)
	}
	return err != nil
}

// CheckLevel reports whether the cluster's feature level allows the request's command, which means that all nodes
// understand it. If not, or if this node has not joined a cluster, it writes the error reply.
func (r *Request) CheckLevel() bool {
	switch m := r.Topology.Map; {
	case m == nil:
		r.Error(router.ErrNoCluster)
	case m.FeatureLevel < r.Spec.FeatureLevel:
		r.Error(command.FeatureLevelError(r.Spec.FullName(), r.Spec.FeatureLevel, m.FeatureLevel))
	default:
		return true
	}
	return false
}

// Printable shortens an argument and replaces invalid UTF-8, for use in an error. The writer removes line breaks.
func Printable(word []byte) string {
	const most = 128
	return strings.ToValidUTF8(string(word[:min(len(word), most)]), "?")
}

// EqualFold compares an argument with a word.
func EqualFold(arg []byte, word string) bool { return strings.EqualFold(string(arg), word) }

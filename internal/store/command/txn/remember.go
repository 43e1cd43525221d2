package txn

import (
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A cross-shard request that no shard can execute alone, such as RENAME, runs on the node that received it: see package
// executor. If the request has a request id, the transaction that commits its writes also stores its reply, in the slot
// of one of its keys. A retry finds the reply there.

// Remembered is a request id with the reply that is stored for retries.
type Remembered struct {
	command.Idempotent
	// Fingerprint is a checksum of the commands. It tells whether the client has used the id for other ones.
	Fingerprint uint64
	Reply       command.Reply
}

// Remember returns the operation that stores a request id and its reply in the slot of key. If that slot already has
// the id, the operation is refused with [katakv.CodeReused], and nothing of its transaction takes effect.
func Remember(key []byte, r *Remembered) command.Operation {
	return command.New("rememberreply", key, r.ID, strconv.AppendInt(nil, r.Retention.Milliseconds(), 10),
		strconv.AppendUint(nil, r.Fingerprint, 10), command.AppendReply(nil, &r.Reply))
}

// Recall returns the operation that looks up the stored reply for a request id in the slot of key. It replies with an
// array whose only element is the stored reply, or with nil if there is none.
func Recall(key []byte, r *Remembered) command.Operation {
	return command.New("recallreply", key, r.ID, strconv.AppendUint(nil, r.Fingerprint, 10))
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "rememberreply", Bookkeeping: true, Arity: 6, Flags: command.SpecWrite, FirstKey: 1, LastKey: 1, Step: 1,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		r, _ := parseRemembered(args)
		tx.Internode().(Shard).Remember(args[1], r)
		return command.OKReply()
	},
	Options: func(args [][]byte) *katakv.Error {
		if _, ok := parseRemembered(args); !ok {
			return syntax.ErrSyntax
		}
		return nil
	},
})

// parseRemembered decodes and validates the arguments of [Remember], which stores the reply to a cross-shard request
// for its retries: key, request id, retention in milliseconds, fingerprint and encoded reply. The fingerprint is a
// checksum of the commands, which detects an id that is reused for others.
func parseRemembered(args [][]byte) (r *Remembered, ok bool) {
	ms, valid := syntax.ParseInt(args[3])
	r = &Remembered{Idempotent: command.Idempotent{ID: args[2], Retention: time.Duration(ms) * time.Millisecond}}
	sum, err := strconv.ParseUint(string(args[4]), 10, 64)
	reply, rest, malformed := command.DecodeReply(args[5])
	r.Fingerprint, r.Reply = sum, reply
	return r, valid && ms >= 0 && ms <= katakv.MaxRequestRetention.Milliseconds() && err == nil && malformed == nil &&
		len(rest) == 0 && isRequestID(args[2])
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "recallreply", Arity: 4, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		sum, _ := strconv.ParseUint(string(args[3]), 10, 64)
		return tx.Internode().(Shard).Recall(args[1], args[2], sum)
	},
	Options: func(args [][]byte) *katakv.Error {
		if _, err := strconv.ParseUint(string(args[3]), 10, 64); err != nil || !isRequestID(args[2]) {
			return syntax.ErrSyntax
		}
		return nil
	},
})

func isRequestID(id []byte) bool { return len(id) > 0 && len(id) <= katakv.MaxRequestIDBytes }

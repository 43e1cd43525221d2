package txn

import (
	"strconv"
	"strings"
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
	// Digest is the [Digest] of the request.
	Digest uint64
	Reply  command.Reply
}

// checksums encodes the fingerprint, and the digest if there is one, as one argument.
func (r *Remembered) checksums() []byte {
	arg := strconv.AppendUint(nil, r.Fingerprint, 10)
	if r.Digest != 0 {
		arg = strconv.AppendUint(append(arg, '/'), r.Digest, 10)
	}
	return arg
}

// parseChecksums is the inverse of checksums. It reports whether arg is valid.
func (r *Remembered) parseChecksums(arg []byte) bool {
	fingerprint, digest, hasDigest := strings.Cut(string(arg), "/")
	var err error
	r.Fingerprint, err = strconv.ParseUint(fingerprint, 10, 64)
	if err == nil && hasDigest {
		r.Digest, err = strconv.ParseUint(digest, 10, 64)
	}
	return err == nil
}

// Remember returns the operation that stores a request id and its reply in the slot of key. If that slot already has
// the id, the operation is refused with [katakv.CodeReused], and nothing of its transaction takes effect.
func Remember(key []byte, r *Remembered) command.Operation {
	return command.New("rememberreply", key, r.ID, strconv.AppendInt(nil, r.Retention.Milliseconds(), 10),
		r.checksums(), command.AppendReply(nil, &r.Reply))
}

// Recall returns the operation that looks up the stored reply for a request id in the slot of key. It replies with an
// array whose only element is the stored reply, or with nil if there is none.
func Recall(key []byte, r *Remembered) command.Operation {
	return command.New("recallreply", key, r.ID, r.checksums())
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
// for its retries: key, request id, retention in milliseconds, checksums and encoded reply.
func parseRemembered(args [][]byte) (r *Remembered, ok bool) {
	ms, valid := syntax.ParseInt(args[3])
	r = &Remembered{Idempotent: command.Idempotent{ID: args[2], Retention: time.Duration(ms) * time.Millisecond}}
	hasChecksums := r.parseChecksums(args[4])
	reply, rest, malformed := command.DecodeReply(args[5])
	r.Reply = reply
	return r, valid && ms >= 0 && ms <= katakv.MaxRequestRetention.Milliseconds() && hasChecksums && malformed == nil &&
		len(rest) == 0 && isRequestID(args[2])
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "recallreply", Arity: 4, Flags: command.SpecReadOnly, FirstKey: 1, LastKey: 1, Step: 1,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		r, _ := parseRecall(args)
		return tx.Internode().(Shard).Recall(args[1], r)
	},
	Options: func(args [][]byte) *katakv.Error {
		if _, ok := parseRecall(args); !ok {
			return syntax.ErrSyntax
		}
		return nil
	},
})

// parseRecall decodes and validates the arguments of [Recall]: key, request id and checksums.
func parseRecall(args [][]byte) (r *Remembered, ok bool) {
	r = &Remembered{Idempotent: command.Idempotent{ID: args[2]}}
	hasChecksums := r.parseChecksums(args[3])
	return r, hasChecksums && isRequestID(args[2])
}

func isRequestID(id []byte) bool { return len(id) > 0 && len(id) <= katakv.MaxRequestIDBytes }

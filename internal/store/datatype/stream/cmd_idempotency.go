package stream

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

var errIdempotentID = syntax.Invalidf("syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs")

// parseProducer parses XADD's option "IDMP producer id" or "IDMPAUTO producer" at position at, and returns the
// position of its last argument. These options let the stream detect a message that a producer sends again. IDMPAUTO
// has no id argument, because the id is derived from the message.
func (o *streamAddOptions) parseProducer(args [][]byte, at int) (end int, err *katakv.Error) {
	if o.producer != nil {
		return at, syntax.Invalidf("syntax error, IDMP/IDMPAUTO specified multiple times")
	}
	name, end := "IDMPAUTO", at+1
	if syntax.EqualFold(args[at], "idmp") {
		name, end, o.iid = "IDMP", at+2, args[at+2]
	}
	switch o.producerAt, o.producer = at, args[at+1]; {
	case len(o.producer) == 0:
		err = syntax.Invalidf("syntax error, %s requires a non-empty producer ID", name)
	case len(args[end]) == 0:
		err = syntax.Invalidf("syntax error, IDMP requires a non-empty idempotent ID")
	}
	return end, err
}

// idempotencyID returns the id of the message; nil without IDMP and IDMPAUTO.
func (o *streamAddOptions) idempotencyID() []byte {
	if o.producer != nil && o.iid == nil {
		return contentID(o.fields)
	}
	return o.iid
}

// contentID returns the idempotency id that XADD IDMPAUTO derives from a message, to detect duplicates. It hashes
// each pair of field and value, and combines the hashes by sum and XOR, so the order of the pairs does not matter.
// The result must equal that of Redis 8.8 bit for bit, so that imported and exported ids stay valid.
func contentID(fields [][]byte) []byte {
	var sum, xor xxh3.Uint128
	var pair []byte
	for ; len(fields) > 1; fields = fields[2:] {
		pair = binary.LittleEndian.AppendUint64(append(pair[:0], fields[0]...), uint64(len(fields[0])))
		pair = append(pair, fields[1]...)
		h := xxh3.Hash128(pair)
		sum.Lo, sum.Hi, xor.Lo, xor.Hi = sum.Lo+h.Lo, sum.Hi+h.Hi, xor.Lo^h.Lo, xor.Hi^h.Hi
	}
	id := binary.LittleEndian.AppendUint64(nil, sum.Lo^bits.RotateLeft64(xor.Hi, 1))
	return binary.LittleEndian.AppendUint64(id, sum.Hi^bits.RotateLeft64(xor.Lo, 1))
}

// Replayed translates a command from Redis's replication stream or append-only file into client commands with the
// same effect, for migration. Only an idempotent XADD (IDMP or IDMPAUTO) needs translating.
//
// Redis logs such an XADD with the new entry's id, which clients must not combine with IDMP. So it becomes a plain
// XADD and an XIDMPRECORD, which records the idempotency id. If the logged id is still *, the message was a duplicate
// and added nothing, so no command is returned.
func Replayed(args [][]byte) [][][]byte {
	if !syntax.EqualFold(args[0], "xadd") {
		return [][][]byte{args}
	}
	o, err := parseStreamAdd(args)
	switch {
	// This comes before the check of err: Redis may have rewritten ~ to =, which does not parse together with LIMIT.
	case o.producer != nil && o.anyID:
		return nil
	case err != nil || o.producer == nil:
		return [][][]byte{args}
	}
	next := o.producerAt + 2
	if o.iid != nil {
		next++
	}
	return [][][]byte{
		slices.Concat(args[:o.producerAt], args[next:]),
		{[]byte("XIDMPRECORD"), args[1], o.producer, o.idempotencyID(), args[o.idAt]},
	}
}

// openExistingStream is OpenKey with an error for an absent key.
var openExistingStream = openOrFail(command.ErrNoKey)

// openOrFail returns a function that opens a stream like OpenKey, but fails with the error absent if the key does not
// exist.
func openOrFail(absent *katakv.Error) datatype.Opener[*Stream] {
	return func(tx command.Tx, key []byte) (*Stream, *katakv.Error) {
		s, err := OpenKey(tx, key)
		if err == nil && !s.Exists() {
			err = absent
		}
		return s, err
	}
}

var _ = commands.Add(&command.Spec{
	Name: "xidmprecord", Syntax: "key pid iid id", Arity: 5,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "8.6.2",
	Complexity: "O(1)", Access: "RW update", Exec: recordIdempotencyID,
	Summary: "Records the idempotency id of an existing entry, for tools that copy streams",
})

// recordIdempotencyID executes XIDMPRECORD, with which tools that copy a stream associate a producer's idempotency id
// with an existing entry. A retried XADD is then recognized on the copy too. Recording the same association again
// succeeds, but an id that belongs to another entry is an error.
func recordIdempotencyID(tx command.Tx, args [][]byte) command.Reply {
	producer, iid := args[2], args[3]
	id, err := parseExactID(args[4], 0)
	switch {
	case err != nil:
		return command.ErrorReply(err)
	case len(producer) == 0:
		return command.ErrorReply(syntax.Invalidf("producer ID must be non-empty"))
	case len(iid) == 0:
		return command.ErrorReply(syntax.Invalidf("idempotent ID must be non-empty"))
	}
	s, err := openExistingStream(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	switch known, found := s.Idempotency().Find(producer, iid); {
	case !s.Has(id):
		return command.ErrorReply(syntax.Invalidf("No such message in stream"))
	case !found:
		s.Idempotency().Record(producer, iid, id)
		s.Save()
	case known != id:
		return command.ErrorReply(syntax.Invalidf("IID already exists for this producer with a different stream ID"))
	}
	return command.OKReply()
}

var _ = commands.Add(&command.Spec{
	Name: "xcfgset", Syntax: "key [IDMP-DURATION duration] [IDMP-MAXSIZE maxsize]", Arity: -2,
	Flags: command.SpecWrite | command.SpecFast, Since: "8.6.0",
	Complexity: "O(1)", Access: "RW update", Exec: configureStream,
	Summary: "Sets for how many seconds, and how many for each producer, idempotency ids are kept; a change drops all",
})

// configureStream executes XCFGSET: it sets for how long, and how many per producer, a stream keeps the idempotency
// ids with which XADD detects duplicates. An omitted option keeps its value. Setting the window drops all ids, so it
// is set only if a value really changes.
func configureStream(tx command.Tx, args [][]byte) command.Reply {
	s, err := openExistingStream(tx, args[1])
	var w Window
	for rest := args[2:]; len(rest) > 0 && err == nil; rest = rest[2:] {
		switch {
		case len(rest) > 1 && syntax.EqualFold(rest[0], "idmp-duration"):
			err = parseWindowBound(&w.Duration, rest[1], "IDMP-DURATION", rdb.MaxIdempotencyDuration, "seconds")
		case len(rest) > 1 && syntax.EqualFold(rest[0], "idmp-maxsize"):
			err = parseWindowBound(&w.MaxSize, rest[1], "IDMP-MAXSIZE", rdb.MaxIdempotencySize, "entries")
		default:
			return command.ErrorReply(syntax.ErrSyntax)
		}
	}
	if err != nil {
		return command.ErrorReply(err)
	}
	if len(args) == 2 {
		return command.ErrorReply(syntax.Invalidf("At least one parameter must be specified"))
	}
	old := s.Idempotency().Window()
	if w.Duration, w.MaxSize = cmp.Or(w.Duration, old.Duration), cmp.Or(w.MaxSize, old.MaxSize); w != old {
		s.Idempotency().SetWindow(w)
		s.Save()
	}
	return command.OKReply()
}

// parseWindowBound parses the value of the XCFGSET option name into *bound, and checks that it lies in [1, most].
// Zero is never valid, so a nonzero *bound means that the option was given twice.
func parseWindowBound(bound *uint64, arg []byte, name string, most int64, unit string) *katakv.Error {
	n, ok := syntax.ParseInt(arg)
	switch {
	case *bound != 0:
		return syntax.Invalidf("%s specified multiple times", name)
	case !ok:
		return syntax.ErrNotInteger
	case n < 1 || n > most:
		return syntax.Invalidf("%s must be between 1 and %d %s", name, most, unit)
	}
	*bound = uint64(n)
	return nil
}

// idempotencyFields returns the fields of XINFO STREAM about idempotency ids.
func idempotencyFields(ids *Idempotency) [][]command.Reply {
	producers, tracked := ids.Tracked()
	return [][]command.Reply{
		named("idmp-duration", command.IntReply(int64(ids.Window().Duration))),
		named("idmp-maxsize", command.IntReply(int64(ids.Window().MaxSize))),
		named("pids-tracked", command.IntReply(int64(producers))),
		named("iids-tracked", command.IntReply(int64(tracked))),
		named("iids-added", command.IntReply(int64(ids.Added))),
		named("iids-duplicates", command.IntReply(int64(ids.Duplicates))),
	}
}

package command_test

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/testbed/commandtest"
)

// withRequestID returns the operation with a request id.
func withRequestID(op command.Operation, id string, retention time.Duration) command.Operation {
	op.Idempotent = &command.Idempotent{ID: []byte(id), Retention: retention}
	return op
}

// operations has those that nodes send each other beside clients' commands, and the extremes.
func operations() []command.Operation {
	all := withoutPrepares()
	for _, p := range commandtest.Participants() {
		all = append(all, p.Operation())
	}
	return append(all, txn.StepOf(txn.ID{Node: 1, Number: 2}, 3, txn.StepAsk))
}

func withoutPrepares() []command.Operation {
	scan := internode.Scan{Slots: slot.All, Start: []byte{}, Count: 1}
	scan.From, scan.To = []byte("from"), []byte("to")
	inDatabase := command.New("get", []byte("k"))
	inDatabase.DB, inDatabase.NoTouch = 15, true
	return []command.Operation{
		command.New("get", commandtest.List("k")...),
		command.New("mget", commandtest.List("a", "", "a")...),
		command.New("set", commandtest.List("", "", "xx", "GET")...),
		command.New("mset", commandtest.List("k", "v", "l", strings.Repeat("w", 70_000))...),
		command.New("incrby", commandtest.List("n", "-9223372036854775808")...),
		command.New("append", commandtest.List(strings.Repeat("k", katakv.MaxKeyBytes), "v")...),
		inDatabase,
		keyspace.CountKeys(katakv.SlotCount - 1),
		kata.GetRecord([]byte("k")),
		kata.SetRecord([]byte("k"), []byte("v"), kata.Condition{Revision: katakv.MaxRevision}, kata.Expiry{}),
		kata.DeleteRecord([]byte("k"), kata.Condition{Present: true}),
		scan.Operation(0),
		internode.ChangeMap([]byte("{}")),
		internode.AskShardStatus(1 << 60),
		internode.AwaitShardStatus(7, 8),
		internode.AskAudit(7),
		internode.AskAuditReport(7),
		withRequestID(command.New("incr", []byte("n")), "a", time.Minute),
		withRequestID(command.New("mset", commandtest.List("k", "v", "l", "w")...), strings.Repeat("\x00", katakv.MaxRequestIDBytes), katakv.MaxRequestRetention),
	}
}

func TestOperationRoundTrip(t *testing.T) {
	var all []byte
	for _, op := range operations() {
		if err := op.Check(); err != nil {
			t.Fatalf("check %s: %v", op.Spec.FullName(), err)
		}
		all = command.AppendOperation(all, &op)
	}
	rest := all
	for i, want := range operations() {
		got, after, err := command.DecodeOperation(rest)
		if err != nil {
			t.Fatalf("operation %d: %v", i, err)
		}
		if !commandtest.SameOperation(&got, &want) {
			t.Fatalf("operation %d: got %+v, want %+v", i, got, want)
		}
		rest = after
	}
	if len(rest) != 0 {
		t.Fatalf("%d bytes left", len(rest))
	}
}

func TestOperationCutShort(t *testing.T) {
	for _, op := range operations() {
		data := command.AppendOperation(nil, &op)
		step := 1 + len(data)/500
		for n := 0; n < len(data); n += step {
			if _, _, err := command.DecodeOperation(data[:n]); !errors.Is(err, command.ErrMalformed) {
				t.Fatalf("%s cut to %d of %d bytes: got %v, want ErrMalformed", op.Spec.FullName(), n, len(data), err)
			}
		}
	}
}

func TestOperationMalformed(t *testing.T) {
	huge := []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f}
	cases := []struct {
		name string
		data []byte
	}{
		{"unknown command", commandtest.Encoded("nonsense", "k")},
		{"unknown database", append([]byte{slot.Indexes + 1}, commandtest.Encoded("get", "k")[1:]...)},
		{"nothing", commandtest.Encoded()},
		{"get without key", commandtest.Encoded("get")},
		{"set without value", commandtest.Encoded("set", "k")},
		{"unpaired mset", commandtest.Encoded("mset", "k", "v", "l")},
		{"unknown option", commandtest.Encoded("set", "k", "v", "what")},
		{"no revision", commandtest.Encoded("kata", "set", "k", "v", "if", "0")},
		{"no command on data", commandtest.Encoded("ping")},
		{"refused command", commandtest.Encoded("cluster", "meet", "h", "1")},
		{"command behind another", commandtest.Encoded("kata", "once", "id", "incr", "n")},
		{"page without start", commandtest.Encoded("page", "7", "p")},
		{"slot out of range", commandtest.Encoded("page", "16384", "p", "s")},
		{"no shard", commandtest.Encoded("shardstatus", "-1")},
		{"many arguments", append([]byte{0}, huge...)},
		{"long argument", append([]byte{0, 1}, huge...)},
		{"key over the limit", commandtest.Encoded("get", strings.Repeat("k", katakv.MaxKeyBytes+1))},
	}
	for _, c := range cases {
		if op, _, err := command.DecodeOperation(c.data); !errors.Is(err, command.ErrMalformed) {
			t.Errorf("%s: got %+v, %v, want ErrMalformed", c.name, op, err)
		}
	}
}

func TestReplyRoundTrip(t *testing.T) {
	var all []byte
	for _, r := range commandtest.Replies() {
		all = command.AppendReply(all, &r)
	}
	rest := all
	for i, want := range commandtest.Replies() {
		got, after, err := command.DecodeReply(rest)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("reply %d: got %+v, %v; want %+v", i, got, err, want)
		}
		whole := rest[:len(rest)-len(after)]
		for n := range whole {
			if _, _, err := command.DecodeReply(whole[:n]); !errors.Is(err, command.ErrMalformed) {
				t.Fatalf("reply %d cut to %d of %d bytes: got %v, want ErrMalformed", i, n, len(whole), err)
			}
		}
		rest = after
	}
	if len(rest) != 0 {
		t.Fatalf("%d bytes left", len(rest))
	}
}

func TestReplyLongMessageIsCut(t *testing.T) {
	r := command.ErrorReply(&katakv.Error{Code: katakv.CodeInvalid, Message: strings.Repeat("x", 1<<20)})
	got, _, err := command.DecodeReply(command.AppendReply(nil, &r))
	if err != nil || len(got.Err.Message) != 4<<10 {
		t.Fatalf("got %d bytes of message, %v; want 4096", len(got.Err.Message), err)
	}
}

func TestReplyMalformed(t *testing.T) {
	cases := []struct {
		name string
		data []byte
	}{
		{"unknown kind", []byte{8}},
		{"unknown code", []byte{5, 200, 0, 0, 0}},
		{"slot out of range", []byte{5, 1, 0, 0x80, 0x80, 1, 0}},
		{"endless nesting", bytes.Repeat([]byte{4, 1}, 1000)},
		{"array longer than the data", []byte{4, 0xff, 0xff, 0x3f, 0}},
	}
	for _, c := range cases {
		if _, _, err := command.DecodeReply(c.data); !errors.Is(err, command.ErrMalformed) {
			t.Errorf("%s: got %v, want ErrMalformed", c.name, err)
		}
	}
}

func FuzzDecodeOperation(f *testing.F) {
	for _, op := range operations() {
		if op.Bytes() < 1000 {
			f.Add(command.AppendOperation(nil, &op))
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		op, rest, err := command.DecodeOperation(data)
		if err != nil {
			return
		}
		if err := op.Check(); err != nil {
			t.Fatalf("decoded what does not check: %v", err)
		}
		again, left, err := command.DecodeOperation(command.AppendOperation(nil, &op))
		if err != nil || len(left) != 0 || !commandtest.SameOperation(&again, &op) || len(rest) >= len(data) {
			t.Fatalf("got %+v, %d left, %v; want %+v", again, len(left), err, op)
		}
	})
}

func FuzzDecodeReply(f *testing.F) {
	for _, r := range commandtest.Replies() {
		f.Add(command.AppendReply(nil, &r))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r, rest, err := command.DecodeReply(data)
		if err != nil {
			return
		}
		again, left, err := command.DecodeReply(command.AppendReplyWithSubcodes(nil, &r))
		if err != nil || len(left) != 0 || !reflect.DeepEqual(again, r) || len(rest) >= len(data) {
			t.Fatalf("got %+v, %d left, %v; want %+v", again, len(left), err, r)
		}
	})
}

func BenchmarkDecodeSet(b *testing.B) {
	op := command.New("set", []byte("user:1234567890"), bytes.Repeat([]byte("v"), 128))
	data := command.AppendOperation(nil, &op)
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := command.DecodeOperation(data); err != nil {
			b.Fatal(err)
		}
	}
}

// HGETALL of a large hash returns more elements than a command may have arguments.
func TestLongArrayIsDecoded(t *testing.T) {
	long := command.Reply{Kind: command.ReplyArray, Array: make([]command.Reply, katakv.MaxCommandArgs+1)}
	if got, _, err := command.DecodeReply(command.AppendReply(nil, &long)); err != nil || len(got.Array) != len(long.Array) {
		t.Errorf("got %d elements and %v, want %d", len(got.Array), err, len(long.Array))
	}
}

func TestSubcodes(t *testing.T) {
	// The messages are those of release 0.4.0.
	for code, message := range map[katakv.Code]string{
		subcode.Overdue:    "s3 did not get to the write in time; nothing was changed: try again later",
		subcode.Reserved:   "a command on several shards has reserved the key; nothing was changed: try again",
		subcode.LacksSlots: "Script attempted to access keys that do not hash to the same slot: name its keys",
		subcode.NoAccessHistory: "the use of keys is recorded only in databases with a limit, and by the leader of the shard: " +
			"see CONFIG SET maxmemory, and read at level strong",
	} {
		nested := func(c katakv.Code, text string) *command.Reply {
			return &command.Reply{Kind: command.ReplyArray, Array: []command.Reply{command.ErrorReply(&katakv.Error{Code: c, Message: text})}}
		}
		refined, public := nested(code, message), nested(subcode.Public(code), message)
		legacy := command.AppendReply(nil, refined)
		if want := command.AppendReplyWithSubcodes(nil, public); !bytes.Equal(legacy, want) {
			t.Errorf("an older node gets %q, want %q", legacy, want)
		}
		for _, encoded := range [][]byte{legacy, command.AppendReplyWithSubcodes(nil, nested(code, "any text"))} {
			if got, _, err := command.DecodeReply(encoded); err != nil || got.Array[0].Err.Code != code {
				t.Errorf("%q: got %v, %v, want code %d", encoded, got, err, code)
			}
		}
		got, want := refined.Array[0].Err, public.Array[0].Err
		if got.Error() != want.Error() || got.Status() != want.Status() || got.Code.String() != want.Code.String() || !errors.Is(got, want) {
			t.Errorf("a client can tell code %d from %d", got.Code, want.Code)
		}
	}
}

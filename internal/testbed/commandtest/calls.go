package commandtest

import (
	"encoding/hex"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/rdb"
)

// Split returns the words of a line as arguments.
func Split(line string) [][]byte {
	var args [][]byte
	for _, word := range strings.Fields(line) {
		args = append(args, []byte(word))
	}
	return args
}

// ErrorText returns the text of an error, or "" for nil.
func ErrorText(err *katakv.Error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// List returns strings as arguments.
func List(items ...string) [][]byte {
	var out [][]byte
	for _, s := range items {
		out = append(out, []byte(s))
	}
	return out
}

// SameOperation reports whether two operations are equal.
func SameOperation(a, b *command.Operation) bool {
	return a.Spec == b.Spec && a.DB == b.DB && reflect.DeepEqual(a.Args, b.Args) &&
		reflect.DeepEqual(a.Idempotent, b.Idempotent) && a.NoTouch == b.NoTouch
}

// Call executes a command, and returns its answer or why it is refused.
func (s *Store) Call(args ...string) string {
	s.t.Helper()
	op, err := command.Parse(List(args...))
	if err != nil {
		return err.Error()
	}
	reply := s.Run(&op)
	return Show(&reply)
}

// Payload decodes a DUMP payload from its text in a test.
func Payload(t testing.TB, text string) []byte {
	t.Helper()
	data, err := hex.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// Sealed is a payload of an RDB version.
func Sealed(body string, version uint16) string {
	return string(rdb.Seal([]byte(body), version))
}

// Answers calls commands one after the other on an empty store. Each line is followed by what is wanted.
func Answers(t *testing.T, lines [][2]string) {
	t.Helper()
	s := NewStore(t)
	for _, line := range lines {
		op, err := command.Parse(Split(line[0]))
		got := ErrorText(err)
		if err == nil {
			reply := s.Run(&op)
			got = Show(&reply)
		}
		if got != line[1] {
			t.Errorf("%.100q: got %s, want %s", line[0], got, line[1])
		}
	}
}

// WrongType is the error for a key of another type.
const WrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"

// SortedWords returns the elements of a shown reply without their order.
func SortedWords(reply string) []string {
	return slices.Sorted(strings.FieldsSeq(strings.NewReplacer("[", " [ ", "]", " ] ").Replace(reply)))
}

// TextsOf returns arguments as strings.
func TextsOf(args [][]byte) []string {
	texts := make([]string, len(args))
	for i := range args {
		texts[i] = string(args[i])
	}
	return texts
}

// Participants returns sample participants of a cross-shard transaction: a primary participant, one with a request id,
// script rules and watched keys, and an empty one.
func Participants() []txn.Participant {
	key := []byte("{a}k")
	here := slot.Of(key)
	single := slot.In(3, nil)
	return []txn.Participant{
		{
			Transaction: txn.ID{Node: 3, Number: 1 << 60}, Slot: here, Primary: here, Repeats: 4,
			Slots: []katakv.Slot{0, here, katakv.SlotCount - 1},
			Commands: []command.Operation{
				command.New("mset", key, []byte("v"), []byte("{a}l"), []byte{}), command.New("get", key),
			},
		},
		{
			Slot: single, Primary: here, Idempotent: &command.Idempotent{ID: []byte("id"), Retention: time.Minute},
			ScriptRules: []byte("rules"),
			Watched: []txn.WatchedIn{
				{DB: 3, Watched: txn.Watched{Key: []byte("x"), Revision: 7}},
				{DB: 3, Watched: txn.Watched{Key: []byte("")}},
			},
			Commands: []command.Operation{inDatabase(3, command.New("incr", []byte("n")))},
		},
		{Slot: 7, Primary: 0},
	}
}

func inDatabase(db uint8, op command.Operation) command.Operation {
	op.DB = db
	return op
}

// Replies returns samples of replies.
func Replies() []command.Reply {
	return []command.Reply{
		{},
		command.OKReply(),
		command.IntReply(math.MinInt64),
		command.BulkReply([]byte{}),
		command.BulkReply([]byte("value")),
		command.StatusReply("string"),
		command.RevisionReply(0),
		{Kind: command.ReplyArray, Array: []command.Reply{}},
		{Kind: command.ReplyArray, Array: []command.Reply{
			{},
			command.IntReply(7),
			{Kind: command.ReplyArray, Array: []command.Reply{command.BulkReply([]byte("deep"))}},
		}},
		command.ErrorReply(&katakv.Error{Code: katakv.CodeMoved, Message: "ask there", Slot: 16383, Leader: 1 << 60}),
		{Kind: command.ReplyMap, Array: []command.Reply{command.BulkReply([]byte("len")), command.IntReply(7)}},
		{Kind: command.ReplySet, Array: []command.Reply{command.BulkReply([]byte("a"))}},
		{Kind: command.ReplyPairs, Array: []command.Reply{command.BulkReply([]byte("a")), command.IntReply(7)}},
		{Kind: command.ReplyNilArray},
		{Kind: command.ReplyDouble, Bulk: []byte("1.5")},
		command.ProtocolReply(command.BulkReply([]byte("1")), command.IntReply(1)),
		command.ErrorReply(&katakv.Error{}),
		RecordReply(katakv.MaxRevision, "v"),
		kata.Change{Applied: true, Revision: 7}.Reply(),
		(&internode.Page{
			Next: katakv.SlotCount, Start: []byte{}, Large: []byte{}, Count: 1,
			Packed: keyrange.Pack([]keyrange.Record{{Key: []byte("k"), Revision: 1, Value: []byte{}}}),
		}).Reply(),
	}
}

// RecordReply is what KATA GET answers.
func RecordReply(revision katakv.Revision, value string) command.Reply {
	return command.Reply{
		Kind:  command.ReplyArray,
		Array: []command.Reply{command.RevisionReply(revision), command.BulkReply([]byte(value))},
	}
}

// Encoded is the binary form of a command that need not be right.
func Encoded(args ...string) []byte {
	return command.AppendOperation(nil, &command.Operation{Args: List(args...)})
}

// StreamCalls make streams of each kind: in the forms of Redis 5.0 and 7.0, large, with groups and without entries.
var StreamCalls = map[string][]string{
	"never changed": {"XADD k 5-1 name ann age 40", "XADD k 5-2 name bob age -1", "XADD k 7-0 other 5000000000 x y"},
	"all read": {
		"XADD k 1-1 f v", "XADD k 1-2 f v", "XGROUP CREATE k g 0", "XREADGROUP GROUP g ann STREAMS k >",
		"XREADGROUP GROUP g bob STREAMS k 0", "XACK k g 1-1",
	},
	"deleted": {
		"XADD k 1-1 f v", "XADD k 1-2 f v", "XADD k 1-3 f v", "XGROUP CREATE k g 0",
		"XREADGROUP GROUP g ann COUNT 2 STREAMS k >", "XDEL k 1-2",
	},
	"empty":        {"XADD k 3-1 f v", "XGROUP CREATE k g $", "XGROUP CREATE k h 0", "XTRIM k MAXLEN 0"},
	"only a group": {"XGROUP CREATE k g $ MKSTREAM"},
	"set by hand": {
		"XADD k 3-1 f v", "XSETID k 9-9 ENTRIESADDED 70 MAXDELETEDID 8-0", "XGROUP CREATE k g 3-1 ENTRIESREAD 12",
	},
	"large": append(strings.Split(strings.Repeat("XADD k * field "+strings.Repeat("v", 50)+"|", 700),
		"|")[:700], "XTRIM k MAXLEN 650", "XGROUP CREATE k g 0", "XREADGROUP GROUP g ann COUNT 300 STREAMS k >"),
}

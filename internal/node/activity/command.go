package activity

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/keycounts"
)

// Client identifies a connection.
type Client struct {
	Address string        `json:"address"`
	Name    string        `json:"name"`
	User    string        `json:"user"`
	Node    katakv.NodeID `json:"node"`
}

// Command is a command that a client has sent.
type Command struct {
	// Args are the arguments as the client sent them, without passwords.
	Args [][]byte
	// Operation has the command's spec, database and keys.
	Operation command.Operation
	// Weight is how many commands this one stands for; zero if it is no sample.
	Weight     int64
	ReplyBytes int
	// Duration is the command's share of the time that its batch took.
	Duration time.Duration
}

func (c *Command) bytes() int64 { return int64(RequestBytes(c.Args) + c.ReplyBytes) }

// RequestBytes returns the size of a command in RESP.
func RequestBytes(args [][]byte) int {
	size := lineBytes(int64(len(args)))
	for _, arg := range args {
		size += lineBytes(int64(len(arg))) + len(arg) + len("\r\n")
	}
	return size
}

// ReplyBytes estimates the size of a reply in RESP2 without encoding it, for the traffic statistics of keys and
// clients. A reply without an integer, a string or elements counts as +OK.
func ReplyBytes(r *command.Reply) int {
	switch {
	case r.Kind == command.ReplyInt:
		return lineBytes(r.Int)
	case r.Kind == command.ReplySpooled:
		return len(r.Spooled().Head) + r.Spooled().Bytes
	case r.Bulk != nil:
		return lineBytes(int64(len(r.Bulk))) + len(r.Bulk) + len("\r\n")
	case r.Array == nil:
		return len("+OK\r\n")
	}
	size := lineBytes(int64(len(r.Array)))
	for i := range r.Array {
		size += ReplyBytes(&r.Array[i])
	}
	return size
}

// lineBytes returns the length of a RESP line with the number n.
func lineBytes(n int64) int {
	size := len("$0\r\n")
	for ; n >= 10; n /= 10 {
		size++
	}
	return size
}

// key identifies a key in a table. Long names are truncated, and the slot distinguishes most keys whose truncated names
// are equal.
type key struct {
	DB   uint8
	Slot katakv.Slot
	Name string
}

func newKey(db uint8, name []byte) key {
	return key{DB: db, Slot: slot.In(db, name), Name: keycounts.ShortName(name)}
}

// ShortName truncates a name for the statistics. It keeps one byte more than a summary shows, which marks the name as
// truncated.
func ShortName(name string) string {
	if len(name) <= keycounts.MaxNameBytes {
		return name
	}
	return strings.Clone(name[:keycounts.MaxNameBytes+1])
}

// maxCountedKeys bounds the work for a command with many keys.
const maxCountedKeys = 4

// sampledKeys yields up to limit evenly spaced keys of an operation, each with the number of keys that it represents.
// That bounds the cost of counting a command with many keys. The first position is random, so that every key has the
// same chance. Internal staging keys are left out.
func sampledKeys(op *command.Operation, limit int, dice *Dice) iter.Seq2[key, int64] {
	return func(yield func(key, int64) bool) {
		n := op.NumKeys()
		step := max((n+limit-1)/limit, 1)
		for i := int(dice.roll() % uint64(step)); i < n; i += step {
			if name := op.Key(i); !command.IsStaging(name) && !yield(newKey(op.DB, name), int64(step)) {
				return
			}
		}
	}
}

// Viewer is the user to whom activity is shown.
type Viewer interface {
	MayRun(command string) bool
	MayUseDatabase(database uint8) bool
	SeesAllKeys() bool
	SeesKey(key []byte) bool
	MaySubscribe(channel []byte, pattern bool) bool
}

// sees reports whether a viewer's ACL allows it to see a key. ACL patterns cannot be matched against a truncated name,
// so such a key requires access to all keys.
func sees(v Viewer, name string) bool {
	return v.SeesAllKeys() || len(name) <= keycounts.MaxNameBytes && v.SeesKey([]byte(name))
}

// maxSubjectKeys bounds the keys that are kept with a command to check permissions.
const maxSubjectKeys = 64

// Subject is what a viewer needs permission for to see a command's arguments.
type Subject struct {
	// Keys is empty if the command names no key or too many. Then the viewer must have access to all keys.
	Keys []string
	// Channel is set if the command publishes a message.
	Channel *string
}

// subjectOf returns the channel or keys for which a user needs ACL permissions to see a command in MONITOR or among the
// slow commands. For a command that contains other commands, or has more than maxSubjectKeys keys, it returns no keys.
// Only users with access to all keys can see such a command.
func subjectOf(op *command.Operation) (s Subject) {
	if op.Spec.Flags.Has(command.SpecPublishes) {
		channel := string(op.Args[1][:min(len(op.Args[1]), katakv.MaxKeyBytes)])
		return Subject{Channel: &channel}
	}
	if op.Spec.HoldsCommands() || txn.Of(op) != nil || op.NumKeys() > maxSubjectKeys {
		return s
	}
	for i := range op.NumKeys() {
		s.Keys = append(s.Keys, keycounts.ShortName(op.Key(i)))
	}
	return s
}

// VisibleTo reports whether a viewer's ACL allows it to see the command's arguments.
func (s *Subject) VisibleTo(v Viewer) bool {
	if s.Channel != nil {
		return v.MaySubscribe([]byte(*s.Channel), false)
	}
	hidden := func(name string) bool { return !sees(v, name) }
	return !slices.ContainsFunc(s.Keys, hidden) && (len(s.Keys) > 0 || v.SeesAllKeys())
}

// withEllipsis marks a name that was cut.
func withEllipsis(name string) string {
	if len(name) > keycounts.MaxNameBytes {
		return name[:keycounts.MaxNameBytes] + "..."
	}
	return name
}

// printable escapes backslashes, invalid UTF-8, and characters that a terminal or browser would act on.
func printable(name string) string {
	var b strings.Builder
	for rest := withEllipsis(name); rest != ""; {
		r, size := utf8.DecodeRuneInString(rest)
		switch {
		case r == '\\':
			b.WriteString(`\\`)
		case r != utf8.RuneError && unicode.IsPrint(r):
			b.WriteRune(r)
		default:
			for _, c := range []byte(rest[:size]) {
				fmt.Fprintf(&b, `\x%02x`, c)
			}
		}
		rest = rest[size:]
	}
	return b.String()
}

package commandtest

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// MaxStoredBytes is the limit on values of a store, unless a test sets another one.
const MaxStoredBytes = 100

// Store is a shard in a map. It holds commands to the contract of [Tx].
type Store struct {
	keyspace.Lister // for commands between nodes, which it does not execute
	t               testing.TB
	Records         map[string]kata.Record
	Expiries        map[string]int64
	// collections are of keys that hold no string.
	collections map[string]stored
	random      uint64
	revision    katakv.Revision // the last one
	op          *command.Operation
	Written     int // by op
	// given is what op has read, and what that was.
	given    [][2][]byte
	MaxBytes int
	Level    katakv.FeatureLevel
	Rules    []byte
	told     []string // the names of events
	// wrongType says that the command in hand has taken a collection for a string. It is refused for that, as soon as
	// it does.
	wrongType bool
	Refuses   bool // reads return nothing, and writes do nothing, as when a command has read too much
}

// NewStore returns an empty store.
func NewStore(t testing.TB) *Store {
	return &Store{
		t: t, Records: map[string]kata.Record{}, Expiries: map[string]int64{}, collections: map[string]stored{},
		revision: katakv.NewRevision(1, 0), MaxBytes: MaxStoredBytes, Level: katakv.MaxFeatureLevel,
	}
}

// Clone returns a store that goes on by itself.
func (s *Store) Clone() *Store {
	c := *s
	c.Records, c.Expiries, c.collections = maps.Clone(s.Records), maps.Clone(s.Expiries), maps.Clone(s.collections)
	for key, held := range c.collections {
		c.collections[key] = stored{held.of, held.elements.Clone()}
	}
	return &c
}

// Run executes an operation: it writes only if it may, and nothing if its answer is an error.
func (s *Store) Run(op *command.Operation) command.Reply {
	s.t.Helper()
	s.op, s.Written, s.given = op, 0, nil
	refuses := s.Refuses
	reply := op.Spec.Exec(s, op.Args)
	if s.wrongType {
		reply = command.ErrorReply(&katakv.Error{
			Code: katakv.CodeWrongType, Message: "Operation against a key holding the wrong kind of value",
		})
		s.Refuses, s.wrongType = refuses, false
	}
	for _, pair := range s.given {
		if !bytes.Equal(pair[0], pair[1]) {
			s.fail("changes %q, which it has read", pair[1])
		}
	}
	if s.Written > 0 && (!op.Writes() || reply.Kind == command.ReplyError && reply.Err.Code != katakv.CodeScript) {
		s.t.Errorf("%q: %d writes, and the answer %s", op.Args, s.Written, Show(&reply))
	}
	return reply
}

// Execute holds each command of a transaction to the contract.
func (s *Store) Execute(commands []command.Operation) []command.Reply {
	s.t.Helper()
	whole, written := s.op, 0
	replies := make([]command.Reply, len(commands))
	for i := range commands {
		c := &commands[i]
		if c.Spec.Options == nil || c.Spec.Options(c.Args) == nil {
			replies[i] = s.Run(c)
			written += s.Written
		} else {
			replies[i] = command.ErrorReply(c.CheckOptions())
		}
	}
	s.op, s.Written = whole, written
	return replies
}

// Attempt holds each command of a script to the contract, and takes back what does not count.
func (s *Store) Attempt(
	do func(run func(op *command.Operation) (command.Reply, bool)) (command.Reply, bool),
) command.Reply {
	s.t.Helper()
	whole, written, before := s.op, 0, s.Clone()
	reply, counts := do(func(op *command.Operation) (command.Reply, bool) {
		s.t.Helper()
		reply := s.Execute([]command.Operation{*op})[0]
		written += s.Written
		return reply, true
	})
	s.op, s.Written = whole, written
	if !counts {
		s.Records, s.Expiries, s.collections, s.Written = before.Records, before.Expiries, before.collections, 0
	}
	return reply
}

// ExpectEvents calls a command, and wants it to tell of these events.
func (s *Store) ExpectEvents(call, want string) {
	s.t.Helper()
	s.told = nil
	s.Call(strings.Fields(call)...)
	if got := strings.Join(s.told, " "); got != want {
		s.t.Errorf("%s tells %q, want %q", call, got, want)
	}
}

// FeatureLevel implements [command.Tx].
func (s *Store) FeatureLevel() katakv.FeatureLevel { return s.Level }

// CountSubscribers implements [command.Tx].
func (s *Store) CountSubscribers([]byte, bool, *command.MatchBudget) int { return 0 }

// GovernScript implements [command.Tx]. Scripts have fixed limits.
func (s *Store) GovernScript(command.ScriptProgram) command.ScriptGovernor { return nil }

// ScriptRules implements [command.Tx].
func (s *Store) ScriptRules() []byte { return s.Rules }

// fail reports what breaks the contract.
func (s *Store) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%q: %s", s.op.Args, fmt.Sprintf(format, args...))
}

// find returns the record of a key, which must be one of the operation's.
func (s *Store) find(key []byte) (kata.Record, bool) {
	s.t.Helper()
	name := s.op.Spec.Name
	// they have the watched keys, too, and others that derive
	named := s.op.Spec.Target == command.TargetFunctions || strings.HasSuffix(name, "transaction") ||
		strings.HasPrefix(name, "sort")
	if deleted := s.op.Spec.DeletedRange; deleted != nil {
		named = deleted(s.op.Args).Bounds().Contains(key)
	}
	for i := range s.op.NumKeys() {
		named = named || string(s.op.Key(i)) == string(key)
	}
	if !named {
		s.fail("%q is none of its keys", key)
	}
	r, ok := s.Records[string(key)]
	return r, ok
}

// Find implements [command.Tx].
func (s *Store) Find(key []byte) command.KeyInfo {
	s.t.Helper()
	r, ok := s.find(key)
	if c, held := s.collections[string(key)]; held {
		return command.KeyInfo{
			Type: c.of, Size: c.elements.Size(), Revision: s.revision, ExpireAt: s.Expiries[string(key)],
		}
	}
	if !ok {
		return command.KeyInfo{}
	}
	return command.KeyInfo{
		Type: command.TypeString, Size: len(r.Value), Revision: r.Revision, ExpireAt: s.Expiries[string(key)],
	}
}

// Exists implements [command.Tx].
func (s *Store) Exists(key []byte) bool { return s.Find(key).Found() }

// Read implements [command.Tx].
func (s *Store) Read(key []byte, from, to int) []byte {
	s.t.Helper()
	r, ok := s.find(key)
	if s.Refuses || s.isCollection(key) {
		return nil
	}
	if !ok || s.Written > 0 || from < 0 || from > to || to > len(r.Value) {
		s.fail("reads %d to %d of %q, after %d writes", from, to, r.Value, s.Written)
	}
	value := slices.Clone(r.Value[from:to])
	s.given = append(s.given, [2][]byte{value, slices.Clone(value)})
	return value
}

// isCollection refuses the command if a key holds one.
func (s *Store) isCollection(key []byte) bool {
	_, held := s.collections[string(key)]
	if held {
		s.wrongType, s.Refuses = true, true
	}
	return held
}

// Noon is what a store's clock shows.
const Noon = 1_000_000_000_000

// Now implements [command.Tx].
func (s *Store) Now() int64 { return Noon }

// Present implements [command.Tx].
func (s *Store) Present() int64 { return Noon }

// Expire implements [command.Tx].
func (s *Store) Expire(key []byte, expireAt int64) {
	s.t.Helper()
	r, ok := s.find(key)
	if _, held := s.collections[string(key)]; !ok && !held {
		s.fail("lets a key expire that is not there")
	}
	if s.Refuses {
		return
	}
	if c, held := s.collections[string(key)]; held && (expireAt == 0 || expireAt > Noon) {
		s.Written++
		s.revision++
		s.collections[string(key)], s.Expiries[string(key)] = c, expireAt
		return
	}
	s.Set(key, r.Value, expireAt)
}

// Set implements [command.Tx].
func (s *Store) Set(key, value []byte, expireAt int64) katakv.Revision {
	s.t.Helper()
	s.find(key)
	if s.Refuses {
		return 0
	}
	s.Written++
	s.revision++
	delete(s.Expiries, string(key))
	if expireAt != 0 && expireAt <= Noon {
		delete(s.Records, string(key))
		delete(s.collections, string(key))
		return s.revision
	}
	if expireAt != 0 {
		s.Expiries[string(key)] = expireAt
	}
	delete(s.collections, string(key))
	s.Records[string(key)] = kata.Record{Revision: s.revision, Value: slices.Clone(value)}
	return s.revision
}

// Write implements [command.Tx].
func (s *Store) Write(key []byte, at int, data []byte) {
	s.t.Helper()
	r, _ := s.find(key)
	if s.isCollection(key) {
		return
	}
	if at < 0 || at+len(data) > s.MaxBytes {
		s.fail("writes %d bytes at %d", len(data), at)
	}
	value := make([]byte, max(len(r.Value), at+len(data)))
	copy(value, r.Value)
	copy(value[at:], data)
	s.Set(key, value, s.Expiries[string(key)])
}

// Delete implements [command.Tx].
func (s *Store) Delete(key []byte) {
	s.t.Helper()
	_, ok := s.find(key)
	if _, held := s.collections[string(key)]; !ok && !held {
		s.fail("deletes what is not there")
	}
	if s.Refuses {
		return
	}
	s.Written++
	delete(s.Records, string(key))
	delete(s.collections, string(key))
	delete(s.Expiries, string(key))
}

// Event implements [command.Tx]. It checks that the key belongs to the operation, and records the name of the keyspace
// event for [Store.ExpectEvents]. Package test/e2e compares the events with Redis, for the commands that Redis has.
func (s *Store) Event(_ keyevent.Classes, name string, key []byte) {
	s.t.Helper()
	s.find(key)
	s.told = append(s.told, name)
}

// MaxValueBytes implements [command.Tx].
func (s *Store) MaxValueBytes() int {
	s.t.Helper()
	if !s.op.Writes() {
		s.fail("reads, and asks for a limit on writes")
	}
	return s.MaxBytes
}

// BloomDefaults implements [command.Tx].
func (*Store) BloomDefaults() placement.BloomDefaults { return placement.BloomDefaults{} }

// Copy implements [command.Tx].
func (s *Store) Copy(from, to []byte) {
	s.t.Helper()
	r, ok := s.find(from)
	c, held := s.collections[string(from)]
	if !ok && !held || string(from) == string(to) {
		s.fail("copies what is not there, or to itself")
	}
	if held {
		s.Set(to, nil, s.Expiries[string(from)])
		delete(s.Records, string(to))
		s.collections[string(to)] = stored{c.of, c.elements.Clone()}
		return
	}
	s.Set(to, r.Value, s.Expiries[string(from)])
}

// Move implements [command.Tx].
func (s *Store) Move(from, to []byte) {
	s.t.Helper()
	s.Copy(from, to)
	s.Delete(from)
}

// StoredDatabase is the number of a store's database, for commands on all of it.
const StoredDatabase = 3

// Database implements [command.Tx].
func (s *Store) Database() uint8 { return StoredDatabase }

// Internode implements [command.Tx]. A Store serves no commands between nodes.
func (s *Store) Internode() any { return nil }

// Reach implements [command.Tx].
func (s *Store) Reach() command.Reach { return command.OneSlot }

// OperationSlot implements [command.Tx].
func (s *Store) OperationSlot() katakv.Slot { return slot.In(StoredDatabase, nil) }

// Walk visits all keys in the slot of the database, and in any other slot those that database 0 would have there.
func (s *Store) Walk(w command.Walk, visit func(at katakv.Slot, key []byte, v command.KeyInfo) bool) int {
	hash := func(key string) uint32 { return crc32.Checksum([]byte(key), crc32.MakeTable(crc32.Castagnoli)) }
	home := slot.In(StoredDatabase, nil)
	keys := slices.SortedFunc(maps.Keys(s.Records), func(a, b string) int {
		return cmp.Or(cmp.Compare(hash(a), hash(b)), cmp.Compare(a, b))
	})
	for _, key := range keys {
		wanted := w.First == home && hash(key) >= w.Hash || w.First != home && slot.Of([]byte(key)) == w.First
		if wanted &&
			!visit(w.First, []byte(key), command.KeyInfo{Type: command.TypeString, Size: len(s.Records[key].Value)}) {
			return 0
		}
	}
	return int(w.Last) + 1
}

// List implements [keyspace.Lister].
func (s *Store) List(q keyspace.Query) (keyspace.KeyPage, *katakv.Error) {
	a := keyspace.NewAnswer(q)
	a.Collect(s)
	return a.Page, a.Err
}

// CountKeys implements [keyspace.Lister].
func (s *Store) CountKeys(slot.Range) int64 { return int64(len(s.Records)) }

// OwnWrite implements [keyspace.Lister].
func (s *Store) OwnWrite([]byte) (now command.KeyInfo, written bool) { return now, false }

// ScanBuffer implements [keyspace.Lister].
func (s *Store) ScanBuffer() *keyspace.ScanBuffer { return new(keyspace.ScanBuffer) }

// InParticipant implements [keyspace.Lister].
func (s *Store) InParticipant() bool { return false }

// Used implements [command.Tx].
func (s *Store) Used([]byte) (idle int64, frequency uint8, known bool) { return 3000, 5, true }

// Flush implements [command.Tx].
func (s *Store) Flush(w command.Walk, all bool) int {
	s.t.Helper()
	if all || w.First != slot.In(StoredDatabase, nil) || w.Last != w.First {
		s.fail("deletes %+v, all %v", w, all)
	}
	s.Written++
	clear(s.Records)
	clear(s.collections)
	clear(s.Expiries)
	return int(w.Last) + 1
}

// Show writes a reply as redis-cli does, in one line.
func Show(r *command.Reply) string {
	switch r = r.In(2); r.Kind {
	case command.ReplyNil, command.ReplyNilArray:
		return "nil"
	case command.ReplyOK:
		return "OK"
	case command.ReplyInt:
		return fmt.Sprint(r.Int)
	case command.ReplyBulk, command.ReplyDouble:
		return fmt.Sprintf("%q", r.Bulk)
	case command.ReplyStatus:
		return string(r.Bulk)
	case command.ReplyRevision:
		return katakv.Revision(r.Int).String()
	case command.ReplyError:
		return r.Err.Error()
	}
	elements := make([]string, len(r.Array))
	for i := range r.Array {
		elements[i] = Show(&r.Array[i])
	}
	return "[" + strings.Join(elements, " ") + "]"
}

// Peek implements [command.Tx].
func (s *Store) Peek(key []byte, from, to int) []byte { return s.Read(key, from, to) }

// Hold implements [command.Tx].
func (*Store) Hold(int) bool { return true }

// Sink implements [command.Tx].
func (*Store) Sink(int) command.Sink { return nil }

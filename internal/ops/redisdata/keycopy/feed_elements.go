package keycopy

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
)

// clusterHistory stands in for a replication id if the source is a KataKV cluster. Offsets are then the revisions of
// the changed key.
const clusterHistory = "katakv"

// revisionState returns the position of a key in a KataKV source, from the reply to KATA TYPE: the key's revision
// serves as its offset. The result is zero if the key does not exist or the revision is invalid.
func revisionState(description client.Value) replayState {
	if len(description.Elems) < 2 {
		return replayState{} // there is no such key
	}
	revision, err := katakv.ParseRevision(description.Elems[1].Text())
	if err != nil {
		return replayState{}
	}
	return replayState{history: clusterHistory, offset: int64(revision)}
}

// feedElement is an element of a large collection that has changed.
type feedElement struct {
	Field, Member, Value                   string
	FieldBase64, MemberBase64, ValueBase64 []byte
	Score                                  json.RawMessage
	Expires                                time.Time
	Deleted                                bool
}

// change converts a CDC event about some elements of a large collection into Redis commands, which are replayed on the
// target instead of copying the collection again. The commands write elements, set field expiries, remove elements, and
// set the key's expiry, in that order. It returns nil if the whole value must be read.
func (l *feedLine) change(key string) *change {
	revision, err := katakv.ParseRevision(l.Revision)
	if l.Changed == nil && l.Commands == nil || err != nil {
		return nil
	}
	c := &change{history: clusterHistory, offset: int64(revision), commands: l.Commands}
	name := []byte(key)
	set, remove := [][]byte{nil, name}, [][]byte{nil, name} // the command names are filled in below
	for i := range l.Changed {
		e := &l.Changed[i]
		element := []byte(e.Field + e.Member + string(e.FieldBase64) + string(e.MemberBase64))
		switch {
		case e.Deleted:
			remove = append(remove, element)
		case l.Type == "hash":
			set = append(set, element, []byte(e.Value+string(e.ValueBase64)))
		case l.Type == "zset":
			set = append(set, []byte(strings.Trim(string(e.Score), `"`)), element)
		default:
			set = append(set, element)
		}
		if !e.Expires.IsZero() {
			c.commands = append(c.commands, [][]byte{
				[]byte("HPEXPIREAT"), name, strconv.AppendInt(nil, e.Expires.UnixMilli(), 10),
				[]byte("FIELDS"), []byte("1"), element,
			})
		}
	}
	words := elementCommands[l.Type]
	// Writes come first, so that the collection is never empty, which would delete the key.
	if set[0] = []byte(words.set); len(set) > 2 {
		c.commands = append([][][]byte{set}, c.commands...)
	}
	if remove[0] = []byte(words.remove); len(remove) > 2 {
		c.commands = append(c.commands, remove)
	}
	expiry := [][]byte{[]byte("PERSIST"), name}
	if !l.Expires.IsZero() {
		expiry = [][]byte{[]byte("PEXPIREAT"), name, strconv.AppendInt(nil, l.Expires.UnixMilli(), 10)}
	}
	c.commands = append(c.commands, expiry)
	return c
}

// forRedis5 adapts the stream commands of a CDC event to a target before Redis 7.0. It drops XGROUP CREATECONSUMER,
// since XCLAIM also creates consumers. It cuts other XGROUP commands after the id, which removes the count of entries
// that the group has read.
func (l *feedLine) forRedis5() {
	isXGROUP := func(args [][]byte) bool { return len(args) >= 5 && string(args[0]) == "XGROUP" }
	l.Commands = slices.DeleteFunc(l.Commands, func(args [][]byte) bool {
		return isXGROUP(args) && string(args[1]) == "CREATECONSUMER"
	})
	for i, args := range l.Commands {
		if isXGROUP(args) {
			l.Commands[i] = args[:5]
		}
	}
}

// elementCommands are the commands that write and remove elements, by the name of the collection's type.
var elementCommands = map[string]struct{ set, remove string }{
	"hash": {"HSET", "HDEL"}, "set": {"SADD", "SREM"}, "zset": {"ZADD", "ZREM"},
}

// written converts a CDC event into a write of the key's whole value, or its deletion. If the event is a set without
// the new value, the result is marked as not known, and a worker reads the value from the source.
func (l *feedLine) written(key string) written {
	w := written{key: key, value: dump.Value{Payload: l.Dump}, known: l.Event != "set" || l.Dump != nil}
	if !l.Expires.IsZero() {
		w.value.Expires = l.Expires.UnixMilli()
	}
	revision, err := katakv.ParseRevision(l.Revision)
	// A deleted key has no revision. Derive one from the Raft index in the transaction's name, so that the deletion can
	// be ordered against reads of the key. The index must fit into a revision, hence the bit size.
	if err != nil {
		_, index, _ := strings.Cut(l.Transaction, "-")
		n, _ := strconv.ParseUint(index, 10, 43)
		revision = katakv.NewRevision(katakv.Index(n), 0)
	}
	w.offset = int64(revision)
	return w
}

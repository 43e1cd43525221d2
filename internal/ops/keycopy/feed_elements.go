package keycopy

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/ops/keycopy/dump"
)

// clusterHistory is the name of a KataKV cluster's changes. They are counted by the revision of the changed key.
const clusterHistory = "katakv"

// followedAt returns the state of a key, from the answer to KATA TYPE.
func followedAt(description client.Value) followed {
	if len(description.Elems) < 2 {
		return followed{} // there is no such key
	}
	revision, err := katakv.ParseRevision(description.Elems[1].Text())
	if err != nil {
		return followed{}
	}
	return followed{history: clusterHistory, offset: int64(revision)}
}

// feedElement is an element of a large collection that has changed.
type feedElement struct {
	Field, Member, Value                   string
	FieldBase64, MemberBase64, ValueBase64 []byte
	Score                                  json.RawMessage
	Expires                                time.Time
	Deleted                                bool
}

// change returns the commands that change a large collection as the line says, or nil if its whole value must be read.
func (l *feedLine) change(key string) *change {
	revision, err := katakv.ParseRevision(l.Revision)
	if l.Changed == nil && l.Commands == nil || err != nil {
		return nil
	}
	c := &change{history: clusterHistory, offset: int64(revision), commands: l.Commands}
	name := []byte(key)
	set, remove := [][]byte{nil, name}, [][]byte{nil, name}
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
	if set[0] = []byte(words.set); len(set) > 2 { // first, so that the collection is never empty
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

// forRedis5 removes what servers before Redis 7.0 may lack: the count of entries that a group has read, and the
// creation of a consumer, which XCLAIM also does.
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

// written returns what the line says of the whole value.
func (l *feedLine) written(key string) written {
	w := written{key: key, value: dump.Value{Payload: l.Dump}, known: l.Event != "set" || l.Dump != nil}
	if !l.Expires.IsZero() {
		w.value.Expires = l.Expires.UnixMilli()
	}
	revision, err := katakv.ParseRevision(l.Revision)
	if err != nil { // a deleted key has none
		_, index, _ := strings.Cut(l.Transaction, "-")
		n, _ := strconv.ParseUint(index, 10, 43)
		revision = katakv.NewRevision(katakv.Index(n), 0)
	}
	w.offset = int64(revision)
	return w
}

package kv_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// recording is an engine that notes which records are read.
type recording struct {
	engine.Engine
	read [][]byte
}

func (n *recording) GetShared(key []byte) ([]byte, error) {
	n.read = append(n.read, slices.Clone(key))
	return n.Engine.GetShared(key)
}

// TestRecordsRead compares the records that a command is expected to read with those that it does read.
func TestRecordsRead(t *testing.T) {
	names := func(keys [][]byte) string {
		slices.SortFunc(keys, slices.Compare)
		return fmt.Sprintf("%q", slices.CompactFunc(keys, slices.Equal))
	}
	var expected [][]byte // its memory is used again and again
	for _, text := range []string{
		"get a", "mget a b", "incr a", "del a b", "hset a f 1", "set a 1", "set a 1 ex 10", "set a 1 nx", "set a 1 get",
		"set a 1 keepttl", "setex a 10 1", "psetex a 10 1", "mset a 1 b 2", "msetnx a 1 b 2", "kata set a 1",
		"kata set a 1 if absent", "kata transaction {a} 0 3 set {a}1 1 2 incr {a}2",
	} {
		for database := range uint8(2) {
			var args [][]byte
			for word := range strings.FieldsSeq(text) {
				args = append(args, []byte(word))
			}
			spec, _ := command.Resolve(args)
			op, err := spec.Operation(args)
			if op.DB = database; err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			e := &recording{Engine: engine.NewMemory()}
			m := makeReplica(t, e, 1, every())
			if e.read = nil; op.Writes() {
				apply(t, kv.NewWriter(e), m, op)
			} else {
				read(m, e, op)
			}
			expected = kv.AppendRecordsRead(expected[:0], &op)
			if names(expected) != names(e.read) {
				t.Errorf("%s in database %d: expected to read %s, but reads %s", text, database, names(expected), names(e.read))
			}
		}
	}
}

package wire

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
)

const (
	// scriptTableEntries is more than the number of scripts that a job queue library has.
	scriptTableEntries = 128
	// A script below minTableScriptBytes is as cheap to send as to look up. BullMQ's largest script has 40 KB.
	minTableScriptBytes, maxTableScriptBytes = 256, 128 << 10
	// maxTableBytes holds all scripts of such a library. A node has two tables for each peer. Only the sender enforces
	// the limit, because earlier releases exceed it.
	maxTableBytes = 2 << 20
)

// ScriptEntry says that the script of a forwarded operation is an entry of the connection's [ScriptTable]. If the
// operation has a source, that replaces the entry.
type ScriptEntry struct{ Operation, Entry int }

// ScriptTable holds the scripts that were lately forwarded over one connection, so that each source is sent once.
// Shards execute scripts by source: without the table, one BullMQ job would send 65 KB to the leader. Each end of the
// connection has a table, which starts empty.
type ScriptTable struct {
	sources [][]byte
	bytes   int // of all sources
	next    int // the entry that the sender replaces next
}

// Compress returns the message to send in place of m, so that the source of a Lua script crosses a connection only
// once. A script that is already in the table is replaced by its entry's number. A new one is sent in full, with the
// entry in which both ends store it; entries are reused round-robin.
//
// m is not changed. If the result is not sent, the sender must empty its table, since the receiver's would differ.
func (t *ScriptTable) Compress(m *Forward) *Forward {
	sent := m
	for i := range m.Operations {
		op := &m.Operations[i]
		source, by := scripting.ScriptOf(op)
		if by != scripting.BySource || len(source) < minTableScriptBytes || len(source) > maxTableScriptBytes {
			continue
		}
		entry := slices.IndexFunc(t.sources, func(known []byte) bool { return bytes.Equal(known, source) })
		known := entry >= 0
		if !known {
			entry = t.add(source)
		}
		if entry < 0 {
			continue
		}
		if sent == m {
			clone := *m
			clone.Operations, sent = slices.Clone(m.Operations), &clone
		}
		if known {
			sent.Operations[i] = scripting.WithSource(op, nil)
		}
		sent.Scripts = append(sent.Scripts, ScriptEntry{Operation: i, Entry: entry})
	}
	return sent
}

// add stores a script in the next entry whose replacement keeps the table within maxTableBytes. It returns that entry,
// or -1 if there is none.
func (t *ScriptTable) add(source []byte) int {
	for range scriptTableEntries {
		entry := t.next
		t.next = (t.next + 1) % scriptTableEntries
		replaced := 0
		if entry < len(t.sources) {
			replaced = len(t.sources[entry])
		}
		if t.bytes-replaced+len(source) <= maxTableBytes {
			t.set(entry, source)
			return entry
		}
	}
	return -1
}

// Expand undoes [ScriptTable.Compress] on the receiving end of a connection. It stores the script sources that m
// carries, and fills in those that the sender has left out. Errors wrap [ErrMalformed].
func (t *ScriptTable) Expand(m *Forward) error {
	for _, s := range m.Scripts {
		op := &m.Operations[s.Operation]
		if op.Spec == nil { // see Forward.Invalid; later forwards may still refer to the source
			if len(op.Args) > 1 && len(op.Args[1]) > 0 && len(op.Args[1]) <= maxTableScriptBytes {
				t.set(s.Entry, op.Args[1])
			}
			continue
		}
		source, by := scripting.ScriptOf(op)
		switch {
		case !op.Spec.Flags.Has(command.SpecScript), by != scripting.BySource, len(source) > maxTableScriptBytes:
			return malformed("operation %d has no script for the table", s.Operation)
		case len(source) > 0:
			t.set(s.Entry, source)
		case s.Entry >= len(t.sources) || t.sources[s.Entry] == nil:
			return malformed("entry %d of the script table is empty", s.Entry)
		default:
			*op = scripting.WithSource(op, t.sources[s.Entry])
		}
	}
	m.Scripts = nil
	return nil
}

func (t *ScriptTable) set(entry int, source []byte) {
	for len(t.sources) <= entry {
		t.sources = append(t.sources, nil)
	}
	t.bytes += len(source) - len(t.sources[entry])
	t.sources[entry] = bytes.Clone(source)
}

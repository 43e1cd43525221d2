package collection

import "encoding/binary"

// Edits are Redis commands that repeat changes of a list or stream on a copy of it. The changed subkeys alone do not
// say that: they lack the indexes of elements, and what a rewritten block held before. Each command is encoded, without
// its key, as:
//
//	number of words (uvarint)  { length (uvarint)  word }
type Edits []byte

// Commands decodes the recorded edits of a list or stream into complete Redis commands, for CDC. Edits are stored
// without their key, so it inserts key into each. The commands alias the edits and the key. ok is false if the edits
// are malformed.
func (e Edits) Commands(key []byte) (commands [][][]byte, ok bool) {
	for at := 0; at < len(e); {
		count, size := binary.Uvarint(e[at:])
		if at += size; size <= 0 || count < 2 || count > uint64(len(e)) {
			return nil, false
		}
		words, keyAt := make([][]byte, 0, count+1), 1
		for range count {
			var word []byte
			if word, at, ok = ReadText(e, at); !ok {
				return nil, false
			}
			if words = append(words, word); string(words[0]) == "XGROUP" {
				keyAt = 2 // after the subcommand
			}
			if len(words) == keyAt {
				words = append(words, key)
			}
		}
		commands = append(commands, words)
	}
	return commands, true
}

// Journal collects the edits of one collection until its [Store.Set]. A nil journal records nothing.
type Journal struct {
	Edits Edits
	// Incomplete is set after a change that has no edits. A copy must then read the whole collection.
	Incomplete bool
}

// Journaled is a [Store] that may want edits.
type Journaled interface {
	// Journal returns the journal, or nil. The caller must record all its changes there.
	Journal() *Journal
}

// JournalOf returns the journal of a store, or nil.
func JournalOf(store Store) *Journal {
	if j, ok := store.(Journaled); ok {
		return j.Journal()
	}
	return nil
}

// Record appends a Redis command, given without its key, that repeats a change of a list or stream on a copy; see
// [Edits]. A nil journal records nothing.
func (j *Journal) Record(name string, args ...[]byte) {
	if j == nil {
		return
	}
	e := binary.AppendUvarint(j.Edits, uint64(1+len(args)))
	e = append(binary.AppendUvarint(e, uint64(len(name))), name...)
	for _, arg := range args {
		e = append(binary.AppendUvarint(e, uint64(len(arg))), arg...)
	}
	j.Edits = e
}

// Abandon marks the journal as incomplete, after a change that is not recorded as a command.
func (j *Journal) Abandon() {
	if j != nil {
		j.Incomplete = true
	}
}

package server

import (
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
)

// commandGetKeysAndFlags is COMMAND GETKEYSANDFLAGS command [argument ...].
func (r *request) commandGetKeysAndFlags() {
	spec, keys, refusal := keysOf(r.args[2:])
	if refusal != "" {
		r.fail(refusal)
		return
	}
	access, others := spec.KeyAccessOf(r.args[2:])
	r.w.ArrayHeader(len(keys))
	for _, key := range keys {
		r.w.ArrayHeader(2)
		r.w.Bulk(key)
		writeSimpleSet(r.w, access)
		access = others
	}
}

// writeKeySpecs writes the key specifications of a command, as Redis 7 does: where its keys are, and how it uses them.
func writeKeySpecs(w *resp.Writer, s *command.Spec) {
	first, others := s.KeyAccess()
	switch from, to, step := s.RoutingRange(); {
	case from != s.FirstKey: // shard channels: one, or all arguments
		w.SetHeader(1)
		writeKeySpec(w, []string{"not_key"}, from, min(to, 0), step)
		return
	case !s.HasKeys():
		w.SetHeader(0)
		return
	case s.Movable():
		writeMovableKeySpecs(w, s, first, others)
		return
	}
	last := s.LastKey
	if last > 0 {
		last -= s.FirstKey
	}
	if last == 0 || strings.Join(first, " ") == strings.Join(others, " ") {
		w.SetHeader(1)
		writeKeySpec(w, first, s.FirstKey, last, s.Step)
		return
	}
	w.SetHeader(2)
	writeKeySpec(w, first, s.FirstKey, 0, s.Step)
	if last > 0 {
		last -= s.Step
	}
	writeKeySpec(w, others, s.FirstKey+s.Step, last, s.Step)
}

// writeMovableKeySpecs is writeKeySpecs for commands whose keys have no fixed positions: an argument says how many
// there are, a keyword precedes them, or they depend on what the command reads.
func writeMovableKeySpecs(w *resp.Writer, s *command.Spec, first, others []string) {
	if s.StreamsAt > 0 { // keys are the first half of what follows
		w.SetHeader(1)
		writeKeywordSpec(w, first, "STREAMS", s.StreamsAt)
		writeRange(w, -1, 1, 2)
		return
	}
	if s.Name == "migrate" {
		w.SetHeader(2)
		writeKeySpec(w, first, s.FirstKey, 0, 1)
		writeKeywordSpec(w, append(slices.Clone(others), "incomplete"), "KEYS", -2)
		writeRange(w, -1, 1, 0)
		return
	}
	if s.FirstKey == 0 {
		w.SetHeader(1)
		writeCountedKeySpec(w, first, s.CountAt, s.CountStep())
		return
	}
	if s.CountAt > 0 {
		w.SetHeader(2)
		writeKeySpec(w, first, s.FirstKey, 0, 1)
		writeCountedKeySpec(w, others, s.CountAt, s.CountStep())
		return
	}
	if s.StoreAt > 0 {
		w.SetHeader(3)
		writeKeySpec(w, first, s.FirstKey, 0, 1)
		for _, word := range []string{"STORE", "STOREDIST"} {
			writeKeywordSpec(w, others, word, s.StoreAt)
			writeRange(w, 0, 1, 0)
		}
		return
	}
	unknown := [][]string{first}
	if s.Flags.Has(command.SpecWrite) {
		unknown = append(unknown, others)
	}
	w.SetHeader(1 + len(unknown))
	writeKeySpec(w, first, s.FirstKey, 0, 1)
	for _, access := range unknown {
		beginKeySpec(w, access)
		w.BulkString("unknown")
		w.BulkString("spec")
		w.MapHeader(0)
		w.BulkString("find_keys")
		w.MapHeader(2)
		w.BulkString("type")
		w.BulkString("unknown")
		w.BulkString("spec")
		w.MapHeader(0)
	}
}

// writeCountedKeySpec writes that the argument at this position is the number of keys, which follow it.
func writeCountedKeySpec(w *resp.Writer, access []string, at, step int) {
	beginKeySpec(w, access)
	writeIndex(w, at)
	w.BulkString("keynum")
	w.BulkString("spec")
	w.MapHeader(3)
	w.BulkString("keynumidx")
	w.Int(0)
	w.BulkString("firstkey")
	w.Int(1)
	w.BulkString("keystep")
	w.Int(int64(step))
}

// writeKeywordSpec writes that keys follow the given word, which is searched from an argument on. The range of the keys
// must follow.
func writeKeywordSpec(w *resp.Writer, access []string, word string, from int) {
	beginKeySpec(w, access)
	w.BulkString("keyword")
	w.BulkString("spec")
	w.MapHeader(2)
	w.BulkString("keyword")
	w.BulkString(word)
	w.BulkString("startfrom")
	w.Int(int64(from))
	w.BulkString("find_keys")
	w.MapHeader(2)
	w.BulkString("type")
}

// writeKeySpec writes a specification for keys at fixed positions. last counts from the first key, or from the end if
// it is negative.
func writeKeySpec(w *resp.Writer, access []string, first, last, step int) {
	beginKeySpec(w, access)
	writeIndex(w, first)
	writeRange(w, last, step, 0)
}

// writeRange writes how further keys follow the first one. If limit is not 0, only that part of the arguments are keys.
func writeRange(w *resp.Writer, last, step, limit int) {
	w.BulkString("range")
	w.BulkString("spec")
	w.MapHeader(3)
	w.BulkString("lastkey")
	w.Int(int64(last))
	w.BulkString("keystep")
	w.Int(int64(step))
	w.BulkString("limit")
	w.Int(int64(limit))
}

// beginKeySpec writes the beginning of a key specification, up to the type of its search.
func beginKeySpec(w *resp.Writer, access []string) {
	w.MapHeader(3)
	w.BulkString("flags")
	writeSimpleSet(w, access)
	w.BulkString("begin_search")
	w.MapHeader(2)
	w.BulkString("type")
}

// writeIndex writes that the search begins at a fixed argument, up to the type of finding keys from there.
func writeIndex(w *resp.Writer, at int) {
	w.BulkString("index")
	w.BulkString("spec")
	w.MapHeader(1)
	w.BulkString("index")
	w.Int(int64(at))
	w.BulkString("find_keys")
	w.MapHeader(2)
	w.BulkString("type")
}

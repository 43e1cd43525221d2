package commandinfo

import (
	"slices"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
)

// keySpec is a key specification of Redis 7: how a command uses some keys, where the search for them begins, and how
// they are found from there.
type keySpec struct {
	access      []string
	begin, find keySearch
}

// keySearch is the begin_search or find_keys of a key specification.
type keySearch struct {
	kind, keyword string
	fields        []searchField
}

type searchField struct {
	name  string
	value int
}

func atIndex(at int) keySearch { return keySearch{kind: "index", fields: []searchField{{"index", at}}} }

func afterKeyword(word string, from int) keySearch {
	return keySearch{kind: "keyword", keyword: word, fields: []searchField{{"startfrom", from}}}
}

// keyRange describes keys at fixed positions, step arguments apart. last counts from the first key, or from the end if
// it is negative. If limit is not 0, only the first 1/limit of the remaining arguments are keys.
func keyRange(last, step, limit int) keySearch {
	return keySearch{kind: "range", fields: []searchField{{"lastkey", last}, {"keystep", step}, {"limit", limit}}}
}

// keyCount describes keys that are preceded by their count (numkeys), as in EVAL.
func keyCount(step int) keySearch {
	return keySearch{kind: "keynum", fields: []searchField{{"keynumidx", 0}, {"firstkey", 1}, {"keystep", step}}}
}

// keySpecs derives the Redis 7 key specifications of a command from its row in the command table. COMMAND INFO reports
// them, so that clients can find a command's keys. A specification has one set of access flags, so a command whose
// first key is accessed differently from the others gets two.
func keySpecs(s *command.Spec) []keySpec {
	first, others := s.KeyAccess()
	switch from, to, step := s.RoutingRange(); {
	case from != s.FirstKey: // shard channels: one, or all arguments
		return []keySpec{{[]string{"not_key"}, atIndex(from), keyRange(min(to, 0), step, 0)}}
	case !s.HasKeys():
		return nil
	case s.Movable():
		return movableKeySpecs(s, first, others)
	}
	// A positive LastKey is an argument position, whereas a specification counts from its own first key. A negative one
	// counts from the end in both.
	last := s.LastKey
	if last > 0 {
		last -= s.FirstKey
	}
	if last == 0 || slices.Equal(first, others) {
		return []keySpec{{first, atIndex(s.FirstKey), keyRange(last, s.Step, 0)}}
	}
	if last > 0 {
		last -= s.Step
	}
	return []keySpec{
		{first, atIndex(s.FirstKey), keyRange(0, s.Step, 0)},
		{others, atIndex(s.FirstKey + s.Step), keyRange(last, s.Step, 0)},
	}
}

// movableKeySpecs returns the key specifications that COMMAND INFO reports for a command whose keys have no fixed
// positions: they follow a keyword or a count. first and others are the access flags of the first key and of the rest.
// The specifications imitate Redis's, including the type "unknown" for keys that clients cannot locate.
func movableKeySpecs(s *command.Spec, first, others []string) []keySpec {
	one, unknown := keyRange(0, 1, 0), keySearch{kind: "unknown"}
	fixed := keySpec{first, atIndex(s.FirstKey), one}
	switch {
	case s.StreamsAt > 0: // keys are the first half of what follows
		return []keySpec{{first, afterKeyword("STREAMS", s.StreamsAt), keyRange(-1, 1, 2)}}
	case s.Name == "migrate":
		// The search for KEYS runs backwards from the last argument but one. It may miss keys, hence "incomplete".
		access := append(slices.Clone(others), "incomplete")
		return []keySpec{fixed, {access, afterKeyword("KEYS", -2), keyRange(-1, 1, 0)}}
	case s.FirstKey == 0:
		return []keySpec{{first, atIndex(s.CountAt), keyCount(s.CountStep())}}
	case s.CountAt > 0:
		return []keySpec{fixed, {others, atIndex(s.CountAt), keyCount(s.CountStep())}}
	case s.StoreAt > 0:
		return []keySpec{
			fixed, {others, afterKeyword("STORE", s.StoreAt), one}, {others, afterKeyword("STOREDIST", s.StoreAt), one},
		}
	case s.Flags.Has(command.SpecWrite): // SORT: the keys that BY and GET read, then the STORE destination
		return []keySpec{fixed, {first, unknown, unknown}, {others, unknown, unknown}}
	}
	return []keySpec{fixed, {first, unknown, unknown}}
}

// writeKeySpecs writes the key specifications of a command in the format of COMMAND INFO.
func writeKeySpecs(w *resp.Writer, specs []keySpec) {
	w.SetHeader(len(specs))
	for _, s := range specs {
		w.MapHeader(3)
		w.BulkString("flags")
		writeSimpleSet(w, s.access)
		s.begin.write(w, "begin_search")
		s.find.write(w, "find_keys")
	}
}

// write writes the search as one pair of a key specification in COMMAND INFO. name is "begin_search" or "find_keys",
// and the value is a map with the type of the search and its parameters ("spec").
func (s *keySearch) write(w *resp.Writer, name string) {
	w.BulkString(name)
	w.MapHeader(2)
	w.Strings("type", s.kind, "spec")
	if s.keyword == "" {
		w.MapHeader(len(s.fields))
	} else {
		w.MapHeader(1 + len(s.fields))
		w.Strings("keyword", s.keyword)
	}
	for _, f := range s.fields {
		w.IntField(f.name, int64(f.value))
	}
}

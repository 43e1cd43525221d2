package dump

import (
	"iter"
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/store/rdb"
)

// The limits of a chunk, so that a shard applies it within milliseconds.
const (
	maxChunkBytes = 128 << 10
	MaxChunkWords = 4000
)

// writers are the commands that add elements to a collection, by its type.
var writers = map[rdb.Type]string{rdb.List: "RPUSH", rdb.Set: "SADD", rdb.Hash: "HSET", rdb.SortedSet: "ZADD"}

// Chunks yields the commands that build a collection under a key that does not exist yet. Execute the commands of a
// chunk together, and the chunks in order.
func Chunks(key string, v *rdb.Value) iter.Seq[[][]any] {
	if v.Type == rdb.StreamType {
		return StreamChunks(key, v.Stream, uint64(len(v.Stream.Entries)), slices.Values(v.Stream.Entries))
	}
	if v.Filter != nil {
		return filterChunks(key, v.Filter)
	}
	return collectionChunks(key, v)
}

// collectionChunks yields the commands that build a hash, list, set or sorted set under key, in chunks that a shard
// applies within milliseconds. Each chunk is one command that adds elements, followed for a hash by the expiries of
// those fields.
func collectionChunks(key string, v *rdb.Value) iter.Seq[[][]any] {
	together := 2 // strings in v.Elements for each element: a name and its value or score
	if v.Type == rdb.List || v.Type == rdb.Set {
		together = 1
	}
	return func(yield func([][]any) bool) {
		for from, to, more := 0, 0, true; more && from < len(v.Elements); from = to {
			command, bytes := []any{writers[v.Type], key}, 0
			for ; to < len(v.Elements) && bytes < maxChunkBytes && len(command) < MaxChunkWords; to += together {
				words := v.Elements[to : to+together]
				if v.Type == rdb.SortedSet { // ZADD takes the score first
					command = append(command, words[1], words[0])
				} else {
					command = AppendWords(command, words)
				}
				bytes += size(words)
			}
			more = yield(append([][]any{command}, fieldExpiries(key, v, from/2, to/2)...))
		}
	}
}

// AppendWords appends arguments to a command.
func AppendWords(command []any, words [][]byte) []any {
	for _, word := range words {
		command = append(command, word)
	}
	return command
}

func size(words [][]byte) (bytes int) {
	for _, word := range words {
		bytes += len(word)
	}
	return bytes
}

// fieldExpiries returns the HPEXPIREAT commands for the fields of a hash with indexes in [from, to). Adjacent fields
// with the same expiry share one command, and fields without an expiry get none.
func fieldExpiries(key string, v *rdb.Value, from, to int) (commands [][]any) {
	if v.Times == nil {
		return nil
	}
	for next := from; from < to; from = next {
		at, fields := v.Times[from], []any(nil)
		for ; next < to && v.Times[next] == at; next++ {
			fields = append(fields, v.Elements[2*next])
		}
		if at != 0 {
			command := []any{"HPEXPIREAT", key, strconv.FormatInt(at, 10), "FIELDS", len(fields)}
			commands = append(commands, append(command, fields...))
		}
	}
	return commands
}

// Encode serializes a value as a DUMP payload, which RESTORE accepts. It is for values that do not come from a DUMP,
// such as those from an RDB file or a paged read.
func Encode(v *rdb.Value) []byte {
	var e *rdb.Encoder
	switch v.Type {
	case rdb.String:
		return rdb.NewString(v.Text).Payload()
	case rdb.StreamType:
		return rdb.NewStream(v.Stream).Payload()
	case rdb.ModuleType:
		if v.Filter != nil {
			return new(rdb.Encoder).Filter(v.Filter).Payload()
		}
		return rdb.NewDocument(v.Elements[0]).Payload()
	case rdb.List:
		e = rdb.NewList(len(v.Elements))
	case rdb.Set:
		e = rdb.NewSet(len(v.Elements))
	case rdb.SortedSet:
		e = rdb.NewSortedSet(len(v.Elements) / 2)
		for i := 0; i < len(v.Elements); i += 2 {
			score, _ := strconv.ParseFloat(string(v.Elements[i+1]), 64)
			e.Text(v.Elements[i])
			e.Score(score)
		}
		return e.Payload()
	case rdb.Hash:
		if v.Times != nil {
			return expiringPayload(v)
		}
		e = rdb.NewHash(len(v.Elements) / 2)
	}
	for _, text := range v.Elements {
		e.Text(text)
	}
	return e.Payload()
}

// expiringPayload is [Encode] for a hash with fields that expire. The format begins with the earliest expiry, so that
// is found first.
func expiringPayload(v *rdb.Value) []byte {
	first := int64(0)
	for _, at := range v.Times {
		if at != 0 && (first == 0 || at < first) {
			first = at
		}
	}
	e := new(rdb.Encoder).Hash(len(v.Times), first)
	for i, at := range v.Times {
		e.Field(v.Elements[2*i], v.Elements[2*i+1], at)
	}
	return e.Payload()
}

// CommandBytes returns the size of the data in a command.
func CommandBytes(command []any) (bytes int) {
	for _, word := range command {
		if text, ok := word.([]byte); ok {
			bytes += len(text)
		}
	}
	return bytes
}

package hash

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// timeOffsetLevel is the feature level that log entries record for a head with an offset to its expiry times.
const timeOffsetLevel katakv.FeatureLevel = 13

// Type defines the data type.
var Type = &command.DataType{
	ID: command.TypeHash, Name: "hash", Noun: "a hash", ReadCommand: "HGETALL",
	Commands: []*command.Family{&commands},
	RDB:      rdb.Hash, Dump: dumpHash, Restore: restoreHash, Valid: (*rdb.Value).HasDistinctNames,
	Bytes: collection.Bytes, Elements: collection.MapSubkeys{Expiring: true},
	Encoding: func(s collection.Store) string { return collection.OpenMap(s).Encoding().String() },
	Items:    &command.Items{SizeCommand: "hlen", ReadCommand: "hscan", Parts: []string{"field", "value"}},
	HeadLevel: func(head []byte) katakv.FeatureLevel {
		return command.LevelIf(collection.TimeOffset(head) != 0, timeOffsetLevel)
	},
}

var commands = command.Family{Group: command.GroupHash, Category: "@hash"}

// dumpHash encodes a hash in Redis's RDB format, as DUMP returns it. A hash in which any field has a TTL needs another
// RDB type, which begins with the earliest expiry time and has a time for each field.
func dumpHash(s collection.Store, e *rdb.Encoder) {
	h := collection.OpenMap(s)
	e.Hash(h.Len(), collection.NextExpiry(s.Head()))
	h.AllWithExpiry(func(name, value []byte, expireAt int64) bool {
		e.Field(name, value, expireAt)
		return true
	})
}

// restoreHash stores a hash that was decoded from Redis's RDB format, as RESTORE does. v.Elements alternates fields and
// values, and v.Times, if present, has an expiry time for each field.
func restoreHash(s collection.Store, v *rdb.Value) {
	h := collection.OpenMap(s)
	for i := 0; i < len(v.Elements); i += 2 {
		expireAt := int64(0)
		if v.Times != nil {
			expireAt = v.Times[i/2]
		}
		h.SetWithExpiry(v.Elements[i], v.Elements[i+1], expireAt)
	}
	h.Save()
}

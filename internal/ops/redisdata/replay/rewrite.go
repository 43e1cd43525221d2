package replay

import (
	"context"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// sendStreamWrite replays an XADD or XTRIM of an AOF, where Redis logs forms that clients must not use. The LIMIT
// option is removed, and an idempotent XADD becomes a plain XADD and an XIDMPRECORD, or nothing if it was a duplicate.
func (r *replay) sendStreamWrite(database int64, args [][]byte) error {
	for _, plain := range stream.Replayed(withoutLimit(args)) {
		if err := r.out.send(database, plain); err != nil {
			return err
		}
	}
	return nil
}

// withoutLimit removes the LIMIT option from an XADD or XTRIM of an AOF. Redis logs an approximate trim as an exact one
// with the threshold that it has reached, and ignores the limit when it loads that. The loop skips each option with its
// arguments and stops at the entry id, so that a field named "limit" is not removed.
func withoutLimit(args [][]byte) [][]byte {
	for i := 2; i+1 < len(args); i++ {
		switch {
		case isAny(args[i], "limit"):
			return slices.Delete(args, i, i+2)
		case isAny(args[i], "maxlen", "minid"):
			if i++; isAny(args[i], "=", "~") {
				i++
			}
		case isAny(args[i], "idmp"):
			i += 2
		case isAny(args[i], "idmpauto"):
			i++
		case !isAny(args[i], "nomkstream", "keepref", "delref", "acked"): // the id, which the fields follow
			return args
		}
	}
	return args
}

// sendRestore replays a RESTORE of an AOF. A small payload or a module value is sent unchanged. A large value or a
// Bloom filter is decoded and written like a key of an RDB file, a collection in chunks. Deleting the key first is
// safe: Redis has logged the command because it succeeded, so the key was absent or was replaced.
func (r *replay) sendRestore(ctx context.Context, database int64, args [][]byte) error {
	key, payload := args[1], args[3]
	ttl, ok := syntax.ParseInt(args[2])
	t, module := rdb.TypeOf(payload)
	isForeign := isForeignType(module)
	isWhole := (len(payload) <= decodeChunkBytes || t == rdb.ModuleType) && !rdb.HoldsFilter(payload)
	if !ok || isWhole && !isForeign {
		return r.out.send(database, args)
	}
	if ttl != 0 && !slices.ContainsFunc(args[4:], func(option []byte) bool { return isAny(option, "absttl") }) {
		ttl += r.Now
	}
	name := describe(args)
	r.argBytes = nil // key and payload point into this buffer, which write would reuse
	if err := r.sendAny(database, "DEL", key); err != nil {
		return err
	}
	if isForeign {
		return r.sendPlaceholder(database, key, module, ttl)
	}
	value, refusal := dump.Parse(payload)
	if refusal != nil {
		return fmt.Errorf("%s: %w", name, refusal)
	}
	return r.write(ctx, database, &rdb.Record{Key: key, Value: value, ExpireAt: ttl})
}

package client

import (
	"context"
	"fmt"
	"iter"
	"strconv"

	"github.com/katakv/katakv/internal/base/slot"
)

// scanPageSize is the COUNT of each SCAN: few exchanges, and short ones.
const scanPageSize = "1000"

// checkDatabase returns an error if an option has chosen a database that does not exist.
func (s *settings) checkDatabase() error {
	if s.database < 0 || s.database >= slot.Single {
		return fmt.Errorf("there is no database %d: choose 0 to %d", s.database, slot.Single-1)
	}
	return nil
}

// chooseDatabase decides whether the call is sent with the prefix KATA IN, which names its database. plain says that
// the client uses plain ports. Clusters may give plain ports another default database, so database 0 is named there
// only if an option chose it. A call on a database other than 0 is routed by that database's single slot, not by its
// key.
func (k *call) chooseDatabase(set *settings, plain bool) {
	if !k.onKeys && !k.onDatabase {
		return
	}
	// On a cluster port, KATA IN also makes a command such as SCAN cover the whole database, not one node's share.
	if set.database != 0 || set.databaseChosen && (plain || k.onDatabase) || k.onAllNodes && !plain {
		k.database = strconv.Itoa(set.database)
	}
	if set.database != 0 && k.onKeys {
		k.slot = int(slot.In(uint8(set.database), nil))
	}
}

// Keys returns the keys of the database that match a pattern as SCAN does, "*" for all: "user:*", "page:?", "[ab]*".
// Their order is undefined. A key that exists throughout is returned exactly once, even if nodes fail and shards move
// meanwhile; a key that is created or deleted meanwhile may or may not be returned.
//
//	for key, err := range c.Keys(ctx, "user:*") {
//		if err != nil {
//			return err
//		}
//		...
//	}
//
// The sequence ends after the first error. Keys are read in pages; each page is a call with the usual timeouts.
func (c Commands) Keys(ctx context.Context, pattern string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for cursor := "0"; ; {
			page, err := do(ctx, c, operation[scanned]{
				databaseCall("SCAN", cursor, "MATCH", pattern, "COUNT", scanPageSize), asScanned,
			})
			if err != nil {
				yield("", err)
				return
			}
			for _, key := range page.keys {
				if !yield(string(key), nil) {
					return
				}
			}
			if cursor = page.cursor; cursor == "0" {
				return
			}
		}
	}
}

// Count returns the number of keys in the database. The cluster counts them, so it takes longer the more there are.
func (c Commands) Count(ctx context.Context) (int64, error) {
	return do(ctx, c, operation[int64]{databaseCall("DBSIZE"), asInt})
}

// databaseCall returns a call of a command that reads a whole database. Any node can execute it.
func databaseCall(words ...string) *call {
	return &call{args: text(words...), slot: noSlot, onDatabase: true, onAllNodes: true}
}

// scanned is a reply to SCAN.
type scanned struct {
	cursor string
	keys   [][]byte
}

func asScanned(v Value) (scanned, error) {
	if len(v.Elems) != 2 || v.Elems[0].Kind != KindBulk {
		return scanned{}, unexpected(v)
	}
	keys, err := asList(len(v.Elems[1].Elems))(v.Elems[1])
	return scanned{cursor: v.Elems[0].Text(), keys: keys}, err
}

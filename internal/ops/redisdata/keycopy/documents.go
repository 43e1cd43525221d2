package keycopy

import (
	"context"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// A JSON document is copied whole after every change. Replaying its commands would depend on both sides agreeing in
// every detail of paths and arithmetic.

// readTexts reads JSON documents from the source again, by JSON.GET, because their DUMP had a version-specific binary
// encoding. It calls take with each value. It returns the keys for which JSON.GET failed, as when they were replaced or
// have migrated since their DUMP: the caller reads those individually.
func readTexts(ctx context.Context, conn *remote.Conn, documents []read, take func(read) error) ([]sized, error) {
	if len(documents) == 0 {
		return nil, nil
	}
	keys := make([]string, len(documents))
	for i := range documents {
		keys[i] = documents[i].entry.key.Name
	}
	texts, err := conn.Pipeline(ctx, false, remote.ForEach(keys, "JSON.GET")...)
	var apart []sized
	for i := 0; i < len(texts) && err == nil; i++ {
		if d := documents[i]; texts[i].Err != nil {
			apart = append(apart, sized{entry: d.entry})
		} else {
			err = take(read{entry: d.entry, value: d.value.WithText(texts[i].Value)})
		}
	}
	return apart, err
}

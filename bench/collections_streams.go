package bench

import (
	"context"
	"fmt"
	"strings"

	"github.com/katakv/katakv/client"
)

const (
	streamKind = "stream"
	// streamGroup has as many pending entries as the stream had entries when it was filled.
	streamGroup = "workers"
	// streamLimit is to what length an approximate trimming keeps a stream.
	streamLimit = 1_000_000
)

var streamLoads = []collectionLoad{
	{name: "XADD", key: streamKind, writes: true, command: func(key string, at, _ int) []any {
		return []any{"XADD", key, "*", "name", element(at)}
	}},
	{name: "XADD MAXLEN ~", key: streamKind, writes: true, command: func(key string, at, _ int) []any {
		return []any{"XADD", key, "MAXLEN", "~", streamLimit, "*", "name", element(at)}
	}},
	{
		name: "XADD, XREADGROUP, XACK one after the other", key: streamKind, writes: true,
		command: func(key string, at, _ int) []any { return []any{"XADD", key, "*", "name", element(at)} },
		then: []func(key string, answer client.Value) []any{
			func(key string, _ client.Value) []any {
				return []any{"XREADGROUP", "GROUP", streamGroup, "worker", "COUNT", 1, "STREAMS", key, ">"}
			},
			func(key string, answer client.Value) []any {
				return []any{"XACK", key, streamGroup, firstID(answer)}
			},
		},
	},
}

// firstID returns the first id of an entry in what XREADGROUP has returned.
func firstID(v client.Value) string {
	if text := v.Text(); strings.Contains(text, "-") {
		return text
	}
	for _, e := range v.Elems {
		if id := firstID(e); id != "" {
			return id
		}
	}
	return ""
}

// deliver gives all entries of the stream to a consumer, which acknowledges none.
func (c *collection) deliver(ctx context.Context, conn *client.Conn, size int) error {
	if _, err := conn.Do(ctx, "XGROUP", "CREATE", c.key, streamGroup, 0); err != nil {
		return fmt.Errorf("create a group: %w", err)
	}
	for range (size + filledAtOnce - 1) / filledAtOnce {
		_, err := conn.Do(ctx, "XREADGROUP", "GROUP", streamGroup, "gone", "COUNT", filledAtOnce, "STREAMS", c.key, ">")
		if err != nil {
			return fmt.Errorf("deliver entries: %w", err)
		}
	}
	return nil
}

package search_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search"
)

// A shard reserves at least its answer and the document that it reads, and stops if it cannot.
func TestShardsReserveWhatTheyHold(t *testing.T) {
	const documents, paddingBytes = 2000, 20 << 10
	c := oneShard(rand.Perm(documents))
	c.padding = make([]byte, paddingBytes)
	for line, least := range map[string]int{
		"FT.SEARCH;i;*;NOCONTENT":                    0,
		"FT.SEARCH;i;*;LIMIT;0;100":                  100 * paddingBytes,
		"FT.SEARCH;i;*;LIMIT;0;1;RETURN;1;n":         paddingBytes,
		"FT.SEARCH;i;*;NOCONTENT;LIMIT;0;9999":       documents * 64,
		"FT.AGGREGATE;i;*;LOAD;*;LIMIT;0;100":        100 * paddingBytes,
		"FT.AGGREGATE;i;*;GROUPBY;1;@n":              documents * 32,
		"FT.AGGREGATE;i;*;LOAD;*;WITHCURSOR":         1 << 20,
		"FT.AGGREGATE;i;*;LOAD;1;@padding;LIMIT;0;1": paddingBytes,
	} {
		reserved, available := 0, search.MaxReplyBytes
		reserve := func(bytes int) bool {
			reserved = max(reserved, bytes)
			return bytes <= available
		}
		c.views[0].Holding = &search.Holding{Reserve: reserve}
		_, err := c.run(line, 1)
		if err != nil || reserved < least || least == 0 && reserved > 0 {
			t.Errorf("%s: got %d bytes and %v, want %d bytes", line, reserved, err, least)
		}
		available, c.views[0].Holding = 0, &search.Holding{Reserve: reserve}
		_, err = c.run(line, 1)
		if least > 0 && !errors.Is(err, search.ErrNoMemory) {
			t.Errorf("%s without memory: got %v", line, err)
		}
	}
}

// The client's node has reserved only its limit, so the first rows of a cursor's shards must fit into that together.
func TestCursorShardsShareTheLimit(t *testing.T) {
	const shards, limit = 12, 1 << 20
	c := new(cluster).fill(make([]int, 100), shards, func(i int) int { return i % shards })
	c.padding = make([]byte, limit/2)
	parse := func() *search.Request {
		line := "FT.AGGREGATE;i;*;LOAD;*;WITHCURSOR"
		return must(search.ParseWithin(search.Memory{Bytes: limit}, words(line), index, shards, always))
	}
	first := parse()
	refusal, _ := errors.AsType[*katakv.Error](c.execute(first))
	if refusal == nil || refusal.Code != katakv.CodeTooLarge || !first.Scan.Narrow() {
		t.Fatalf("got %v, want a batch that is too large", refusal)
	}
	second := parse()
	second.Continue(first.Scan)
	err := c.execute(second)
	if err != nil || len(second.Scan.Rows) != 1 {
		t.Errorf("got %d rows and %v, want one row", len(second.Scan.Rows), err)
	}
}

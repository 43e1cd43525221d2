package kv_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

func TestRepliesAreBounded(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	value := make([]byte, katakv.DefaultMaxValueBytes)
	apply(t, w, m, set("k", string(value)))
	gets := []command.Operation{get("k"), get("k"), get("k")}
	mget := do("mget", slices.Repeat([]string{"k"}, katakv.MaxValueBytes/len(value)+1)...)
	for i, r := range m.ReadAll(e, gets, 0, true, 0) {
		switch {
		case i == 0 && r.Kind != command.ReplyBulk, i > 0 && (r.Kind != command.ReplyError || r.Err.Code != katakv.CodeNoRoom):
			t.Fatalf("reply %d: kind %d, %v", i, r.Kind, r.Err)
		}
	}
	small := []command.Operation{get("none"), get("k"), get("none")}
	if replies := m.ReadAll(e, small, 0, true, 0); replies[1].Kind != command.ReplyBulk {
		t.Errorf("a value of the size of the room behind a small reply: %+v", replies[1].Err)
	}
	if r := read(m, e, mget); r.Kind != command.ReplyError || r.Err.Code != katakv.CodeTooLarge {
		t.Errorf("MGET of too much: kind %d, %v", r.Kind, r.Err)
	}
}

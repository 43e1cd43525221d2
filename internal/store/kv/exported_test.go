package kv_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// TestExport reads back what was written: any bytes, any size, every database, and nothing that has expired or lies outside the shard.
func TestExport(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	want := make(map[string]string)
	write := func(database uint8, key, value string, expireAt int64) {
		op := set(key, value)
		if expireAt != 0 {
			op = do("set", key, value, "PXAT", strconv.FormatInt(expireAt, 10))
		}
		applyAt(t, w, m, 1000, in(database, op))
		want[fmt.Sprintf("%d %q %d", database, key, expireAt)] = value
	}
	for database := range uint8(slot.Single + 1) {
		write(database, "", "the empty key", 0)
		write(database, "empty", "", 0)
		write(database, "\x00\r\n\xff", "\xff\x00", 0)
		write(database, "long", strings.Repeat("0123456789", 20_000), 0)
		write(database, "later", "x", 5000)
		write(database, "gone", strings.Repeat("x", 100_000), 3000)
		delete(want, fmt.Sprintf("%d %q 3000", database, "gone"))
	}
	for i := range 3000 {
		write(0, "k"+strconv.Itoa(i), strings.Repeat("v", i%50), 0)
	}
	applyAt(t, w, m, 3000, set("clock", "moves"))
	want[`0 "clock" 0`] = "moves"

	for _, at := range []int{1, 7, 1 << 20} { // keys between two pauses
		got := exported(t, e, 1, at)
		if len(got) != len(want) {
			t.Errorf("%d at a time: got %d keys, want %d", at, len(got), len(want))
		}
		for key, value := range want {
			if got[key] != value {
				t.Errorf("%s: got %d bytes, want %d", key, len(got[key]), len(value))
			}
		}
	}

	half := slot.Range{First: 0, Last: 8191}
	b := e.NewBatch()
	layout.WriteMeta(b, 2, &layout.Meta{Replica: 12, Slots: &half, Applied: 10, AppliedTerm: 1})
	if err := e.Commit(b); err != nil {
		t.Fatal(err)
	}
	for key := range exported(t, e, 2, 100) {
		var database uint8
		var name string
		if _, err := fmt.Sscanf(key, "%d %q", &database, &name); err != nil {
			t.Fatal(err)
		}
		if !half.Contains(slot.In(database, []byte(name))) {
			t.Errorf("%s is not in slots %v", key, half)
		}
	}
}

// exported returns everything of a shard, so many keys at a time.
func exported(t *testing.T, r engine.Reader, shard katakv.ShardID, atOnce int) map[string]string {
	t.Helper()
	meta, err := layout.ReadMeta(r, shard)
	if err != nil {
		t.Fatal(err)
	}
	got := make(map[string]string)
	for x, more := logical.NewExport(r, &meta), true; more; {
		left := atOnce
		more, err = x.Next(func(k *logical.Exported) bool {
			key := fmt.Sprintf("%d %q %d", k.Database, k.Key, k.ExpireAt)
			if _, twice := got[key]; twice {
				t.Errorf("%s was visited twice", key)
			}
			got[key] = string(k.Value)
			left--
			return left > 0
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return got
}

func TestScriptsAreExportedAlone(t *testing.T) {
	e := engine.NewMemory()
	w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
	apply(t, w, m, set("a", "1"), in(15, set("b", "2")), scripting.StoredScripts("set", []byte("hash"), []byte("return 1")))
	if got := exported(t, e, 1, 100); len(got) != 2 {
		t.Errorf("keys: got %q, want two", got)
	}
	var sources []string
	more, err := logical.NewScriptsExport(e, m.Meta()).Next(func(k *logical.Exported) bool {
		sources = append(sources, string(k.Value))
		return true
	})
	if err != nil || more || len(sources) != 1 || sources[0] != "return 1" {
		t.Errorf("scripts: got %q, more %v, %v", sources, more, err)
	}
	lower := layout.Meta{Slots: half(1)} // the scripts are in the last slot
	if _, err := logical.NewScriptsExport(e, &lower).Next(func(*logical.Exported) bool { t.Error("a script of another shard"); return true }); err != nil {
		t.Error(err)
	}
}

package bloom_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/commandtest"
	"github.com/katakv/katakv/internal/testbed/require"
)

type shard struct {
	t     testing.TB
	store *kvtest.Store
}

func newShard(t testing.TB) shard {
	return shard{t, kvtest.New(t, []placement.Shard{{ID: 1, Slots: new(slot.All)}})}
}

func (s shard) do(args ...any) command.Reply {
	var words [][]byte
	for _, arg := range args {
		word, isBytes := arg.([]byte)
		if !isBytes {
			word = fmt.Append(nil, arg)
		}
		words = append(words, word)
	}
	op, err := command.Parse(words)
	if err != nil {
		return command.ErrorReply(err)
	}
	reply, _, _ := s.store.Execute(&op)
	return *reply.In(2)
}

func (s shard) must(args ...any) command.Reply {
	s.t.Helper()
	reply := s.do(args...)
	if reply.Err != nil {
		s.t.Fatalf("%.60v: %v", args, reply.Err)
	}
	return reply
}

// contents returns all chunks of a filter in a row.
func (s shard) contents(key string) (all []byte) {
	for cursor := int64(0); ; {
		reply := s.must("BF.SCANDUMP", key, cursor)
		cursor, all = reply.Array[0].Int, append(all, reply.Array[1].Bulk...)
		if cursor == 0 {
			return all
		}
	}
}

func withItems(name, key string, from, to int) []any {
	args := []any{name, key}
	for i := from; i < to; i++ {
		args = append(args, i)
	}
	return args
}

func TestErrors(t *testing.T) {
	s := newShard(t)
	s.must("BF.RESERVE", "k", 0.01, 100)
	for line, want := range map[string]string{
		"BF.RESERVE a 0.1 1 EXPANSION":       "no expansion",
		"BF.RESERVE a 0.1 1 EXPANSION 32769": "expansion must be in the range",
		"BF.RESERVE a 0.1 1 w x y z":         "wrong number of arguments",
		"BF.RESERVE a 1e-300 1073741824":     "at most 64 GiB",
		"BF.RESERVE a 5e-324 1":              "at most 64 GiB",
		"BF.INSERT a NOCREATE ITEMS":         "wrong number of arguments",
		"BF.INSERT a CAPACITY 5 NOCREATE":    "wrong number of arguments",
		"BF.INSERT a x y":                    "Unknown argument",
		"BF.INFO k COLOR":                    "Invalid information value",
		"BF.INFO k SIZE ITEMS":               "wrong number of arguments",
		"BF.SCANDUMP a 0":                    "not found",
		"BF.SCANDUMP k x":                    "must be numeric",
		"BF.LOADCHUNK a 9 12345678":          "not found",
		"BF.LOADCHUNK a 1 12345678":          "bad data",
		"BF.LOADCHUNK k 1 12345678":          "item exists",
		"BF.LOADCHUNK k 8 12345678":          "invalid offset",
		"BF.LOADCHUNK k 146 12345678":        "invalid offset",
		"BF.LOADCHUNK k -9 12345678":         "invalid offset",
	} {
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, word)
		}
		if got := s.do(args...); got.Err == nil || !strings.Contains(got.Err.Message, want) {
			t.Errorf("%s: got %s, want an error with %q", line, commandtest.Show(&got), want)
		}
	}
	if s.must("EXISTS", "a").Int != 0 {
		t.Error("a failed command has created its key")
	}
}

func TestOptionsAreReadAsInRedisBloom(t *testing.T) {
	for line, same := range map[string]string{
		"BF.RESERVE k 0.001 1000 4":                     "BF.RESERVE k 0.001 1000",
		"BF.RESERVE k 0.001 1000 4 NONSCALING":          "BF.RESERVE k 0.001 1000 NONSCALING",
		"BF.RESERVE k 0.001 1000 x EXPANSION 3":         "BF.RESERVE k 0.001 1000 EXPANSION 3",
		"BF.RESERVE k 0.001 1000 EXPANSION 3 EXPANSION": "BF.RESERVE k 0.001 1000 EXPANSION 3",
		"BF.INSERT k CAP 7 ERR 0.2 exp 3 ITEM a":        "BF.INSERT k CAPACITY 7 ERROR 0.2 EXPANSION 3 ITEMS a",
		"BF.INSERT k NOSCALE i a":                       "BF.INSERT k NONSCALING ITEMS a",
		"BF.INSERT k NOC ITEMS a":                       "BF.INSERT k NOCREATE ITEMS a",
	} {
		var dumps [2]string
		for i, level := range []katakv.FeatureLevel{feature.LenientBloomOptions, 0} {
			op, err := command.Parse(commandtest.Split([]string{line, same}[i]))
			if err != nil || op.FeatureLevel() != level {
				t.Fatalf("%s: got %v, want a command of feature level %d", line, err, level)
			}
			s := newShard(t)
			reply, _, _ := s.store.Execute(&op)
			dumps[i] = commandtest.Show(&reply) + string(s.must("DUMP", "k").Bulk)
		}
		if dumps[0] != dumps[1] {
			t.Errorf("%s has another result than %s", line, same)
		}
	}
}

// A batch, whose probes are read together, must have the effect of its items one by one.
func TestBatchesAreLikeSingleItems(t *testing.T) {
	s := newShard(t)
	for _, key := range []string{"batch", "single"} {
		s.must("BF.RESERVE", key, 0.1, 3)
	}
	const items = 3000
	together := s.must(withItems("BF.MADD", "batch", 0, items)...)
	for i := range items {
		if got := s.must("BF.ADD", "single", i); got.Int != together.Array[i].Int {
			t.Fatalf("item %d: got %d alone, and %d in a batch", i, got.Int, together.Array[i].Int)
		}
	}
	if !bytes.Equal(s.contents("batch"), s.contents("single")) {
		t.Error("the filters differ")
	}
	for i, found := range s.must(withItems("BF.MEXISTS", "batch", 0, 2*items)...).Array {
		if alone := s.must("BF.EXISTS", "batch", i).Int; found.Int != alone || i < items && alone == 0 {
			t.Fatalf("item %d: got %d alone, and %d in a batch", i, alone, found.Int)
		}
	}
}

func TestBillionItemsTakeSpaceAsBitsAreSet(t *testing.T) {
	s := newShard(t)
	require.AllocBelow(t, 1<<20, func() {
		s.must("BF.RESERVE", "k", 0.01, 1_000_000_000)
		s.must(withItems("BF.MADD", "k", 0, 10)...)
	})
	if used := s.must("MEMORY", "USAGE", "k").Int; used > 10_000 {
		t.Errorf("10 items take %d bytes", used)
	}
	require.AllocBelow(t, 1<<20, func() {
		if err := s.do("DUMP", "k").Err; err == nil || err.Code != katakv.CodeTooLarge {
			t.Errorf("DUMP of 1.3 GiB: got %v, want a refusal", err)
		}
	})
}

func TestGrowthEndsAtTheLimit(t *testing.T) {
	s := newShard(t)
	s.must("BF.RESERVE", "k", 1e-300, 1, "EXPANSION", 1)
	replies := s.must(withItems("BF.MADD", "k", 0, 200)...).Array
	last := len(replies) - 1
	if err := replies[last].Err; err == nil || err.Code != katakv.CodeTooLarge {
		t.Fatalf("got %v after %d items, want the limit", err, last)
	}
	for i, found := range s.must(withItems("BF.MEXISTS", "k", 0, last)...).Array {
		if found.Int != 1 {
			t.Errorf("item %d is absent", i)
		}
	}
}

func TestChunksOverwriteAnyRange(t *testing.T) {
	s, random := newShard(t), rand.New(rand.NewPCG(require.Seed(t), 0))
	s.must("BF.RESERVE", "k", 0.01, 1000)
	want := s.contents("k")
	bitmap := want[len(s.must("BF.SCANDUMP", "k", 0).Array[1].Bulk):]
	for range 300 {
		from := random.IntN(len(bitmap))
		chunk := bytes.Repeat([]byte{byte(random.IntN(2) * random.IntN(256))}, 1+random.IntN(min(len(bitmap)-from, 300)))
		s.must("BF.LOADCHUNK", "k", 1+from+len(chunk), chunk)
		copy(bitmap[from:], chunk)
		if !bytes.Equal(s.contents("k"), want) {
			t.Fatalf("the filter is wrong after %d bytes at %d", len(chunk), from)
		}
	}
}

// sample returns the DUMP payload and the header of a filter with a plain and a compressed layer.
func sample(s shard) (payload, header []byte) {
	s.must("BF.RESERVE", "sample", 0.01, 10, "EXPANSION", 5000)
	s.must(withItems("BF.MADD", "sample", 0, 30)...)
	return s.must("DUMP", "sample").Bulk, s.must("BF.SCANDUMP", "sample", 0).Array[1].Bulk
}

func TestSparseDumpIsSmallAndRestores(t *testing.T) {
	s := newShard(t)
	payload, _ := sample(s)
	s.must("RESTORE", "copy", 0, payload)
	want := s.contents("sample")
	if len(payload) > len(want)/10 || !bytes.Equal(s.contents("copy"), want) {
		t.Errorf("the payload has %d bytes for %d, or restores another filter", len(payload), len(want))
	}
}

// checkInput offers bytes as a payload and as a header. A filter that is accepted must work.
func checkInput(t *testing.T, data []byte) {
	s := newShard(t)
	require.AllocBelow(t, 4<<20, func() {
		s.do("RESTORE", "restored", 0, rdb.Seal(bytes.Clone(data), 12))
		s.do("BF.LOADCHUNK", "loaded", 1, data)
	})
	for _, key := range []string{"restored", "loaded"} {
		if string(s.must("TYPE", key).Bulk) != rdb.FilterModule {
			continue
		}
		s.must("BF.INFO", key)
		if s.do("BF.ADD", key, "item").Err == nil && s.must("BF.EXISTS", key, "item").Int != 1 {
			t.Errorf("%s filter of %x: an added item is absent", key, data)
		}
	}
}

func samples(t testing.TB) [][]byte {
	const trailerBytes = 10
	payload, header := sample(newShard(t))
	return [][]byte{payload[:len(payload)-trailerBytes], header}
}

func FuzzInput(f *testing.F) {
	for _, data := range samples(f) {
		f.Add(data)
	}
	f.Fuzz(checkInput)
}

func TestDamagedInput(t *testing.T) {
	random := rand.New(rand.NewPCG(require.Seed(t), 0))
	for _, original := range samples(t) {
		for range 500 {
			data := bytes.Clone(original)
			// Most of the numbers are near the start.
			switch at := random.IntN(min(len(data), 130<<random.IntN(6)) - 8); random.IntN(4) {
			case 0:
				data = data[:at]
			case 1:
				binary.LittleEndian.PutUint64(data[at:], random.Uint64()>>random.IntN(64))
			case 2:
				data[at] = []byte{0, 0x80, 0x81, 0xc3, 0xff}[random.IntN(5)]
			default:
				data[at] ^= 1 << random.IntN(8)
			}
			checkInput(t, data)
		}
	}
}

package layout

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// A meta record of version 1 is one without remembered requests, up to version 2 there is no configured epoch, and up to version 3
// no level.
func TestOldMetas(t *testing.T) {
	for version, header := range map[byte]int{1: 38, 2: 56, 3: 64} {
		for i, m := range metas() {
			m.Level, m.History = 0, History{}
			if version < 3 {
				m.Configured = 0
			}
			if version < 2 {
				m.Remembered, m.SweepAt, m.SweepSlot = 0, 0, 0
			}
			data := EncodeMeta(&m)
			old := append([]byte{version}, data[1:header]...)
			old = append(old, data[metaPlainBytes:]...)
			got, err := DecodeMeta(old)
			if err != nil || !bytes.Equal(EncodeMeta(&got), data) {
				t.Errorf("version %d, meta %d: got %+v, %v; want %+v", version, i, got, err, m)
			}
		}
	}
}

func requests() []Request {
	return []Request{
		{},
		{Until: 1 << 41, Made: 1 << 40, Index: 7, Fingerprint: 1 << 63, Reply: command.IntReply(-5)},
		{Until: 2, Reply: command.BulkReply([]byte("old"))},
		{Until: 3, Reply: command.ErrorReply(&katakv.Error{Code: katakv.CodeInvalid, Message: "value is not an integer"})},
	}
}

func TestRequestRoundTrip(t *testing.T) {
	for i, r := range requests() {
		data := EncodeRequest(&r)
		got, err := DecodeRequest(data)
		if err != nil || !bytes.Equal(EncodeRequest(&got), data) || got.Until != r.Until || got.Made != r.Made ||
			got.Index != r.Index || got.Fingerprint != r.Fingerprint || got.Reply.Kind != r.Reply.Kind {
			t.Errorf("request %d: got %+v, %v; want %+v", i, got, err, r)
		}
		for n := range data {
			if _, err := DecodeRequest(data[:n]); err == nil {
				t.Errorf("request %d cut to %d of %d bytes: no error", i, n, len(data))
			}
		}
		if _, err := DecodeRequest(append(data, 0)); err == nil {
			t.Errorf("request %d with a byte too many: no error", i)
		}
	}
	if _, err := DecodeRequest(append([]byte{9}, EncodeRequest(&Request{})[1:]...)); err == nil {
		t.Error("a request of another version: no error")
	}
}

func TestForgetKey(t *testing.T) {
	for _, want := range []RequestID{{0, 16383, []byte("id")}, {3, 3072, []byte("\x00")}} {
		key := want.ForgetKey(1 << 41)
		if got, until, err := SplitForgetKey(key); err != nil || until != 1<<41 || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %d, %v; want %+v", got, until, err, want)
		}
		for _, bad := range [][]byte{nil, key[:len(key)-len(want.ID)], append(key, make([]byte, katakv.MaxRequestIDBytes)...)} {
			if _, _, err := SplitForgetKey(bad); err == nil {
				t.Errorf("%d bytes: no error", len(bad))
			}
		}
	}
	for _, bad := range [][]byte{nil, {0x80}, {1, 1}, bytes.Repeat([]byte{0xff}, 9)} {
		if _, err := DecodeCost(bad); err == nil {
			t.Errorf("cost %x: no error", bad)
		}
	}
}

// What differs in anything that a client says has another fingerprint.
func TestFingerprint(t *testing.T) {
	seen := map[uint64]int{}
	for i, words := range []string{
		"set k v", "set k v get", "setnx k v", "set kv ", "incrby k 1", "incrby k -1", "decrby k 1", "del k", "del k v", "del v k", "mset k v",
		"kata|set k v", "kata|set k v if absent",
	} {
		name, rest, _ := strings.Cut(words, " ")
		op := command.New(name, bytes.Split([]byte(rest), []byte(" "))...)
		sum := Fingerprint(&op)
		if before, ok := seen[sum]; ok {
			t.Errorf("operations %d and %d have one fingerprint", before, i)
		}
		seen[sum] = i
	}
}

func FuzzDecodeRequest(f *testing.F) {
	for _, r := range requests() {
		f.Add(EncodeRequest(&r))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := DecodeRequest(data)
		if err != nil {
			return
		}
		again, err := DecodeRequest(EncodeRequest(&r))
		if err != nil || !bytes.Equal(EncodeRequest(&again), EncodeRequest(&r)) {
			t.Fatalf("got %+v, %v; want %+v", again, err, r)
		}
	})
}

package segment_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
	"github.com/katakv/katakv/internal/store/search/text"
)

var index = &schema.Index{Fields: []schema.Field{{Type: schema.Tag}, {Type: schema.Numeric}, {Type: schema.Text}}}

func always() bool { return true }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// documents returns documents with one of `tags` tags, a number and six words.
func documents(count, tags int) []*schema.Document {
	random := rand.New(rand.NewPCG(1, 2))
	words := rand.NewZipf(random, 1.1, 2, 20_000)
	docs := make([]*schema.Document, count)
	for i := range docs {
		tag, number := fmt.Sprintf("%016x", uint64(random.IntN(tags))*0x9e3779b97f4a7c15), float64(random.IntN(1000))
		body := schema.Value{SortKey: schema.SortKey{Valid: true}}
		for position := range uint32(6) {
			word := fmt.Sprint("word", words.Uint64())
			body.Tokens = append(body.Tokens, text.Token{Term: word, Position: position + 1})
			body.SortKey.Text = append(body.SortKey.Text, word...)
		}
		docs[i] = &schema.Document{Key: fmt.Append(nil, "doc:", i), Score: 1, Length: 6, Values: []schema.Value{
			{Tags: []string{tag}, SortKey: schema.SortKey{Valid: true, Text: []byte(tag)}},
			{Numbers: []float64{number}, SortKey: schema.SortKey{Valid: true, Number: number}},
			body,
		}}
	}
	return docs
}

func build(docs []*schema.Document) segment.Live {
	b := segment.NewBuilder(index)
	for _, d := range docs {
		b.Add(d)
	}
	return segment.Live{Segment: must(b.Segment())}
}

func TestMergeEqualsBuildingTheLiveDocuments(t *testing.T) {
	docs := documents(6000, 50)
	for _, deletedPercent := range []int{0, 30, 100} {
		random := rand.New(rand.NewPCG(3, 4))
		sources, wantMoved, want := []segment.Live{build(nil)}, [][]uint32{nil}, segment.NewBuilder(index)
		for chunk := range slices.Chunk(docs, 1700) {
			live, moved := build(chunk), slices.Repeat([]uint32{segment.None}, len(chunk))
			live.Deleted = roaring.New()
			for i, d := range chunk {
				if random.IntN(100) < deletedPercent {
					live.Deleted.AddInt(i)
				} else {
					moved[i] = want.Add(d)
				}
			}
			sources, wantMoved = append(sources, live), append(wantMoved, moved)
		}
		var merged bytes.Buffer
		moved := must(segment.Merge(&merged, sources, segment.MergeOptions{}, always))
		if built := must(want.Segment()).Data(); !bytes.Equal(merged.Bytes(), built) {
			t.Errorf("%d%% deleted: %d merged bytes differ from %d built", deletedPercent, merged.Len(), len(built))
		}
		if !slices.EqualFunc(moved, wantMoved, slices.Equal) {
			t.Errorf("%d%% deleted: wrong new document numbers", deletedPercent)
		}
		s := must(segment.Open(index, merged.Bytes()))
		for i, want := range slices.Concat(moved...) {
			if got, ok := s.Find(docs[i].Key); ok != (want != segment.None) || ok && got != want {
				t.Fatalf("Find(%s): got %d, %t, want %d", docs[i].Key, got, ok, want)
			}
		}
	}
}

func TestPostingsSkip(t *testing.T) {
	docs, random := documents(5000, 2), rand.New(rand.NewPCG(5, 6))
	tags := build(docs).Tags(0)
	for stride := uint32(2); stride < 6000; stride += 1 + stride/8 {
		p := tags.Postings(0)
		for target := uint32(0); int(target) < len(docs); target += random.Uint32N(stride) {
			want := uint32(segment.None)
			if i := slices.IndexFunc(docs[target:], func(d *schema.Document) bool {
				return d.Values[0].Tags[0] == string(tags.Term(0))
			}); i >= 0 {
				want = target + uint32(i)
			}
			if got := p.Advance(target); got != want {
				t.Fatalf("Advance(%d): got %d, want %d", target, got, want)
			}
		}
	}
}

func TestExpiryFailuresAndSlots(t *testing.T) {
	b := segment.NewBuilder(index)
	b.Add(&schema.Document{Key: []byte("{a}0"), ExpireAt: 30})
	b.Add(&schema.Document{Key: []byte("")})
	b.AddFailure([]byte("{a}2"), "not a number", 10)
	b.AddFailure([]byte("{b}3"), "deleted", 0)
	b.AddFailure([]byte("{a}4"), "", 20)
	live := segment.Live{Segment: must(b.Segment()), Deleted: roaring.BitmapOf(1, 3)}
	a := slot.Of([]byte("a"))
	failures, key, reason := live.Failures()
	for _, c := range []struct {
		name      string
		got, want any
	}{
		{"documents", live.Documents(), 1},
		{"failures", fmt.Sprintf("%d %s %s", failures, key, reason), "1 {a}2 not a number"},
		{"empty key", fmt.Sprint(live.Find(nil)), "1 true"},
		{"nothing expired", live.ExpiredBy(9) == nil, true},
		{"expired", live.ExpiredBy(20).String(), "{2,4}"},
		{"next expiry", fmt.Sprint(live.NextExpiry(0), live.NextExpiry(20), live.NextExpiry(30)), "10 30 0"},
		{"nothing outside", live.OutsideSlots(slot.All) == nil, true},
		{"outside", live.OutsideSlots(slot.Range{First: a, Last: a}).String(), "{1,3}"},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, c.got, c.want)
		}
	}
}

func TestDamageIsDetected(t *testing.T) {
	live := build(documents(10, 3))
	data := live.Data()
	for i := range data {
		_, truncated := segment.Open(index, data[:i])
		data[i] ^= 1 << (i % 8)
		_, flipped := segment.Open(index, data)
		_, merged := segment.Merge(io.Discard, []segment.Live{live}, segment.MergeOptions{}, always)
		data[i] ^= 1 << (i % 8)
		for _, err := range []error{truncated, flipped, merged} {
			if !errors.Is(err, segment.ErrDamaged) {
				t.Fatalf("byte %d: got %v, %v, %v, want ErrDamaged", i, truncated, flipped, merged)
			}
		}
	}
	for _, fields := range [][]schema.Field{index.Fields[:2], make([]schema.Field, 3)} {
		if _, err := segment.Open(&schema.Index{Fields: fields}, data); !errors.Is(err, segment.ErrDamaged) {
			t.Errorf("another schema: got %v, want ErrDamaged", err)
		}
	}
	data[len(data)-8]++
	body := data[:len(data)-4]
	data = binary.LittleEndian.AppendUint32(body, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	if _, err := segment.Open(index, data); err == nil || !strings.Contains(err.Error(), "version 2") {
		t.Errorf("a later version: got %v", err)
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, io.ErrShortWrite }

func TestMergeFails(t *testing.T) {
	sources := []segment.Live{build(documents(5000, 50))}
	if _, err := segment.Merge(fullDisk{}, sources, segment.MergeOptions{}, always); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("got %v, want the writer's error", err)
	}
	var out bytes.Buffer
	_, err := segment.Merge(&out, sources, segment.MergeOptions{}, func() bool { return out.Len() == 0 })
	if !errors.Is(err, segment.ErrStopped) || out.Len() > sources[0].Size()/2 {
		t.Errorf("got %v after %d bytes, want an early ErrStopped", err, out.Len())
	}
}

func BenchmarkSegment(b *testing.B) {
	const count = 32_000
	for _, tags := range []int{100, 1 << 30} {
		docs := documents(count, tags)
		perDocument := func(name string, work func()) {
			b.Run(fmt.Sprint(name, "/tags=", tags), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					work()
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*count), "ns/doc")
			})
		}
		buildAll := func(size int) (sources []segment.Live) {
			for chunk := range slices.Chunk(docs, size) {
				sources = append(sources, build(chunk))
			}
			return sources
		}
		sources := buildAll(count / 8)
		perDocument("build", func() { buildAll(count / 8) })
		perDocument("single", func() {
			for i := range docs {
				build(docs[i : i+1])
			}
		})
		perDocument("merge", func() { must(segment.Merge(io.Discard, sources, segment.MergeOptions{}, always)) })
		perDocument("find", func() {
			for _, d := range docs {
				sources[0].Find(d.Key)
			}
		})
	}
}

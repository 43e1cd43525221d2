package match_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/store/search/block"
	"github.com/katakv/katakv/internal/store/search/match"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// mappedQueries together read every kind of section.
var mappedQueries = []string{
	"*", "common", `"common w7"`, "*7", "@user:{u7} common", "@user:{u1*}", "@time:[500 2500]",
	"@user:{u7} @time:[0 1500]", "@place:[1 1 200 km]", "*=>[KNN 10 @v $origin]", "@user:{u7}=>[KNN 3 @v $origin]",
	"@v:[VECTOR_RANGE 900 $origin]",
}

// mappedSegment returns a segment with a vector graph that verifies its reads, and the bytes that it reads.
func mappedSegment(documents int, epoch *block.Epoch) ([]segment.Live, []byte) {
	random, contents := rand.New(rand.NewPCG(1, 2)), make([]string, documents)
	for i := range contents {
		contents[i] = fmt.Sprintf(`{"user":"u%d","time":%d,"place":"%d,1","body":"common w%d unique%d","v":[[%d,%d],[%d,1]]}`,
			i%200, i, i%10, i%9, i, random.IntN(200)-100, random.IntN(200)-100, 200+i)
	}
	built := index("ON JSON SCHEMA $.user AS user TAG $.time AS time NUMERIC SORTABLE $.place AS place GEO $.body AS body TEXT "+
		"$.v[*] AS v VECTOR HNSW 10 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 M 4 EF_CONSTRUCTION 10", contents...)
	var file bytes.Buffer
	must(segment.Merge(&file, built, segment.MergeOptions{Graphs: true}, always))
	return []segment.Live{{Segment: must(segment.OpenMapped(built[0].Index(), file.Bytes(), epoch, func() {}))}}, file.Bytes()
}

func TestDamagedBlockGivesNoWrongResult(t *testing.T) {
	var epoch block.Epoch
	segments, file := mappedSegment(3000, &epoch)
	for _, text := range mappedQueries {
		q := parse(segments, text)
		run := func() (result string, detected bool) {
			defer func() {
				cause := recover()
				if _, detected = cause.(block.Mismatch); !detected {
					result += fmt.Sprint(cause)
				}
			}()
			epoch.Advance()
			return fmt.Sprint(match.Run(segments, q, match.Options{Limit: 20, WithScores: true, SortBy: &match.SortBy{Field: 1}}, always)), false
		}
		want, _ := run()
		detections, blocks := 0, len(file)/block.Bytes
		for i := range blocks {
			damaged := file[i*block.Bytes:][:block.Bytes]
			original := bytes.Clone(damaged)
			clear(damaged)
			if got, detected := run(); detected {
				detections++
			} else if got != want {
				t.Fatalf("%s with damage in block %d: got %s, want %s", text, i, got, want)
			}
			copy(damaged, original)
		}
		if detections == 0 || detections > blocks*2/3 {
			t.Errorf("%s has verified %d of %d blocks, want only those that it reads", text, detections, blocks)
		}
	}
}

func BenchmarkVerifiedReads(b *testing.B) {
	var epoch block.Epoch
	mapped, file := mappedSegment(20_000, &epoch)
	for _, text := range mappedQueries {
		q := parse(mapped, text)
		run := func(name string, segments []segment.Live, before func()) {
			b.Run(text+"/"+name, func(b *testing.B) {
				for b.Loop() {
					before()
					if _, _, err := match.Run(segments, q, match.Options{Limit: 10}, always); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		run("heap", []segment.Live{{Segment: must(segment.Open(mapped[0].Index(), file))}}, func() {})
		run("mapped", mapped, func() {})
		run("new epoch", mapped, epoch.Advance)
	}
}

package placement_test

import (
	"testing"

	"github.com/katakv/katakv/internal/placement"
)

func TestFitsCommandEntry(t *testing.T) {
	for change, want := range map[string]bool{
		`{"setHold":{"hold":true}}`:                                    true,
		`{"epoch":3,"raiseFeatureLevel":{"level":1}}`:                  true,
		`{"updateNode":{"id":1}}`:                                      true,
		`{"beginMove":{"shard":1,"target":2}}`:                         true,
		`{"splitShard":{"shard":1,"at":9}}`:                            true,
		`{"splitShards":{"splits":[{"shard":1,"at":9}]}}`:              true,
		`{"updateNode":{"id":1,"sentinel":"a:1"}}`:                     false,
		`{"beginMove":{"shard":1,"target":2,"secondTarget":3}}`:        false,
		`{"splitShard":{"shard":1,"at":9,"reason":"size"}}`:            false,
		`{"splitShards":{"splits":[{"shard":1,"at":9,"reason":"a"}]}}`: false,
		`{"setFeed":{"feed":true}}`:                                    false,
		`{"batch":{"steps":[{"setHold":{"hold":true}}]}}`:              false,
	} {
		if _, err := placement.DecodeChange([]byte(change)); err != nil {
			t.Fatalf("%s: %v", change, err)
		}
		if got := placement.FitsCommandEntry([]byte(change)); got != want {
			t.Errorf("%s: got %t, want %t", change, got, want)
		}
	}
}

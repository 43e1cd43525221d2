package indexing

import (
	"cmp"
	"context"
	"runtime/debug"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/ratelimit"
)

const (
	defaultScrubInterval = 5 * time.Minute
	// scrubBytesPerSecond takes little of a disk's bandwidth, and verifies 28 GiB in an hour.
	scrubBytesPerSecond = 8 << 20
)

// scrub verifies all segments again and again, until ctx ends. It finds damage in blocks that no query reads.
func (s *Service) scrub(ctx context.Context) {
	for clock.SleepUnless(ctx.Done(), cmp.Or(s.files.cfg.ScrubInterval, defaultScrubInterval)) {
		for _, shard := range s.Shards() {
			s.VerifyAtRate(ctx.Done(), shard, scrubBytesPerSecond)
		}
	}
}

// VerifyAtRate is [indexer.Indexer.Verify] with a rate limit. It ends early if stop is closed.
func (s *Service) VerifyAtRate(stop <-chan struct{}, shard katakv.ShardID, bytesPerSecond int) (damaged int) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // a mapped file can be truncated or unreadable
	defer panics.Recover("search index verification", nil)
	limiter := ratelimit.Limiter{BytesPerSecond: bytesPerSecond}
	return s.Verify(shard, func(bytes int) bool {
		return clock.SleepUnless(stop, limiter.Delay(clock.Monotonic(), bytes))
	})
}

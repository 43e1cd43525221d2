package e2e

import (
	"fmt"
	"sync"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestClientOutlastsRequestTable sends more writes to one shard than it could remember, with a retention that forgets
// none of them. At full size they are plain increments. Otherwise they have large replies, so that fewer are needed.
func TestClientOutlastsRequestTable(t *testing.T) {
	t.Parallel()
	const (
		writers           = 4
		paddedIncrement   = "return {redis.call('incr', KEYS[1]), string.rep('x', ARGV[1])}"
		paddingBytes      = 60_000
		smallRequestBytes = 90 // less than any remembered request takes
	)
	requestBytes, batchSize := paddingBytes, 10
	if require.Full() {
		requestBytes, batchSize = smallRequestBytes, 500
	}
	batches := katakv.MaxRememberedBytes * 11 / 10 / requestBytes / batchSize / writers
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, Replicas: 1, RequestRetention: katakv.MaxRequestRetention})
	counters := open(t, ports(c, plainPort))

	var group sync.WaitGroup
	for w := range writers {
		group.Go(func() {
			key := func(i int) string { return fmt.Sprint("counter:", w, ":", i) }
			for done := range batches {
				var b client.Batch
				for i := range batchSize {
					if require.Full() {
						b.Incr(key(i))
					} else {
						b.Do("EVAL", paddedIncrement, 1, key(i), paddingBytes)
					}
				}
				if err := counters.Run(t.Context(), &b); err != nil {
					t.Errorf("after %d of %d batches: %v", done, batches, err)
					return
				}
			}
			for i := range batchSize {
				if got, err := counters.Get(t.Context(), key(i)); err != nil || string(got) != fmt.Sprint(batches) {
					t.Errorf("%s: got %s (%v), want %d", key(i), got, err, batches)
				}
			}
		})
	}
	group.Wait()
	t.Logf("%d writes", writers*batches*batchSize)
}

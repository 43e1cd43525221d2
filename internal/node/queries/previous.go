package queries

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// NoBuildWait is the [Options.BuildWait] with which a request fails as soon as a shard is still building the index.
const NoBuildWait = time.Nanosecond

// Previous returns what an index from Lookup was before FT.ALTER, or nil once it has been rebuilt.
func (s *Service) Previous(ix *schema.Index) *schema.Index { return s.catalog.Load().Previous(ix) }

// dropPrevious deletes the definition that a search index had before FT.ALTER, once all shard leaders have rebuilt the
// index. Only the node that leads the shard with the definitions does that. After a failure, the next call tries again.
func (s *Service) dropPrevious() {
	t := s.cfg.Topology()
	if _, leader := t.ShardAt(slot.In(slot.Indexes, nil)); leader != t.Self || t.Map.Settings.Closed() {
		return
	}
	for _, ix := range s.catalog.Load().Altered() {
		// FT.INFO with NoBuildWait serves as the test: it fails while any shard is still building the index.
		info, err := search.Parse([][]byte{[]byte("ft.info"), nil}, ix, 1, func() bool { return true })
		if err == nil && s.Run(s.ctx, ix, info, Options{Timeout: time.Second, BuildWait: NoBuildWait}) == nil {
			_ = s.update(s.ctx, func(e *definitions.Edit) *katakv.Error { return e.DropPrevious(ix) })
		}
	}
}

package httpapi

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A strong listing of all shards reads a snapshot, unless its limit ends it early. Its first page joins the pages of
// several shards. Nothing is sent before that page is complete, so a short listing can begin anew if it loses its
// snapshot. A longer one continues without it, and reports that in its last line.

const (
	// A first page has at least firstPageRecords or firstPageBytes, as much as a full page of one shard.
	firstPageRecords, firstPageBytes = 1024, 256 << 10
	// maxFirstPages limits how often a listing begins anew. Each time, a leader has moved within a few round trips.
	maxFirstPages = 8
)

// fetchFirst fetches the first page, and takes the snapshot if the listing needs one.
func (s *scan) fetchFirst() *command.Reply {
	if !s.mayNeedSnapshot() {
		return s.fetchNext()
	}
	s.releaseSnapshot() // of a page that was dropped for lack of memory
	if s.listing.limit != 0 {
		page, err := s.gather()
		if err != nil || s.stopsAtLimit(&page) {
			return pageReply(&page, err)
		}
	}
	for attempt := 1; ; attempt++ {
		snapshot, err := s.exchange.api.config.Pins.Take(s.exchange.r.Context(), pinning.Scope{})
		if err != nil {
			return pageReply(nil, err)
		}
		s.snapshot = snapshot
		page, err := s.gather()
		if !internode.IsPinLost(err) || attempt == maxFirstPages {
			return pageReply(&page, err)
		}
		s.releaseSnapshot()
	}
}

func (s *scan) mayNeedSnapshot() bool {
	x := s.exchange
	coversAllSlots := s.page.Next == 0 && s.last == katakv.SlotCount-1 && !s.listing.started
	if !coversAllSlots || x.consistency.Level != katakv.LevelStrong || x.api.config.Pins == nil {
		return false
	}
	topology := x.api.config.Backend.Topology()
	return topology.Map != nil && topology.Sharded()
}

// gather joins pages from the first slot on, until they fill a first page or reach the listing's limit or end.
func (s *scan) gather() (joined internode.Page, _ *katakv.Error) {
	bytes := 0
	for {
		page, err := s.decode(s.fetchAfter(&joined), &joined)
		if err != nil {
			return joined, err
		}
		for i := range page.Records {
			bytes += len(page.Records[i].Key) + len(page.Records[i].Value)
		}
		joined.Records = append(joined.Records, page.Records...)
		joined.Next, joined.Start = page.Next, page.Start
		isFull := len(joined.Records) > firstPageRecords || bytes > firstPageBytes
		if isFull || joined.Next > int(s.last) || s.stopsAtLimit(&joined) {
			return joined, nil
		}
	}
}

// stopsAtLimit reports whether the response ends within a first page, although the listing does not.
func (s *scan) stopsAtLimit(page *internode.Page) bool {
	if uint64(len(page.Records)) < s.left {
		return false
	}
	wanted := uint64(0)
	for i := range page.Records {
		key := page.Records[i].Key
		matches := s.listing.match == nil || syntax.Matches(s.listing.match, key)
		if matches && s.exchange.user.MayRead(key) {
			wanted++
		}
	}
	return wanted > s.left || wanted == s.left && page.Next <= int(s.last)
}

func (s *scan) releaseSnapshot() {
	s.snapshot.Release()
	s.snapshot = nil
}

func pageReply(page *internode.Page, err *katakv.Error) *command.Reply {
	if err != nil {
		return new(command.ErrorReply(err))
	}
	return new(page.Reply())
}

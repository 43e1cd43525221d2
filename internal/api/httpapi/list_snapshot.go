package httpapi

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A strong listing reads a snapshot, unless one request to a shard covers it, or its limit ends it early. Its first
// page joins the answers to several requests. Nothing is sent before that page is complete, so a short listing can
// begin anew if it loses its snapshot. A longer one continues without it, and reports that in its last line.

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
	slots := slot.Range{First: katakv.Slot(s.page.Next), Last: s.last}
	topology := s.exchange.api.config.Backend.Topology()
	spansShards := slots.Len() > 1 && topology.Map != nil && topology.Sharded()
	if s.listing.limit != 0 || !spansShards {
		page, requests, err := s.gather()
		isOneAnswer := requests == 1 && page.Next > int(s.last)
		if err != nil || isOneAnswer || s.stopsAtLimit(&page) {
			return pageReply(&page, err)
		}
	}
	for attempt := 1; ; attempt++ {
		snapshot, err := s.exchange.api.config.Pins.Take(s.exchange.r.Context(), pinning.Scope{Paged: &slots})
		if err != nil {
			return pageReply(nil, err)
		}
		s.snapshot = snapshot
		page, _, err := s.gather()
		if !internode.IsPinLost(err) || attempt == maxFirstPages {
			return pageReply(&page, err)
		}
		s.releaseSnapshot()
	}
}

func (s *scan) mayNeedSnapshot() bool {
	x := s.exchange
	return !s.listing.started && x.consistency.Level == katakv.LevelStrong && x.api.config.Pins != nil
}

// gather joins pages from the first slot on, until they fill a first page or reach the listing's limit or end.
func (s *scan) gather() (joined internode.Page, requests int, _ *katakv.Error) {
	joined.Next = s.page.Next
	bytes := 0
	for {
		requests++
		page, err := s.decode(s.fetchAfter(&joined), &joined)
		if err != nil {
			return joined, requests, err
		}
		for i := range page.Records {
			bytes += len(page.Records[i].Key) + len(page.Records[i].Value)
		}
		joined.Records = append(joined.Records, page.Records...)
		joined.Next, joined.Start = page.Next, page.Start
		isFull := len(joined.Records) > firstPageRecords || bytes > firstPageBytes
		if isFull || joined.Next > int(s.last) || s.stopsAtLimit(&joined) {
			return joined, requests, nil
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

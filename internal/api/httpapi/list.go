package httpapi

import (
	"bufio"
	"bytes"
	"net/http"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pinning"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/syntax"
)

// scan is the state of a listing.
type scan struct {
	exchange *exchange
	listing  *listing
	prefix   []byte         // wanted keys begin with it
	page     internode.Page // the latest page; its Next and Start are where the following one begins
	last     katakv.Slot    // the last slot that may have wanted keys
	left     uint64         // how many more records are wanted
	// lastKey is the last key that was listed or did not match; keys that the user may not read do not count. Before
	// there is one, it is the start parameter; nil: the listing starts with the first key.
	lastKey []byte
	held    share
	// freshness is that of all pages so far.
	freshness freshness
	// snapshot, unless nil, is the state that all pages show. snapshotLost is set once later pages show other states.
	snapshot     *pinning.Snapshot
	snapshotLost bool
}

// lastLine ends every listing, unless the connection broke.
type lastLine struct {
	// End says that there are no more records.
	End bool `json:"end"`
	// Next is the path and query with which the listing continues.
	Next string `json:"next,omitempty"`
	// Level is the weakest consistency level of the pages; empty: none was read.
	Level string `json:"level,omitempty"`
	// AgeMs is the greatest age of the pages; missing: that of one is not known.
	AgeMs *int64 `json:"ageMs,omitempty"`
	// Session is the session token after all pages.
	Session string `json:"session,omitempty"`
	// SnapshotLost says that the listing began on a snapshot, but that later pages are newer.
	SnapshotLost bool `json:"snapshotLost,omitempty"`
	// Error is why the listing stopped early; missing: it did not, or the limit was reached.
	Error *Problem `json:"error,omitempty"`
}

// list answers GET /v1/kv: it streams the matching keys as lines of JSON, page by page. The last line says how to
// continue. The status is sent after the first page, so a later error can only be reported in that line.
func (x *exchange) list() *Problem {
	w := x.w
	if x.journey != nil {
		return problemOf(katakv.Errorf(katakv.CodeInvalid, "a listing does not support %s: "+
			"use it in a request for one key", headerJourney))
	}
	if err := x.checkScan(); err != nil {
		return problemOf(err)
	}
	ask, err := listingOf(x.r.URL.RawQuery)
	if err != nil {
		return problemOf(err)
	}
	s := newScan(x, ask)
	defer s.held.release() // releases the last page's share of the memory budget
	defer s.releaseSnapshot()
	if problem := s.read(s.fetchFirst); problem != nil {
		return problem
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	out := x.newWriter(&s.held)
	var problem *Problem
	for {
		s.write(out)
		if problem != nil || s.ended() || s.left == 0 {
			break
		}
		// Send what was found so far before reading the next page.
		if out.Flush() != nil || http.NewResponseController(w).Flush() != nil {
			return nil // the client has gone
		}
		problem = s.read(s.fetchNext)
		out = x.newWriter(&s.held)
	}
	if problem != nil {
		NoteRefusal(w, problem.cause)
	}
	s.finish(out, problem)
	_ = out.Flush()
	return nil
}

// newScan returns the state of a new key listing, which visits slots in ascending order. It narrows the range of slots
// if the listing resumes after a key, or if all wanted keys are in one slot.
func newScan(x *exchange, ask *listing) *scan {
	s := &scan{
		exchange: x, listing: ask, prefix: ask.prefix, last: katakv.SlotCount - 1, left: ask.limit,
		held: x.api.newShare(),
	}
	if s.left == 0 {
		s.left-- // no limit: the largest number
	}
	// Shards filter by prefix, so use the literal beginning of the pattern if that is more selective.
	if literal, _ := syntax.LiteralPrefix(ask.match); bytes.HasPrefix(literal, s.prefix) {
		s.prefix = literal
	}
	if ask.started {
		s.lastKey = ask.start
		s.page.Next, s.page.Start = int(slot.In(x.database, ask.start)), internode.StartAfter(x.database, ask.start)
	}
	// Each database but 0 has a single slot. In database 0, a prefix with a complete hash tag determines the slot.
	if x.database != 0 {
		s.last = slot.In(x.database, nil)
		s.page.Next = int(s.last)
	} else if only, ok := slot.OfPrefix(s.prefix); ok {
		s.last = only
		if s.page.Next < int(only) {
			s.page.Next, s.page.Start = int(only), nil
		}
	}
	return s
}

func (s *scan) ended() bool { return s.page.Next > int(s.last) }

// read gets the next page of a key listing from fetch, if there is one, and charges a large page to the memory budget.
// It checks the user's permission for each page, because a listing can last long.
func (s *scan) read(fetch func() *command.Reply) *Problem {
	s.page.Records = nil
	s.held.release()
	if s.ended() {
		return nil
	}
	if err := s.exchange.checkScan(); err != nil {
		return problemOf(err)
	}
	reply, problem := s.held.holdRead(s.exchange.r.Context(), fetch)
	if problem != nil {
		return problem
	}
	page, err := s.decode(reply, &s.page)
	if err != nil {
		return problemOf(err)
	}
	s.page = page
	if s.ended() { // a slow client must not keep the pins
		s.releaseSnapshot()
	}
	return nil
}

// fetchNext fetches the page after the current one. If the snapshot is lost, the listing continues without it.
func (s *scan) fetchNext() *command.Reply {
	reply := s.fetchAfter(&s.page)
	if !internode.IsPinLost(reply.Err) {
		return reply
	}
	s.releaseSnapshot()
	s.snapshotLost = true
	return s.fetchAfter(&s.page)
}

// fetchAfter asks one shard for the page that follows another.
func (s *scan) fetchAfter(previous *internode.Page) *command.Reply {
	ask := internode.Scan{Slot: katakv.Slot(previous.Next), Start: previous.Start, Prefix: s.prefix}
	call := s.exchange.executeOn(s.snapshot, ask.Operation())
	if call.Reply.Err == nil {
		s.freshness.add(&call.Served)
	}
	return &call.Reply
}

// decode returns the page in a reply, which must follow the previous one, or the reply's error.
func (s *scan) decode(reply *command.Reply, previous *internode.Page) (internode.Page, *katakv.Error) {
	if reply.Kind == command.ReplyError {
		return internode.Page{}, reply.Err
	}
	page, err := internode.DecodePage(reply)
	if err == nil && !s.advances(previous, &page) {
		err = command.ErrMalformed // otherwise the listing might never end
	}
	if err != nil {
		return page, katakv.Errorf(katakv.CodeInternal, "page of slot %d: %v", previous.Next, err)
	}
	return page, nil
}

// advances reports whether the resume cursor in a newly read page is past the previous one, so that the listing makes
// progress.
func (s *scan) advances(previous, page *internode.Page) bool {
	if page.Next == previous.Next && s.exchange.database != 0 { // other databases sort their keys differently
		return !bytes.Equal(page.Start, previous.Start)
	}
	return page.Next > previous.Next || page.Next == previous.Next && bytes.Compare(page.Start, previous.Start) > 0
}

// write writes the records of the current page that match the pattern and that the user may read, one per line, up to
// the listing's limit. Write errors stay in out until it is flushed.
func (s *scan) write(out *bufio.Writer) {
	for i := range s.page.Records {
		if s.left == 0 {
			// The listing has not ended, since there is this record: the next link continues after lastKey.
			s.page.Next, s.page.Start = int(slot.In(s.exchange.database, s.lastKey)), nil
			return
		}
		key := s.page.Records[i].Key
		if !s.exchange.user.MayRead(key) {
			continue // its name must not appear in the next link either
		}
		if s.lastKey = key; s.listing.match != nil && !syntax.Matches(s.listing.match, key) {
			continue
		}
		writeRecord(out, &s.page.Records[i], s.listing.keysOnly)
		_ = out.WriteByte('\n')
		s.left--
	}
}

// finish writes the last line of a key listing. The line says whether all keys were listed, and otherwise has the link
// with which to continue. It also has the session token, the weakest consistency level and greatest age of the pages,
// and problem, if that has stopped the listing early.
func (s *scan) finish(out *bufio.Writer, problem *Problem) {
	line := lastLine{
		End: problem == nil && s.ended(), Error: problem, Session: s.exchange.token(), SnapshotLost: s.snapshotLost,
	}
	s.freshness.describe(&line)
	if !line.End {
		line.Next = s.listing.nextLink(s.lastKey)
	}
	_, _ = out.Write(append(encode(line), '\n'))
}

package httpapi

import (
	"bufio"
	"net/http"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/listing"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/node/router"
)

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

// list answers GET /v1/kv: it streams the matching keys as JSON, page by page. The end of the response says how to
// continue. The status is sent after the first page, so a later error can only be reported there.
func (x *exchange) list() *Problem {
	if x.journey != nil {
		return problemOf(katakv.Errorf(katakv.CodeInvalid, "a listing does not support %s: "+
			"use it in a request for one key", headerJourney))
	}
	err := x.checkScan()
	if err != nil {
		return problemOf(err)
	}
	ask, err := listingOf(x.r.URL.RawQuery, x.topology.Map.FeatureLevel)
	if err != nil {
		return problemOf(err)
	}
	held, fresh := x.api.newShare(), freshness{}
	config := x.listingConfig(&held, &fresh)
	if x.consistency.Level == katakv.LevelStrong {
		config.Pins = x.api.config.Pins
	}
	l, err := listing.New(x.r.Context(), config, ask.Query, ask.match)
	if err != nil {
		return problemOf(err)
	}
	defer l.Close()
	page, err := l.Next(x.user)
	if err != nil {
		return problemOf(err)
	}
	body := listBody{isObject: ask.isObject}
	x.w.Header().Set("Content-Type", body.contentType())
	x.w.Header().Set("Cache-Control", "no-store")
	x.w.WriteHeader(http.StatusOK)
	out := x.newWriter(&held)
	body.begin(out)
	body.add(out, page)
	for err == nil && !l.Done() {
		// Send what was found so far before reading the next page.
		if out.Flush() != nil || http.NewResponseController(x.w).Flush() != nil {
			return nil // the client has gone
		}
		page, err = x.nextPage(l)
		out = x.newWriter(&held)
		body.add(out, page)
	}
	body.end(out, x.lastLineOf(l, ask, &fresh, err))
	_ = out.Flush()
	return nil
}

// listingConfig connects a listing without a snapshot to the request. It records in fresh how the shards have answered.
func (x *exchange) listingConfig(held *share, fresh *freshness) listing.Config {
	return listing.Config{
		Database: x.database, Topology: x.topology, Memory: &held.reply, Patience: held.patience,
		Rounds: &x.api.config.Memory.Searches,
		Run: func(calls []router.Call) {
			x.executeAll(calls, dispatch.Options{Read: x.consistency, User: x.user})
			for i := range calls {
				if calls[i].Reply.Err == nil {
					fresh.add(&calls[i].Served)
				}
			}
		},
	}
}

// nextPage checks the user's permission for each page, because a listing can last long.
func (x *exchange) nextPage(l *listing.Listing) ([]keyrange.Record, *katakv.Error) {
	err := x.checkScan()
	if err != nil {
		return nil, err
	}
	return l.Next(x.user)
}

// lastLineOf says whether all keys were listed, and otherwise has the link with which to continue. err is the error
// that has stopped the listing early, or nil.
func (x *exchange) lastLineOf(l *listing.Listing, ask *listQuery, fresh *freshness, err *katakv.Error) *lastLine {
	line := &lastLine{End: err == nil && l.Ended(), Session: x.token(), SnapshotLost: l.SnapshotLost()}
	fresh.describe(line)
	if err != nil {
		line.Error = problemOf(err)
		NoteRefusal(x.w, err)
	}
	if !line.End {
		line.Next = ask.nextLink(l.Last())
	}
	return line
}

// listBody writes a listing as lines of JSON, or as one object with the array "records" and the fields of the last
// line. Write errors stay in the writer until it is flushed.
type listBody struct {
	isObject   bool
	hasRecords bool
}

func (b *listBody) contentType() string {
	if b.isObject {
		return "application/json"
	}
	return "application/x-ndjson"
}

func (b *listBody) begin(out *bufio.Writer) {
	if b.isObject {
		_, _ = out.WriteString(`{"records":[`)
	}
}

func (b *listBody) add(out *bufio.Writer, page []keyrange.Record) {
	for i := range page {
		if !b.isObject {
			writeListed(out, &page[i])
			_ = out.WriteByte('\n')
			continue
		}
		if b.hasRecords {
			_ = out.WriteByte(',')
		}
		_ = out.WriteByte('\n')
		writeListed(out, &page[i])
		b.hasRecords = true
	}
}

func (b *listBody) end(out *bufio.Writer, line *lastLine) {
	text := append(encode(line), '\n')
	if b.isObject {
		_, _ = out.WriteString("\n],")
		text = text[len("{"):]
	}
	_, _ = out.Write(text)
}

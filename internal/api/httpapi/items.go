package httpapi

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/txn"
)

const (
	// paramItems of a GET asks for this many items of a collection, as JSON, instead of a value. paramStart is where
	// the page begins: the answer before has it in next.
	paramItems = "items"
	paramStart = "start"

	// maxItems bounds a page. Clients get more by following next.
	maxItems = 1000
	// maxItemsBytes ends a page early if its items are long. The first item is always there.
	maxItemsBytes = 1 << 20
)

var errOtherType = katakv.Errorf(katakv.CodeTryAgain, "the key's type changed during the request: retry")

// itemsRange is the range of items that a client asks for.
type itemsRange struct {
	count int
	start string // index, rank or id of the first item, or the cursor of a hash or a set; "" for the first page
}

// itemsOf parses the parameters "items" and "start", which select a page of a collection. A count above maxItems is
// reduced, not rejected.
func itemsOf(values url.Values) (ask itemsRange, failure *katakv.Error) {
	count, err := strconv.ParseUint(values.Get(paramItems), 10, 32)
	if err != nil || count == 0 || len(values[paramItems]) != 1 {
		return ask, katakv.Errorf(katakv.CodeInvalid,
			"%s %.40q is invalid: use a count from 1 to %d", paramItems, values.Get(paramItems), maxItems)
	}
	ask.count = int(min(count, maxItems))
	if given := values[paramStart]; len(given) > 0 {
		if ask.start = given[0]; len(given) > 1 {
			return ask, errStart(ask.start)
		}
	}
	return ask, nil
}

func errStart(start string) *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, "%s %.40q is invalid: "+
		"use the field next of the previous page", paramStart, start)
}

// items answers GET ?items=N with a page of a collection's elements, as JSON. For a string it returns the length. HEAD
// reads no items.
func (x *exchange) items(key []byte) *Problem {
	ask, err := itemsOf(x.r.URL.Query())
	describe := kata.Describe(key)
	if err == nil && !x.user.MayRead(key) { // a user who may read the value may also read this
		err = x.checkAccess(describe)
	}
	if err != nil {
		return problemOf(err)
	}
	// The type of the key decides how to read its items. That second read is the one whose journey is reported.
	traced := x.journey
	x.journey = nil
	record, problem := descriptionOf(x.executeAndDescribe(describe))
	x.journey = traced
	held := x.api.newShare()
	defer held.release()
	page := &itemsPage{record: record, kind: command.ItemsOf(record.Type.String()), wanted: ask}
	if problem == nil && page.kind != nil && !page.kind.IsStart(ask.start) {
		problem = problemOf(errStart(ask.start))
	}
	if problem == nil && page.kind != nil && x.r.Method != http.MethodHead {
		problem = x.readItems(page, key, &held)
	}
	if problem != nil {
		return problem
	}
	conditions := preconditionsOf(x.r.Header)
	if !conditions.matchHolds(page.record.Revision) {
		return conditions.failure(page.record.Revision)
	}
	page.record.Key = key
	x.writeItems(page, conditions.noneMatch.matchWeakly(page.record.Revision), &held)
	return nil
}

// descriptionOf decodes the reply to [kata.Describe]: a key's type, size, revision and expiry. An absent key becomes a
// 404.
func descriptionOf(reply *command.Reply) (kata.Record, *Problem) {
	if reply.Kind == command.ReplyError {
		return kata.Record{}, problemOf(reply.Err)
	}
	record, found, err := kata.DecodeDescription(reply)
	switch {
	case err != nil:
		return record, problemOf(katakv.Errorf(katakv.CodeInternal, "%v", err))
	case !found:
		return record, absent()
	}
	return record, nil
}

// readItems reads a page of a collection's items together with the key's description, so that the revision matches the
// items. If the items are too large for one reply, it retries with an eighth as many.
func (x *exchange) readItems(page *itemsPage, key []byte, held *share) *Problem {
	for {
		read := page.kind.Page(key, page.wanted.start, page.readCount())
		if err := x.checkAccess(read); err != nil {
			return problemOf(err)
		}
		reply, problem := held.holdRead(x.r.Context(), func() *command.Reply {
			return x.readTogether(kata.Describe(key), read)
		})
		if problem != nil {
			return problem
		}
		about, items, err := pairOf(reply)
		switch {
		case err == nil:
			record, problem := descriptionOf(about)
			if problem != nil {
				return problem
			}
			if page.record = record; !page.read(items) {
				return problemOf(katakv.Errorf(katakv.CodeInternal, "%v", command.ErrMalformed))
			}
			return nil
		case err.Code == katakv.CodeWrongType:
			return problemOf(errOtherType)
		case err.Code != katakv.CodeTooLarge || page.wanted.count == 1:
			return problemOf(err)
		}
		page.wanted.count = (page.wanted.count + 7) / 8 // the items are long
	}
}

// readTogether executes two reads in one transaction, so that they see the same state.
func (x *exchange) readTogether(a, b command.Operation) *command.Reply {
	t := &txn.Transaction{DB: x.database, Commands: []command.Operation{a, b}}
	op, _ := t.Operation()
	return x.executeAndDescribe(op)
}

// pairOf returns the two replies within that of [exchange.readTogether].
func pairOf(reply *command.Reply) (first, second *command.Reply, err *katakv.Error) {
	switch {
	case reply.Kind == command.ReplyError:
		return nil, nil, reply.Err
	case reply.Kind != command.ReplyArray || len(reply.Array) != 2:
		return nil, nil, katakv.Errorf(katakv.CodeInternal, "%v", command.ErrMalformed)
	}
	return &reply.Array[0], &reply.Array[1], reply.Array[1].Err
}

package listing

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxFetchedBytes limits the values of a page that its round has left out, except for a single larger one.
const maxFetchedBytes = 1 << 20

// readPage makes a page of the pending records, and reads a round first if there are none.
func (l *Listing) readPage(user *access.User) ([]keyrange.Record, *katakv.Error) {
	l.requests = 0
	if len(l.pending) == 0 {
		err := l.readRound()
		if err != nil {
			return nil, err
		}
	}
	page, missing, missingBytes := l.takePending(user)
	if len(missing) == 0 {
		return page, nil
	}
	err := l.reserve(l.pendingBytes + missingBytes)
	if err != nil {
		return nil, err
	}
	return l.fetchValues(user, page, missing)
}

// takePending moves the wanted ones among the first pending records to a page. missing are the positions of those whose
// values must still be read.
func (l *Listing) takePending(user *access.User) (page []keyrange.Record, missing []int, missingBytes int) {
	page = l.pending[:0] // it grows no faster than pending shrinks
	for ; len(l.pending) > 0 && uint64(len(page)) < l.left; l.pending = l.pending[1:] {
		r := l.pending[0]
		matches := l.match == nil || syntax.Matches(l.match, r.Key)
		switch {
		case !matches || !user.MayRead(r.Key):
			l.filters = true
			continue
		case !l.showsValue(user, &r):
			r.Value = nil
		case r.Value != nil:
		case len(missing) > 0 && missingBytes+r.Size > maxFetchedBytes:
			return page, missing, missingBytes
		default:
			missing, missingBytes = append(missing, len(page)), missingBytes+r.Size
		}
		page = append(page, r)
	}
	return page, missing, missingBytes
}

// showsValue reports whether the client gets the value of a record: a string, or a JSON document that it may read.
func (l *Listing) showsValue(user *access.User, r *keyrange.Record) bool {
	if r.Type == "" || l.query.KeysOnly {
		return !l.query.KeysOnly
	}
	return r.Type == rdb.DocumentModule && l.hasRanges() && user.MayReadDocument(r.Key)
}

// fetchValues reads the records at some positions of a page again, with their values. Without a snapshot they may have
// changed meanwhile, so it replaces them, or removes them from the page.
func (l *Listing) fetchValues(user *access.User, page []keyrange.Record, at []int) ([]keyrange.Record, *katakv.Error) {
	scans := make([]internode.Scan, len(at))
	for i, position := range at {
		scans[i] = internode.ScanOfKey(l.cfg.Database, page[position].Key)
	}
	answers, err := l.ask(scans)
	if err != nil {
		return nil, err
	}
	page = slices.Clone(page) // otherwise the pending records would keep the values alive
	size := l.pendingBytes
	for i, position := range at {
		r := &page[position]
		*r = keyrange.Record{}
		if len(answers[i].records) > 0 {
			*r = answers[i].records[0]
		}
		if !l.showsValue(user, r) {
			r.Value = nil
		}
		size += len(r.Value)
	}
	isGone := func(r keyrange.Record) bool { return r.Key == nil }
	return slices.DeleteFunc(page, isGone), l.reserve(size)
}

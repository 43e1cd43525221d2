package internode

import (
	"bytes"
	"hash/crc32"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Each database other than 0 is in one slot, where its keys, and so its pages, are in the order of their CRC-32C.
const (
	// maxPageBytes limits the keys and values of a page. Only a first record that is larger by itself may exceed it.
	maxPageBytes = 256 << 10
	// maxPageRecords limits the memory allocations for a page of tiny records.
	maxPageRecords = 1024
)

var pageOrder = crc32.MakeTable(crc32.Castagnoli)

// StartAfter returns the [Scan].Start that resumes a listing after the key. In database 0 that is the next possible
// key. Other databases are in hash order, so there it is the key itself, after a marker byte.
func StartAfter(database uint8, key []byte) []byte {
	if database == 0 {
		return append(bytes.Clone(key), 0)
	}
	return append([]byte{0}, key...) // the marker distinguishes the empty key from no cursor
}

// databasePage returns one page of a key listing of a database other than 0, whose keys are in one slot, in the order
// of their CRC-32C. The first walk is brief: it reads a limited number of keys. If all of those have expired, the next
// page would begin where this one did, so it walks again without the limit, up to the first live key.
func databasePage(tx command.Tx, s Scan) command.Reply {
	home := slot.In(tx.Database(), nil)
	if s.Slot != home {
		return command.ErrorReply(syntax.Invalidf("database %d is in slot %d, not in %d",
			tx.Database(), home, s.Slot))
	}
	p := pager{Scan: s, brief: true}
	w := command.Walk{First: home, Last: home, Brief: true}
	if len(s.Start) > 0 {
		p.after = s.Start[1:]
		p.hash, p.continued = crc32.Checksum(p.after, pageOrder), true
		w.Hash = p.hash
	}
	next := tx.Walk(w, p.visit)
	if next == 0 && p.last == nil { // all that was read has expired
		w.Brief, p.brief = false, false
		next = tx.Walk(w, p.visit)
	}
	page := Page{Next: next, Records: p.records}
	// The walk has stopped before the end of the slot.
	if next == 0 {
		page.Next, page.Start = int(home), s.Start
		if p.last != nil {
			page.Start = StartAfter(tx.Database(), p.last)
		}
	}
	for i := range page.Records {
		if r := &page.Records[i]; r.Type <= command.TypeString {
			r.Value = tx.Read(r.Key, 0, p.sizes[i])
		}
	}
	return page.Reply()
}

// pager collects the records of a page.
type pager struct {
	Scan
	brief bool
	// after is the last key of the previous page, and hash its CRC-32C. They are set if continued is.
	after     []byte
	hash      uint32
	continued bool

	records []kata.Record
	sizes   []int // of their values
	bytes   int
	last    []byte // the key that was seen last, wanted or not
}

// visit adds a key with the wanted prefix to the page of a listing, and returns false once the page is full. Only a
// string's value counts toward the size, because a collection is listed without its elements. A walk that is not brief
// has no read limit, so it ends after one key, which is enough to advance the cursor.
func (p *pager) visit(_ katakv.Slot, key []byte, v command.KeyInfo) bool {
	// The walk resumes at a hash, so it repeats the keys with that hash that the previous page has covered.
	if p.continued && crc32.Checksum(key, pageOrder) == p.hash && bytes.Compare(key, p.after) <= 0 {
		return true
	}
	size, n := len(key)+v.Size, len(p.records)
	if v.Type != command.TypeString {
		size = len(key)
	}
	if n == maxPageRecords || n > 0 && p.bytes+size > maxPageBytes || !p.brief && p.last != nil {
		return false
	}
	p.last = append([]byte{}, key...)
	if bytes.HasPrefix(key, p.Prefix) {
		r := kata.Record{Key: p.last, Revision: v.Revision, ExpireAt: v.ExpireAt}
		if v.Type > command.TypeString {
			r.Type, r.Elements = v.Type, v.Size
		}
		p.records = append(p.records, r)
		p.sizes, p.bytes = append(p.sizes, v.Size), p.bytes+size
	}
	return true
}

package httpapi

import (
	"bufio"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/datatype/bloom"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// itemsPage is the description of a key with a page of its items.
type itemsPage struct {
	record     kata.Record
	kind       *command.Items // nil: a string, which has no items
	wanted     itemsRange
	components []command.Reply // the components of all items, flattened, such as field, value, field, value
	next       string          // start of the next page; "": this is the last one
}

// readCount returns how many items to read for a page. For a stream that is one more than wanted, because the extra
// entry's id is where the next page starts. With a count of 1 none is added: a single entry may be so large that
// no other can be read with it.
func (p *itemsPage) readCount() int {
	if p.kind.Start == command.AtID && p.wanted.count > 1 {
		return p.wanted.count + 1
	}
	return p.wanted.count
}

// read fills the page from the reply to the collection's read command, and computes where the next page starts. Hashes
// and sets are paged by scan cursor, lists and sorted sets by index, and streams by entry id. It returns false if the
// reply is malformed.
func (p *itemsPage) read(reply *command.Reply) bool {
	width := len(p.kind.Parts)
	switch p.kind.Start {
	case command.AtCursor:
		if len(reply.Array) != 2 {
			return false
		}
		if p.next = string(reply.Array[0].Bulk); p.next == "0" {
			p.next = ""
		}
		p.components = reply.Array[1].Array
		return len(p.components)%width == 0
	case command.AtIndex:
		if p.components = reply.Array; len(p.components)%width != 0 {
			return false
		}
		p.components = p.components[:p.fitting()]
		end := p.firstIndex() + uint64(len(p.components)/width)
		if len(p.components) > 0 && end < uint64(p.record.Elements) {
			p.next = strconv.FormatUint(end, 10)
		}
		return true
	}
	// A stream. Its reply has an array for each entry, which begins with the id.
	p.components = make([]command.Reply, 0, width*len(reply.Array))
	for i := range reply.Array {
		if len(reply.Array[i].Array) != width {
			return false
		}
		p.components = append(p.components, reply.Array[i].Array...)
	}
	// The next page normally starts at the id of one extra entry that was read. For a count of 1 none was read, so the
	// start is derived from this entry's id.
	if p.wanted.count == 1 && len(p.components) > 0 && p.record.Elements > 1 {
		p.next = stream.NextPageStart(p.components[0].Bulk)
	}
	if end := min(p.fitting(), width*p.wanted.count); end < len(p.components) {
		p.next = string(p.components[end].Bulk)
		p.components = p.components[:end]
	}
	return true
}

// firstIndex returns the index or rank of the first item.
func (p *itemsPage) firstIndex() uint64 {
	index, _ := strconv.ParseUint(p.wanted.start, 10, 63) // "" is 0
	return index
}

// fitting returns the length to which p.components, the flattened fields of all items, must be cut so that a page stays
// within maxItemsBytes. It cuts between items. The first item always fits, so that paging makes progress.
func (p *itemsPage) fitting() int {
	width, size := len(p.kind.Parts), 0
	for at := 0; at < len(p.components); at += width {
		for i := range width {
			size += textBytes(&p.components[at+i])
		}
		if at > 0 && size > maxItemsBytes {
			return at
		}
	}
	return len(p.components)
}

func textBytes(component *command.Reply) int {
	n := len(component.Bulk)
	for i := range component.Array {
		n += len(component.Array[i].Bulk)
	}
	return n
}

// writeItems answers with a page: the attributes of the key as in a listing, and each item on a line of its own:
//
//	{"key":"cart","revision":"12-0","type":"hash","elements":2,"items":[
//	{"field":"apples","value":"3"},
//	{"fieldBase64":"/w==","value":""}
//	],"next":"/v1/kv/?items=2&key=cart&start=17"}
//
// If the client has the page already, notModified is set, and the status is 304.
func (x *exchange) writeItems(p *itemsPage, notModified bool, held *share) {
	h := x.w.Header()
	setRevision(h, p.record.Revision.String())
	if p.record.ExpireAt != 0 {
		h.Set(headerExpires, formatExpires(p.record.ExpireAt))
	}
	h.Set("Cache-Control", "no-store")
	if notModified {
		x.w.WriteHeader(http.StatusNotModified)
		return
	}
	h.Set("Content-Type", "application/json")
	x.w.WriteHeader(http.StatusOK)
	if x.r.Method == http.MethodHead {
		return
	}
	out := x.newWriter(held)
	_ = out.WriteByte('{')
	writeAttributes(out, &p.record)
	switch {
	case p.record.Type == bloom.ID: // it only counts its items
	case p.kind == nil:
		_, _ = out.WriteString(`,"valueBytes":` + strconv.Itoa(p.record.Elements))
	default:
		_, _ = out.WriteString(`,"items":[`)
		if p.writeItems(out, "\n"); len(p.components) > 0 {
			_ = out.WriteByte('\n')
		}
		_ = out.WriteByte(']')
	}
	if p.next != "" {
		_, _ = out.WriteString(`,"next":` + string(encode(x.nextItems(p))))
	}
	_, _ = out.WriteString("}\n")
	_ = out.Flush() // an error means that the client has gone
}

// writeItems writes the page's items as JSON objects, with commas between them and separator before each. The
// collection's type names the fields of an item, such as field and value. Scores are written as numbers.
func (p *itemsPage) writeItems(out *bufio.Writer, separator string) {
	width := len(p.kind.Parts)
	for at := 0; at < len(p.components); at += width {
		if at > 0 {
			_ = out.WriteByte(',')
		}
		_, _ = out.WriteString(separator + "{")
		if p.kind.Numbered {
			_, _ = out.WriteString(`"index":` + strconv.FormatUint(p.firstIndex()+uint64(at), 10) + `,`)
		}
		for i, name := range p.kind.Parts {
			if i > 0 {
				_ = out.WriteByte(',')
			}
			switch name {
			case "score":
				_, _ = out.WriteString(`"score":` + score(p.components[at+i].Bulk))
			case command.FieldsPart:
				writeEntryFields(out, p.components[at+i].Array)
			default:
				writeField(out, name, p.components[at+i].Bulk)
			}
		}
		_ = out.WriteByte('}')
	}
}

// writeEntryFields writes the fields of an entry of a stream, given as alternating names and values.
func writeEntryFields(out *bufio.Writer, components []command.Reply) {
	_, _ = out.WriteString(`"fields":[`)
	for i := 0; i+1 < len(components); i += 2 {
		if i > 0 {
			_ = out.WriteByte(',')
		}
		_ = out.WriteByte('{')
		writeField(out, "field", components[i].Bulk)
		_ = out.WriteByte(',')
		writeField(out, "value", components[i+1].Bulk)
		_ = out.WriteByte('}')
	}
	_ = out.WriteByte(']')
}

// score returns a score as a JSON number, or as the string "inf" or "-inf", since JSON has no such numbers.
func score(text []byte) string {
	if json.Valid(text) {
		return string(text)
	}
	return strconv.Quote(string(text))
}

// nextItems returns the link to the next page of a collection's items. The key is a parameter, because some keys cannot
// appear in a path.
func (x *exchange) nextItems(p *itemsPage) string {
	values := url.Values{paramKey: {string(p.record.Key)}, paramStart: {p.next}}
	given := x.r.URL.Query()
	for _, name := range []string{paramItems, paramDatabase, paramConsistency} {
		if given.Has(name) {
			values.Set(name, given.Get(name))
		}
	}
	return Path + "/?" + values.Encode()
}

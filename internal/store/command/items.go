package command

import (
	"cmp"
	"strconv"
)

// PageStart says where the pages of a type of collection start.
type PageStart uint8

const (
	// AtCursor means that a page starts at the cursor that the previous page returned.
	AtCursor PageStart = iota
	// AtIndex means that a page starts at an index or a rank.
	AtIndex
	// AtID means that a page starts at the id of an entry, and continues with older ones.
	AtID
)

// Items says with which commands the elements of a type of collection are read page by page.
type Items struct {
	// SizeCommand returns the number of elements. ReadCommand returns a page; Options follow a range of indexes.
	SizeCommand, ReadCommand string
	Options                  []string
	Start                    PageStart
	// ValidID checks the start of a page, with AtID.
	ValidID func(text []byte) bool
	// Numbered is set if elements are shown with their index.
	Numbered bool
	// Parts names the components of an element, such as field and value. The one named [FieldsPart] is an array of
	// alternating fields and values, and any other is a string.
	Parts []string
}

// FieldsPart is the name of the part that holds the fields of an entry of a stream.
const FieldsPart = "fields"

// ItemsOf returns the Items of a type, by the name that TYPE returns, or nil if this program knows no such collection.
func ItemsOf(kind string) *Items {
	if d := TypeNamed(kind).DataType(); d != nil {
		return d.Items
	}
	return nil
}

// Size returns the operation that returns the number of elements.
func (i *Items) Size(key []byte) Operation { return New(i.SizeCommand, key) }

// IsStart reports whether a page may start at text.
func (i *Items) IsStart(text string) bool {
	if i.Start == AtID {
		return i.ValidID([]byte(text)) || text == ""
	}
	_, err := strconv.ParseUint(text, 10, 63)
	return err == nil || text == ""
}

// Page returns the Redis command with which the HTTP API and the CLI read about count elements of a collection. start
// is an index, a scan cursor or a stream id, depending on the type, and must pass [Items.IsStart]; "" means the first
// page. Streams are read from the newest entry ("+") to the oldest ("-").
func (i *Items) Page(key []byte, start string, count int) Operation {
	limit := strconv.AppendInt(nil, int64(count), 10)
	if i.Start == AtID {
		return New(i.ReadCommand, key, []byte(cmp.Or(start, "+")), []byte("-"), []byte("COUNT"), limit)
	}
	from := []byte(cmp.Or(start, "0"))
	if i.Start == AtCursor {
		return New(i.ReadCommand, key, from, []byte("COUNT"), limit)
	}
	index, _ := strconv.ParseUint(string(from), 10, 63)
	args := [][]byte{key, from, strconv.AppendUint(nil, index+uint64(count)-1, 10)}
	for _, option := range i.Options {
		args = append(args, []byte(option))
	}
	return New(i.ReadCommand, args...)
}

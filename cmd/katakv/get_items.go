package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

const (
	// itemsAtOnce is how many items of a collection one request asks for: enough that few pages are empty, and few
	// enough that no page is large.
	itemsAtOnce = 1000
	// shownItems is how many items a terminal shows unless --limit is given.
	shownItems = 100
)

// tooLarge is the prefix of the error for a page whose items are too large together. Unrelated errors have the same
// prefix; those recur for a page of one item, and are then returned.
var tooLarge = (&katakv.Error{Code: katakv.CodeTooLarge}).Prefix()

// itemReader reads a collection page by page.
type itemReader struct {
	*command.Items
	conn  *client.Conn
	key   string
	next  string // where the next page starts
	read  int    // items that were read, of a type whose pages start at an index
	ended bool
}

// sendOperation sends an operation as a command.
func sendOperation(ctx context.Context, conn *client.Conn, op command.Operation) (client.Value, error) {
	args := make([]any, len(op.Args))
	for i, arg := range op.Args {
		args[i] = arg
	}
	return conn.Do(ctx, args...)
}

// page returns the next items, each as len(r.Parts) consecutive values. If wanted is above zero, it limits how many
// items the page asks for; a page may have more all the same.
func (r *itemReader) page(ctx context.Context, wanted int) ([]client.Value, error) {
	count := itemsAtOnce
	if wanted > 0 {
		count = min(count, wanted)
	}
	for {
		v, err := sendOperation(ctx, r.conn, r.Page([]byte(r.key), r.next, count))
		if refused, ok := errors.AsType[*client.ReplyError](err); ok && refused.Prefix == tooLarge && count > 1 {
			// The reply would exceed the server's size limit. Retry with an eighth of the items, rounded up.
			count = (count + 7) / 8
			continue
		}
		if err != nil {
			return nil, err
		}
		return r.advance(v, count)
	}
}

// advance decodes the reply to a request for count items of a collection, and records where the next page starts and
// whether there is one. It returns the items' components, such as field and value, as one flat list. Depending on the
// type, pages start at an index, at a stream id, or at a SCAN cursor, where "0" marks the end.
func (r *itemReader) advance(page client.Value, count int) (parts []client.Value, err error) {
	switch r.Start {
	case command.AtIndex:
		found := len(page.Elems) / len(r.Parts)
		r.read += found
		r.next, r.ended = strconv.Itoa(r.read), found < count
		return page.Elems, nil
	case command.AtID:
		r.ended = len(page.Elems) < count
		for _, entry := range page.Elems {
			if len(entry.Elems) != len(r.Parts) {
				return nil, fmt.Errorf("unexpected entry of a stream: %v", entry)
			}
			parts = append(parts, entry.Elems...)
			r.next = stream.NextPageStart(entry.Elems[0].Bytes)
		}
		r.ended = r.ended || r.next == ""
		return parts, nil
	}
	if len(page.Elems) != 2 {
		return nil, fmt.Errorf("unexpected page of a collection: %v", page)
	}
	r.next = page.Elems[0].Text()
	r.ended = r.next == "0"
	return page.Elems[1].Elems, nil
}

// each reads the collection page by page, and calls visit with the components of each item, such as field and value. If
// wanted is above zero it stops after that many items, even within a page: a SCAN page may have more than was
// requested.
func (r *itemReader) each(ctx context.Context, wanted int, visit func(index int, parts []client.Value) error) error {
	for index := 0; !r.ended && (wanted == 0 || index < wanted); {
		page, err := r.page(ctx, wanted-index)
		if err != nil {
			return err
		}
		for parts := range slices.Chunk(page, len(r.Parts)) {
			if wanted > 0 && index == wanted {
				return nil
			}
			if err := visit(index, parts); err != nil {
				return err
			}
			index++
		}
	}
	return nil
}

// showItems prints the items of a collection of type kind to out. Without --limit, a terminal gets only the first
// shownItems, and a pipe or --json gets all. The remark that items were left out goes to notes, so that out has only
// data.
func (f *getFlags) showItems(ctx context.Context, conn *client.Conn, key, kind string, out, notes io.Writer) error {
	items := command.ItemsOf(kind)
	if items == nil {
		return fmt.Errorf("the key holds a %s, which this version of katakv cannot print: upgrade it, or use redis-cli",
			kind)
	}
	size, err := sendOperation(ctx, conn, items.Size([]byte(key)))
	if err != nil {
		return err
	}
	wanted := f.limit
	if !f.limited && isTerminal(out) && !f.asJSON {
		wanted = shownItems
	}
	w, r := bufio.NewWriter(out), &itemReader{Items: items, conn: conn, key: key}
	if f.asJSON {
		err = r.writeJSON(ctx, w, kind, size.Int, wanted)
	} else {
		err = r.each(ctx, wanted, func(index int, parts []client.Value) error {
			return writeItem(w, kind, index, parts)
		})
	}
	if err := errors.Join(err, w.Flush()); err != nil {
		return err
	}
	if wanted > 0 && size.Int > int64(wanted) && !f.asJSON {
		_, err = fmt.Fprintf(notes, "Showing %d of %d; --limit 0 prints all.\n", wanted, size.Int)
	}
	return err
}

// writeItem prints the parts of an item with a tab between them: the index first for a list, and the score first for a
// sorted set, since scores are short. The fields of an entry follow its id.
func writeItem(w *bufio.Writer, kind string, index int, parts []client.Value) error {
	words := make([]string, 0, 2)
	for _, part := range parts {
		if part.Kind != client.KindArray {
			words = append(words, quoted(part.Bytes))
		}
		for _, text := range part.Elems {
			words = append(words, quoted(text.Bytes))
		}
	}
	if kind == "zset" {
		slices.Reverse(words)
	}
	if kind == "list" {
		words = append([]string{strconv.Itoa(index)}, words...)
	}
	_, err := w.WriteString(strings.Join(words, "\t") + "\n")
	return err
}

// quoted returns printable text unchanged, and everything else in quotes with Go's escapes, which redis-cli uses too.
func quoted(data []byte) string {
	text := string(data)
	if text != "" && utf8.Valid(data) && text[0] != '"' &&
		!strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return text
	}
	return strconv.Quote(text)
}

// jsonFields returns the fields of an entry of a stream, which come as names and values in turn.
func jsonFields(parts []client.Value) []map[string]any {
	fields := make([]map[string]any, 0, len(parts)/2)
	for pair := range slices.Chunk(parts, 2) {
		field := map[string]any{}
		jsonBytes(field, "field", pair[0].Bytes)
		jsonBytes(field, "value", pair[len(pair)-1].Bytes)
		fields = append(fields, field)
	}
	return fields
}

// writeJSON prints a collection as one JSON object. It writes each item as soon as it is read, to hold few in memory.
func (r *itemReader) writeJSON(ctx context.Context, w *bufio.Writer, kind string, size int64, wanted int) error {
	head := map[string]any{"found": true, "type": kind, "elements": size}
	jsonBytes(head, "key", []byte(r.key))
	data, err := json.Marshal(head)
	if err != nil {
		return err
	}
	// Leave out the closing brace, so that the items can follow in the same object.
	_, _ = w.Write(data[:len(data)-1])
	_, _ = w.WriteString(`,"items":[`)
	err = r.each(ctx, wanted, func(index int, parts []client.Value) error {
		item := map[string]any{}
		for i, name := range r.Parts {
			if name == command.FieldsPart {
				item[name] = jsonFields(parts[i].Elems)
				continue
			}
			score, err := strconv.ParseFloat(parts[i].Text(), 64)
			// JSON has no number for inf and -inf, so those scores stay strings.
			if name == "score" && err == nil && json.Valid(parts[i].Bytes) {
				item[name] = score
				continue
			}
			jsonBytes(item, name, parts[i].Bytes)
		}
		if index > 0 {
			_ = w.WriteByte(',')
		}
		_ = w.WriteByte('\n')
		encoder := json.NewEncoder(w)
		encoder.SetEscapeHTML(false)
		return encoder.Encode(item)
	})
	if err != nil {
		return err
	}
	_, err = w.WriteString("]}\n")
	return err
}

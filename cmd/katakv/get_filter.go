package main

import (
	"context"
	"fmt"
	"io"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/rdb"
)

// filterFields are the names that the fields of BF.INFO have in JSON, in their order.
var filterFields = []string{"capacity", "bytes", "subFilters", "elements", "expansion"}

// showFilter prints the properties of a Bloom filter, whose items cannot be listed. A non-scaling one has expansion 0.
func (f *getFlags) showFilter(ctx context.Context, conn *client.Conn, key string, out io.Writer) error {
	info, err := f.send(ctx, conn, "BF.INFO", key)
	if err != nil {
		return err
	}
	answer, text := map[string]any{"found": true, "type": rdb.FilterModule}, []byte(nil)
	for i, field := range filterFields[:min(len(filterFields), len(info.Elems)/2)] {
		name, value := info.Elems[2*i].Text(), info.Elems[2*i+1].Int
		answer[field], text = value, fmt.Appendf(text, "%s\t%d\n", name, value)
	}
	if f.asJSON {
		jsonBytes(answer, "key", []byte(key))
		return writeJSON(out, f.addJourney(answer))
	}
	_, err = out.Write(text)
	return err
}

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// showDocument prints a JSON document, or what --path selects. The text is never decoded, so member order and large
// integers are kept.
func (f *getFlags) showDocument(ctx context.Context, conn *client.Conn, key string, out io.Writer) error {
	value, err := f.send(ctx, conn, "JSON.GET", key, cmp.Or(syntax.DocumentPath(f.path), kata.RootPath))
	switch {
	case err != nil:
		return err
	case value.IsNull():
		return f.showString(key, value, out)
	case f.asJSON:
		answer := map[string]any{"found": true, "type": rdb.DocumentModule, "document": json.RawMessage(value.Bytes)}
		jsonBytes(answer, "key", []byte(key))
		return writeJSON(out, f.addJourney(answer))
	}
	text := value.Bytes
	if indented := new(bytes.Buffer); isTerminal(out) && json.Indent(indented, text, "", "  ") == nil {
		text = indented.Bytes()
	}
	_, err = out.Write(append(text, '\n'))
	return err
}

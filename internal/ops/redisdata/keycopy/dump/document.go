package dump

import (
	"bytes"
	"fmt"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/store/rdb"
)

// NeedsText reports whether the value is a JSON document that should be read again with JSON.GET. The binary encodings
// change between Redis releases, but the text is what applications see.
func (v Value) NeedsText() bool { return rdb.HoldsBinaryDocument(v.Payload) }

// WithText returns the value with the reply to JSON.GET as its payload.
func (v Value) WithText(reply client.Value) Value {
	if reply.IsNull() {
		return Value{}
	}
	return Value{Payload: rdb.NewDocument(reply.Bytes).Payload(), Expires: v.Expires}
}

// documentDifference describes how the target's JSON document (here) differs from the source's, or returns "". It
// compares canonical forms, because servers spell numbers and escapes differently.
func documentDifference(source, here []byte) string {
	source, err := value.Compact(source)
	if err != nil {
		return "cannot be read at the source: " + err.Error()
	}
	if here, _ = value.Compact(here); bytes.Equal(source, here) {
		return ""
	}
	return fmt.Sprintf("is a JSON document of %d bytes at the source, and another one of %d at the target",
		len(source), len(here))
}

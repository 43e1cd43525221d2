package httpapi

import (
	"bufio"

	"github.com/katakv/katakv/internal/store/command/cdc"
)

// writeCommands adds the field "commands" to a CDC event: the Redis commands that replay a change of a list or stream,
// with each argument in Base64.
func writeCommands(out *bufio.Writer, c *cdc.KeyChange) {
	commands, ok := c.Edits.Commands(c.Key)
	if !ok {
		return // without the field, the client reads the whole value
	}
	_, _ = out.WriteString(`,"commands":[`)
	for i, words := range commands {
		if i > 0 {
			_ = out.WriteByte(',')
		}
		separator := `["`
		for _, word := range words {
			_, _ = out.WriteString(separator)
			writeBase64(out, word)
			separator = `","`
		}
		_, _ = out.WriteString(`"]`)
	}
	_ = out.WriteByte(']')
}

// writeChanged adds to a CDC event the elements of a large hash, set or sorted set that have changed:
//
//	,"changed":[{"field":"colour","value":"red"},{"field":"size","deleted":true}]
func writeChanged(out *bufio.Writer, c *cdc.KeyChange) {
	_, _ = out.WriteString(`,"changed":[`)
	components := c.Type.DataType().Items.Parts
	for i := range c.Elements {
		e := &c.Elements[i]
		if i > 0 {
			_ = out.WriteByte(',')
		}
		_ = out.WriteByte('{')
		writeField(out, components[0], e.Name)
		switch {
		case e.Deleted:
			_, _ = out.WriteString(`,"deleted":true`)
		// A member of a set has no value.
		case len(components) == 1:
		case components[1] == "score":
			_, _ = out.WriteString(`,"score":` + score(e.Value))
		default:
			_ = out.WriteByte(',')
			writeField(out, components[1], e.Value)
		}
		if e.ExpireAt != 0 {
			_, _ = out.WriteString(`,"expires":"` + formatExpires(e.ExpireAt) + `"`)
		}
		_ = out.WriteByte('}')
	}
	_ = out.WriteByte(']')
}

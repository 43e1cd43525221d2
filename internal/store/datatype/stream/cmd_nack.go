package stream

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// nackOptions are the arguments of XNACK after the group.
type nackOptions struct {
	ids           []ID
	silent, force bool
	deliveries    int64 // the new delivery count; -1 if it follows from the old one
}

// parseNack parses the arguments of XNACK. The mode says what happens to the delivery count of a released entry:
// SILENT decrements it, FAIL keeps it, and FATAL sets it to the maximum. RETRYCOUNT overrides the mode with an
// explicit count.
func parseNack(args [][]byte) (o nackOptions, err *katakv.Error) {
	o.deliveries, o.silent = -1, syntax.EqualFold(args[3], "silent")
	if syntax.EqualFold(args[3], "fatal") {
		o.deliveries = math.MaxInt64
	} else if !o.silent && !syntax.EqualFold(args[3], "fail") {
		return o, syntax.Invalidf("mode must be SILENT, FAIL, or FATAL")
	}
	var ids [][]byte
	for rest := args[4:]; len(rest) > 0; {
		switch {
		case syntax.EqualFold(rest[0], "force"):
			o.force, rest = true, rest[1:]
		case len(rest) > 1 && syntax.EqualFold(rest[0], "retrycount"):
			if err := syntax.CheckWithin(rest[1], math.MaxInt64, "Invalid RETRYCOUNT value, must be >= 0"); err != nil {
				return o, err
			}
			o.deliveries, _ = syntax.ParseInt(rest[1])
			rest = rest[2:]
		case len(rest) > 1 && syntax.EqualFold(rest[0], "ids"):
			n, ok := syntax.ParseInt(rest[1])
			if !ok || n < 1 {
				return o, syntax.Invalidf("numids must be a positive integer")
			}
			if n > int64(len(rest)-2) {
				return o, syntax.Invalidf("number of IDs doesn't match numids")
			}
			ids, rest = rest[2:2+n], rest[2+n:]
		default:
			return o, syntax.Invalidf("Unrecognized XNACK option '%s'", syntax.Echoed(rest[0]))
		}
	}
	if ids == nil {
		return o, syntax.Invalidf("syntax error, expected IDS keyword")
	}
	o.ids, err = parseExactIDs(ids)
	return o, err
}

var _ = commands.Add(&command.Spec{
	Name: "xnack", Syntax: "key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE]",
	Arity: -7, Flags: command.SpecWrite | command.SpecFast, Since: "8.8.0",
	Complexity: "O(1) for each id", Access: "RW update", Exec: onGroup(nack),
	Summary: "Releases pending entries so that any consumer can claim them at once. The delivery count decreases " +
		"(SILENT), stays (FAIL) or becomes the maximum (FATAL)",
})

// nack executes XNACK: it releases pending entries from their consumers, so that any consumer can claim them at once,
// and replies with their number. It adjusts each delivery count as the options say. An entry that is not pending is
// skipped, unless FORCE is given and the stream has the entry.
func nack(tx command.Tx, args [][]byte, s *Stream, g *Group) command.Reply {
	o, err := parseNack(args)
	if err != nil {
		return command.ErrorReply(err)
	}
	released := int64(0)
	for _, id := range o.ids {
		p, found := g.Pending(id)
		switch {
		case !found && (!o.force || !s.Has(id)):
			continue
		case o.deliveries >= 0:
			p.Deliveries = uint64(o.deliveries)
		case o.silent && p.Deliveries > 0:
			p.Deliveries--
		}
		g.Nack(id, p.Deliveries)
		released++
	}
	if released > 0 {
		s.Save()
	}
	return command.IntReply(released)
}

package search

import (
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
)

func array(elements ...command.Reply) command.Reply {
	return command.Reply{Kind: command.ReplyArray, Array: elements}
}

// record builds a map with fixed names.
type record []command.Reply

func (r record) with(name string, value command.Reply) record {
	return append(r, command.StatusReply(name), value)
}

func (r record) reply() command.Reply { return command.Reply{Kind: command.ReplyMap, Array: r} }

// results builds the reply of FT.SEARCH or FT.AGGREGATE. RESP3 has a map for each result. RESP2 has the total and then
// only the values of those maps, in one array.
type results struct {
	named    bool
	elements []command.Reply // the total comes first
	current  record
}

func newResults(protocol int, total int64) *results {
	return &results{named: protocol == resp.Protocol3, elements: []command.Reply{command.IntReply(total)}}
}

func (r *results) add(name string, value command.Reply) {
	if r.named {
		r.current = r.current.with(name, value)
	} else {
		r.elements = append(r.elements, value)
	}
}

func (r *results) endResult() {
	if r.named {
		r.elements, r.current = append(r.elements, r.current.with("values", array()).reply()), nil
	}
}

func (r *results) reply() command.Reply {
	if !r.named {
		return array(r.elements...)
	}
	return record{}.with("attributes", array()).with("format", command.StatusReply("STRING")).
		with("results", array(r.elements[1:]...)).with("total_results", r.elements[0]).with("warning", array()).reply()
}

package ft

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/syntax"
)

// setting is an option of FT.CONFIG. All are fixed, so that a query means the same on every node.
type setting struct{ name, value, advice string }

const unlimited = "unlimited"

var settings = []setting{
	{"CURSOR_MAX_IDLE", fmt.Sprint(search.MaxCursorIdle.Milliseconds()), "use MAXIDLE for a shorter time"},
	{"DEFAULT_DIALECT", fmt.Sprint(search.DefaultDialect), "add DIALECT to the query"},
	{"MAXAGGREGATERESULTS", unlimited, "add LIMIT to the query"},
	{"MAXSEARCHRESULTS", unlimited, "add LIMIT to the query"},
	{"ON_TIMEOUT", "fail", "KataKV never returns partial results"},
	{"TIMEOUT", fmt.Sprint(search.DefaultTimeout.Milliseconds()), "add TIMEOUT to the query"},
}

// getConfig is FT.CONFIG GET pattern.
func (x execution) getConfig() (command.Reply, error) {
	reply := command.Reply{Kind: command.ReplyPairMap}
	for _, s := range settings {
		if syntax.Matches(bytes.ToUpper(x.Args[2]), []byte(s.name)) {
			reply.Array = append(reply.Array, command.StatusReply(s.name), command.BulkReply([]byte(s.value)))
		}
	}
	return reply, nil
}

// setConfig is FT.CONFIG SET option value. Like CONFIG SET, it accepts the current value of a fixed setting.
func (x execution) setConfig() (command.Reply, error) {
	at := slices.IndexFunc(settings, func(s setting) bool { return strings.EqualFold(s.name, string(x.Args[2])) })
	if at < 0 {
		return command.Reply{}, syntax.Invalidf("Invalid option '%s': see FT.CONFIG GET *", syntax.Printable(x.Args[2]))
	}
	s, value := settings[at], string(x.Args[3])
	if strings.EqualFold(value, s.value) || value == "-1" && s.value == unlimited {
		return command.OKReply(), nil
	}
	return command.Reply{}, katakv.Errorf(katakv.CodeUnsupported, "%s is fixed at %s: %s", s.name, s.value, s.advice)
}

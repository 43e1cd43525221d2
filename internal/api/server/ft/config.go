package ft

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/syntax"
)

// setting is an option of FT.CONFIG. All but the dialect, which is in the cluster map, are fixed.
type setting struct{ name, value, advice string }

const unlimited, defaultDialect = "unlimited", "DEFAULT_DIALECT"

var settings = []setting{
	{"CURSOR_MAX_IDLE", fmt.Sprint(search.MaxCursorIdle.Milliseconds()), "use MAXIDLE for a shorter time"},
	{name: defaultDialect},
	{"MAXAGGREGATERESULTS", unlimited, "add LIMIT to the query"},
	{"MAXSEARCHRESULTS", unlimited, "add LIMIT to the query"},
	{"ON_TIMEOUT", "fail", "KataKV never returns partial results"},
	{"TIMEOUT", fmt.Sprint(search.DefaultTimeout.Milliseconds()), "add TIMEOUT to the query"},
}

// getConfig answers FT.CONFIG GET pattern with the search settings whose names match. The default dialect comes from
// the cluster map, and all other values are constants.
func (x execution) getConfig() (command.Reply, error) {
	reply := command.Reply{Kind: command.ReplyPairMap}
	for _, s := range settings {
		if s.name == defaultDialect {
			s.value = x.dialect().String()
		}
		if syntax.Matches(bytes.ToUpper(x.Args[2]), []byte(s.name)) {
			reply.Array = append(reply.Array, command.StatusReply(s.name), command.BulkReply([]byte(s.value)))
		}
	}
	return reply, nil
}

// setConfig answers FT.CONFIG SET option value. Only the default dialect can be changed. Like CONFIG SET, it accepts
// the current value of a fixed setting, so that clients which set it at startup do not fail. The value -1 means
// unlimited.
func (x execution) setConfig() (command.Reply, error) {
	at := slices.IndexFunc(settings, func(s setting) bool { return strings.EqualFold(s.name, string(x.Args[2])) })
	if at < 0 {
		return command.Reply{}, syntax.Invalidf("Invalid option '%s': see FT.CONFIG GET *", syntax.Printable(x.Args[2]))
	}
	s, value := settings[at], string(x.Args[3])
	if s.name == defaultDialect {
		return x.setDialect(value)
	}
	if strings.EqualFold(value, s.value) || value == "-1" && s.value == unlimited {
		return command.OKReply(), nil
	}
	return command.Reply{}, katakv.Errorf(katakv.CodeUnsupported, "%s is fixed at %s: %s", s.name, s.value, s.advice)
}

func (s *Service) dialect() placement.SearchDialect {
	if m := s.node.Topology().Map; m != nil {
		return m.Settings.SearchDefaultDialect
	}
	return 0
}

// setDialect stores the default query dialect in the cluster map, so that it applies on all nodes.
func (x execution) setDialect(value string) (command.Reply, error) {
	dialect, err := placement.ParseSearchDialect(value)
	if err != nil {
		return command.Reply{}, syntax.Invalidf("%v", err)
	}
	change := placement.Change{SetSearchDialect: &placement.SetSearchDialect{Dialect: dialect}}
	return command.OKReply(), x.settings.Change(x.ctx, change)
}

// withDialect returns the arguments of a query with the cluster's default dialect inserted as an explicit DIALECT
// option. All shards and all pages of a cursor then use the same dialect, even if the setting changes meanwhile. The
// option is inserted before the client's options, so a DIALECT of the client overrides it. Other commands are returned
// unchanged, and so are all queries while the setting is the built-in default.
func (s *Service) withDialect(c *Call) [][]byte {
	optionsAt, dialect := c.Spec.DialectAt, s.dialect()
	if dialect <= search.DefaultDialect || len(c.Args) < optionsAt || optionsAt == 0 {
		return c.Args
	}
	return slices.Concat(c.Args[:optionsAt], [][]byte{[]byte("DIALECT"), []byte(dialect.String())}, c.Args[optionsAt:])
}

package sim

import (
	"fmt"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// check reads the whole stream and its groups, and checks the history.
func (s *streams) check() error {
	if s.key == nil {
		return nil
	}
	t := txn.Transaction{DB: s.db, Commands: []command.Operation{
		command.New("xrange", s.key, []byte{'-'}, []byte{'+'}),
		command.New("xlen", s.key),
		command.New("xinfo", []byte("GROUPS"), s.key),
	}}
	for _, name := range s.groups {
		t.Commands = append(t.Commands,
			command.New("xpending", s.key, []byte(name)),
			command.New("xpending", s.key, []byte(name), []byte{'-'}, []byte{'+'}, strconv.AppendInt(nil, 1<<30, 10)))
	}
	op, _ := t.Operation()
	end, reader := &requestResult{}, s.client()
	err := s.cluster.awaitReads("the stream", reader.number, func(done func(bool)) {
		reader.send(maxPatience, op, func(a requestResult) {
			end = &a
			done(a.outcome == katakv.OutcomeApplied)
		})
	})
	if err != nil {
		return fmt.Errorf("%w; last reply: %+v", err, end.reply)
	}
	replies := end.reply.Array
	if len(s.groups) == 0 && len(replies) == 3 && replies[2].Kind == command.ReplyError {
		return nil // there is no stream
	}
	reader.record(simcheck.ReadEntries, end, entriesIn(&replies[0])...)
	if n := len(replies[0].Array); int(replies[1].Int) != n {
		return fmt.Errorf("the stream has %d entries, and XLEN counts %d", n, replies[1].Int)
	}
	groups := make(map[string]simcheck.StreamGroup)
	for i, name := range s.groups {
		g, err := groupIn(name, &replies[2], &replies[3+2*i], &replies[4+2*i])
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		groups[name] = g
	}
	if err := simcheck.Streams(s.history, groups); err != nil {
		return err
	}
	return s.checkWaits()
}

// groupIn returns what XINFO GROUPS and both forms of XPENDING say of a group, and an error if their counts differ.
func groupIn(name string, infos, summary, pending *command.Reply) (g simcheck.StreamGroup, err error) {
	g.Pending = make(map[simcheck.StreamID]int)
	counts := make(map[string]int)
	for i := range pending.Array {
		p := pending.Array[i].Array
		consumer := string(p[1].Bulk)
		counts[consumer]++
		if g.Pending[idIn(&p[0])], err = strconv.Atoi(consumer); err != nil {
			return g, err
		}
	}
	for i := range infos.Array {
		info := make(map[string]*command.Reply)
		for fields := infos.Array[i].Array; len(fields) > 1; fields = fields[2:] {
			info[string(fields[0].Bulk)] = &fields[1]
		}
		if string(info["name"].Bulk) != name {
			continue
		}
		g.Last = idIn(info["last-delivered-id"])
		if n := info["pending"].Int; int(n) != len(pending.Array) || summary.Array[0].Int != n {
			return g, fmt.Errorf("%d entries are pending, and XINFO counts %d, XPENDING %d",
				len(pending.Array), n, summary.Array[0].Int)
		}
	}
	for _, c := range summary.Array[3].Array {
		name := string(c.Array[0].Bulk)
		if string(c.Array[1].Bulk) != strconv.Itoa(counts[name]) {
			return g, fmt.Errorf("consumer %s has %d pending entries, and %s are counted",
				name, counts[name], c.Array[1].Bulk)
		}
	}
	return g, nil
}

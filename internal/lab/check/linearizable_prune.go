package check

import (
	"fmt"
	"strings"
)

// dropUnseen speeds up the linearizability search by removing writes of unknown outcome whose values no read returned.
// Such a write can be treated as never applied, provided that every other operation on its keys either returns the
// exact value or overwrites it blindly. Then no operation can depend on the write, and any legal order stays legal
// without it.
func (g *group) dropUnseen() {
	type observation struct {
		key string
		value
	}
	seen := map[observation]bool{}
	// inexact has the keys on whose value some operation depends without returning it, such as INCRBY or WATCH.
	inexact := map[string]bool{}
	see := func(key string, reply Reply) {
		seen[observation{key, value{text: reply.Bulk, present: reply.Kind == Bulk}}] = true
	}
	var steps []*input // transactions taken apart
	for _, in := range g.inputs {
		if in.Kind != Transaction {
			steps = append(steps, in)
			continue
		}
		steps = append(steps, in.steps...)
		for i := range in.Multi.Watched {
			inexact[in.Multi.Watched[i].Key] = true
		}
	}
	for _, in := range steps {
		switch {
		case in.Kind == Get, in.Kind == Set && in.Options == WithGet && !in.replyUnknown:
			see(in.Keys[0], in.Reply)
		case in.Kind == MGet:
			for i, reply := range in.Reply.Array[:min(len(in.Keys), len(in.Reply.Array))] {
				see(in.Keys[i], reply)
			}
		case !in.overwrites():
			for _, key := range in.Keys {
				inexact[key] = true
			}
		}
	}
	kept := g.inputs[:0]
	for _, in := range g.inputs {
		drop := in.unknown() && in.overwrites()
		for i, key := range in.Keys {
			if !drop {
				break
			}
			var written value
			if in.Kind != Del {
				written = value{text: in.Values[i], present: true}
			}
			drop = !inexact[key] && !seen[observation{key, written}]
		}
		if !drop {
			kept = append(kept, in)
		}
	}
	g.inputs = kept
}

// overwrites reports whether the operation is a blind write: it replaces the values of its keys, and no recorded reply
// reveals anything about the old ones. The linearizability check uses that to drop writes that nothing depends on.
func (in *input) overwrites() bool {
	switch in.Kind {
	case Set:
		return in.Options == 0 || in.Options == WithGet && in.replyUnknown
	case MSet:
		return true
	case Del:
		return in.replyUnknown
	}
	return false
}

// findTwins finds twins: identical operations of unknown outcome. It numbers each set of twins, and ranks its members
// in the order of their calls. Twins are interchangeable, so the linearizability search tries them only in that order,
// instead of in every permutation (rule 3 of [model]).
func (g *group) findTwins() {
	type family struct{ number, size int }
	families := map[string]*family{}
	for _, in := range g.inputs {
		if !in.unknown() {
			continue
		}
		// Transactions are compared by address, so separately recorded ones are never twins.
		operation := fmt.Sprintf("%d %d %d %q %q %p", in.Kind, in.Options, in.Delta, in.Keys, in.Values, in.Multi)
		if families[operation] == nil {
			families[operation] = &family{number: len(families)}
		}
		in.twin, in.rank = families[operation].number, families[operation].size
		families[operation].size++
	}
	g.twins = len(families)
}

// findGrowth detects a group that is a single append-only key: it has only APPEND, GET and STRLEN, and no error reply.
// Every value of such a key is a prefix of all later ones, so the longest value read shows the order of the appends.
// findGrowth records that value, the number of GETs and the largest length in any reply. With these, [group.canGrow]
// lets the linearizability search skip other orders.
func (g *group) findGrowth() {
	if len(g.keys) != 1 {
		return
	}
	var longest string
	reads, most := 0, int64(0)
	for _, in := range g.inputs {
		switch {
		case in.unknown() && in.Kind == Append:
		case in.Reply.Kind == ReplyError:
			return
		case in.Kind == Get:
			reads++
			if len(in.Reply.Bulk) > len(longest) {
				longest = in.Reply.Bulk
			}
			most = max(most, int64(len(in.Reply.Bulk)))
		case in.Kind == Append || in.Kind == Strlen:
			most = max(most, in.Reply.Int)
		default:
			return
		}
	}
	g.grows, g.longest, g.reads, g.most = true, longest, reads, most
}

// canGrow prunes the linearizability search for an append-only key. It reports whether appending token to a value of n
// bytes agrees with the longest value that was read, and with the largest length in any reply. reads is the number of
// GETs that the search has not placed yet.
func (g *group) canGrow(n int, token string, reads int) bool {
	known := g.longest[min(n, len(g.longest)):]
	switch {
	case int64(n+len(token)) > g.most:
		return false // later replies have smaller lengths
	case len(token) <= len(known):
		return strings.HasPrefix(known, token)
	default:
		// The value would outgrow the longest one that was read, so no GET can come after this append.
		return reads == 0 && strings.HasPrefix(token, known)
	}
}

package check

import (
	"fmt"
	"strings"
)

// dropUnseen removes writes of unknown outcome whose values nobody saw, if that certainly makes no difference: every
// other operation on their keys either returns the exact value, or overwrites it without depending on it. Then nothing
// can happen between such a write and the next one, and an order is as good without it.
func (g *group) dropUnseen() {
	type sight struct {
		key string
		value
	}
	seen := map[sight]bool{}
	inexact := map[string]bool{}
	see := func(key string, reply Reply) {
		seen[sight{key, value{text: reply.Bulk, present: reply.Kind == Bulk}}] = true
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
			drop = !inexact[key] && !seen[sight{key, written}]
		}
		if !drop {
			kept = append(kept, in)
		}
	}
	g.inputs = kept
}

// overwrites reports whether the operation replaces the values of its keys, and its reply says nothing about the old
// ones.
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

// findTwins numbers operations of unknown outcome that do the same, in the order of their calls.
func (g *group) findTwins() {
	type family struct{ number, size int }
	families := map[string]*family{}
	for _, in := range g.inputs {
		if !in.unknown() {
			continue
		}
		operation := fmt.Sprintf("%d %d %d %q %q %p", in.Kind, in.Options, in.Delta, in.Keys, in.Values, in.Multi)
		if families[operation] == nil {
			families[operation] = &family{number: len(families)}
		}
		in.twin, in.rank = families[operation].number, families[operation].size
		families[operation].size++
	}
	g.twins = len(families)
}

// findGrowth checks whether the group is a single key that is only appended to, with its length in every reply. If so,
// each state begins with the values read before it, and the longest value read shows the order of the appends.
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

// canGrow reports whether a token can be appended to a key of n bytes, while some reads, and perhaps other definite
// operations, are still to come.
func (g *group) canGrow(n int, token string, reads int) bool {
	known := g.longest[min(n, len(g.longest)):]
	switch {
	case int64(n+len(token)) > g.most:
		return false // later replies have smaller lengths
	case len(token) <= len(known):
		return strings.HasPrefix(known, token)
	default:
		return reads == 0 && strings.HasPrefix(token, known)
	}
}

package coordinator

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
)

var errManyArguments = katakv.Errorf(katakv.CodeTooLarge,
	"one shard would get over %d arguments of this transaction; nothing was changed: use fewer keys at a time",
	katakv.MaxCommandArgs)

var (
	msetName = []byte("mset")
	msetSpec = command.Named("mset")
	setSpec  = command.Named("set")
)

// firstPairsArgs is the initial capacity of a coalesced MSET: its name and four pairs.
const firstPairsArgs = 9

// share is what one shard executes of a transaction.
type share struct {
	slot      katakv.Slot // the home of the shard
	last      katakv.Slot // the highest slot that was assigned to it
	watched   []txn.WatchedIn
	commands  []command.Operation
	fragments []fragment
	// pairsEnd is the number of commands after the last MSET that [share.appendPair] has begun.
	pairsEnd int
	// prepare has the arguments of the prepare, in place of watched, if the share belongs to a [Division].
	prepare [][]byte
}

// fragment maps a command of a share back to the command of the transaction, and says which of its keys it has.
type fragment struct {
	command int
	keys    []int // nil: all of them
	at      int   // position in the commands of the share
}

// shares collects the shares of a transaction.
type shares struct {
	list []share
	at   map[katakv.Slot]int // by home
	// homeOf returns the first slot of the shard that has a slot.
	homeOf func(katakv.Slot) katakv.Slot
}

// of returns the share (the commands and watched keys) of the shard that owns a slot, and creates it on first use. The
// pointer is valid only until the next call.
func (s *shares) of(at katakv.Slot) *share {
	home := s.homeOf(at)
	i, known := s.at[home]
	if !known {
		i = len(s.list)
		s.at[home] = i
		s.list = append(s.list, share{slot: home})
	}
	s.list[i].last = max(s.list[i].last, at)
	return &s.list[i]
}

// hasReplies reports whether the transaction's reply depends on the share. It does not if the share only watches keys
// or continues a flush.
func (sh *share) hasReplies() bool {
	return slices.ContainsFunc(sh.commands, func(op command.Operation) bool { return !keyspace.ContinuesFlush(&op) })
}

func (sh *share) add(p fragment, op command.Operation) {
	p.at = len(sh.commands)
	sh.commands, sh.fragments = append(sh.commands, op), append(sh.fragments, p)
}

// divide splits the commands and watched keys of a transaction into one share for each shard. The share of the first
// key comes first, and becomes the primary participant. A command with keys in several slots and invalid arguments is
// in no share: as in Redis, it returns an error, and the other commands are executed, unless it has an ordinal.
func divide(t *Transaction, homeOf func(katakv.Slot) katakv.Slot) ([]share, *katakv.Error) {
	s := shares{at: make(map[katakv.Slot]int), homeOf: homeOf}
	for i := range t.Commands {
		op := &t.Commands[i]
		switch slots, all, flushes := keyspace.FlushRangeOf(op); {
		case flushes:
			s.addFlush(i, op.DB, slots, all)
		case op.NumKeys() == 0:
			return nil, katakv.Errorf(katakv.CodeCrossSlot,
				"'%s' without keys cannot be in a transaction on several slots", op.Spec.FullName())
		case t.Idempotent == nil && op.Spec == setSpec && len(op.Args) == setSpec.FirstKey+2: // no options
			sh := s.of(op.Slot())
			at := sh.appendPair(op, op.Args[1], op.Args[2])
			sh.fragments = append(sh.fragments, fragment{command: i, at: at})
		case op.OneSlot():
			s.of(op.Slot()).add(fragment{command: i}, *op)
		case op.CheckOptions() != nil: // join creates its error reply
			if op.Ordinal != 0 {
				return nil, rollback.Reason{Operation: int(op.Ordinal), Cause: op.CheckOptions()}.Err()
			}
		case op.Spec.Join == command.JoinNone:
			return nil, katakv.Errorf(katakv.CodeCrossSlot,
				"the keys of '%s' must be in one slot: give them the same hash tag", op.Spec.FullName())
		case t.Idempotent != nil: // by slot, so that a retry finds the stored replies after a shard split
			s.addFragments(i, op, op.KeysBySlot())
		case len(t.Members) > 0 && op.Spec == msetSpec:
			s.addPairs(i, op)
		default:
			s.addFragments(i, op, command.GroupKeys(op, homeOf))
		}
	}
	for _, w := range t.Watched {
		sh := s.of(slot.In(w.DB, w.Key))
		sh.watched = append(sh.watched, w)
	}
	for i := range s.list {
		if p := (txn.Participant{Watched: s.list[i].watched, Commands: s.list[i].commands}); !p.Fits() {
			return nil, errManyArguments
		}
	}
	return s.list, nil
}

// addFragments divides the i-th command, which has keys in several slots, into one fragment for each group of keys.
func (s *shares) addFragments(i int, op *command.Operation, groups []command.KeyGroup[katakv.Slot]) {
	for _, g := range groups {
		s.of(g.Of).add(fragment{command: i, keys: g.Keys}, op.Fragment(g.Keys))
	}
}

// addPairs distributes the key-value pairs of the i-th command, an MSET in a group commit, among their shards.
func (s *shares) addPairs(i int, op *command.Operation) {
	noKeys := []int{} // not nil, which marks an undivided command; MSET's reply needs no key positions
	for k := range op.NumKeys() {
		sh := s.of(op.KeySlot(k))
		at := sh.appendPair(op, op.Args[1+2*k], op.Args[2+2*k])
		hasFragment := len(sh.fragments) > 0 && sh.fragments[len(sh.fragments)-1].command == i
		if !hasFragment {
			sh.fragments = append(sh.fragments, fragment{command: i, keys: noKeys, at: at})
		}
	}
}

// appendPair adds a key and value of op, a SET or MSET, to the share, and returns the position of the command that has
// them. Consecutive pairs are coalesced into one MSET. The shard would otherwise parse, log and answer a command for
// each key.
func (sh *share) appendPair(op *command.Operation, key, value []byte) (at int) {
	at = len(sh.commands) - 1
	endsWithPairs := at >= 0 && sh.pairsEnd == len(sh.commands)
	if !endsWithPairs || sh.commands[at].DB != op.DB || sh.commands[at].AllowOOM != op.AllowOOM {
		sh.commands = append(sh.commands, command.Operation{
			Spec: msetSpec, DB: op.DB, AllowOOM: op.AllowOOM, Args: append(make([][]byte, 0, firstPairsArgs), msetName),
		})
		at, sh.pairsEnd = at+1, len(sh.commands)
	}
	sh.commands[at].Args = append(sh.commands[at].Args, key, value)
	return at
}

// addFlush divides the i-th command, a FLUSHDB or FLUSHALL, into one range deletion for each shard that owns some of
// the slots. It walks the slots backwards, because homeOf returns only the first slot of a shard.
func (s *shares) addFlush(i int, database uint8, slots slot.Range, all bool) {
	for last := int(slots.Last); last >= int(slots.First); {
		first := max(s.homeOf(katakv.Slot(last)), slots.First)
		op := keyspace.FlushRange(slot.Range{First: first, Last: katakv.Slot(last)}, all)
		op.DB = database
		if sh := s.of(first); keyspace.ContinuesFlush(&op) { // join needs no reply to it, and a retry gets none
			sh.commands = append(sh.commands, op)
		} else {
			sh.add(fragment{command: i}, op)
		}
		last = int(first) - 1
	}
}

// join is the inverse of divide: it assembles one reply for each command of a transaction from the replies of its
// shards. replies is indexed like t.shares. The replies to the fragments of a multi-key command, such as DEL, are
// combined into one.
func (t *Transaction) join(replies [][]command.Reply) []command.Reply {
	joined, merges := make([]command.Reply, len(t.Commands)), make(map[int]*command.JoinedReply)
	for i := range t.Commands {
		if t.Commands[i].OneSlot() { // its shard has checked it
			continue
		}
		// divide has sent such a command to no shard.
		if err := t.Commands[i].CheckOptions(); err != nil {
			joined[i] = command.ErrorReply(err)
		}
	}
	for i := range t.shares {
		for _, p := range t.shares[i].fragments {
			if p.keys == nil {
				joined[p.command] = replies[i][p.at]
				continue
			}
			m := merges[p.command]
			if m == nil {
				m = command.NewJoinedReply(&t.Commands[p.command], 0)
				merges[p.command] = m
			}
			m.Add(p.keys, &replies[i][p.at])
		}
	}
	for i, m := range merges {
		joined[i] = m.Reply()
	}
	for i := range t.Commands {
		if _, _, flushes := keyspace.FlushRangeOf(&t.Commands[i]); flushes {
			joined[i] = command.OKReply()
		}
	}
	return joined
}

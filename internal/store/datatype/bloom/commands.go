package bloom

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	grows = command.SpecWrite | command.SpecDenyOOM

	perItem  = "O(K) for K probes in all sub-filters"
	perItems = "O(N*K) for N items, and K probes in all sub-filters"
)

var (
	errNotFound = syntax.Invalidf("not found")
	errExists   = syntax.Invalidf("item exists")

	open = datatype.NewOpener(ID, openFilter)
)

func boolReply(b bool) command.Reply {
	return command.Reply{Kind: command.ReplyBool, Int: command.FlagReply(b).Int}
}

// only returns the function of a command for one item, from that for several.
func only(exec command.Func) command.Func {
	return func(tx command.Tx, args [][]byte) command.Reply {
		reply := exec(tx, args)
		if len(reply.Array) == 1 {
			return reply.Array[0]
		}
		return reply
	}
}

var _ = commands.Add(&command.Spec{
	Name: "bf.reserve", Syntax: "key error_rate capacity [EXPANSION expansion] [NONSCALING]", Arity: -4,
	Flags: grows | command.SpecFast, Since: "1.0.0", Complexity: "O(1)", Evidence: command.EvidenceOK,
	Options: syntax.Check(parseReserve), OptionsFeatureLevel: levelOf(parseReserve), Exec: open.Then(reserve),
	Summary: "Creates an empty Bloom filter, which takes space only as items are added",
})

func reserve(tx command.Tx, args [][]byte, f *filter) command.Reply {
	o, _ := parseReserve(args)
	if err := o.checkLevel(tx); err != nil {
		return command.ErrorReply(err)
	}
	if f.exists() {
		return command.ErrorReply(errExists)
	}
	if err := f.create(tx, &o); err != nil {
		return command.ErrorReply(err)
	}
	f.save()
	tx.Event(keyevent.Module, "bf.reserve", args[1])
	return command.OKReply()
}

// create gives an absent filter its first layer.
func (f *filter) create(tx command.Tx, o *options) *katakv.Error {
	header, ok := newHeader(o.parameters(tx.BloomDefaults()))
	if !ok {
		return errTooLarge
	}
	f.Filter = header
	return nil
}

var _ = commands.Add(&command.Spec{
	Name: "bf.add", Syntax: "key item", Arity: 3, Flags: grows, Since: "1.0.0", Complexity: perItem,
	Evidence: command.EvidencePositive, Exec: only(open.Then(add)),
	Summary: "Adds an item to a Bloom filter, which it creates if necessary, and returns whether the item was new",
}, &command.Spec{
	Name: "bf.madd", Syntax: "key item [item ...]", Arity: -3, Flags: grows, Since: "1.0.0", Complexity: perItems,
	Repeats: 1, Exec: open.Then(add),
	Summary: "Like BF.ADD, for several items",
})

func add(tx command.Tx, args [][]byte, f *filter) command.Reply {
	return addItems(tx, args[1], f, &options{items: args[2:]})
}

var _ = commands.Add(&command.Spec{
	Name: "bf.insert", Arity: -4, Flags: grows, Since: "1.0.0", Complexity: perItems,
	Syntax: "key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] [NOCREATE] [NONSCALING] " +
		"ITEMS item [item ...]",
	Options: syntax.Check(parseInsert), OptionsFeatureLevel: levelOf(parseInsert), Exec: open.Then(insert),
	Summary: "Like BF.MADD, with the parameters for a new filter",
})

func insert(tx command.Tx, args [][]byte, f *filter) command.Reply {
	o, _ := parseInsert(args)
	if err := o.checkLevel(tx); err != nil {
		return command.ErrorReply(err)
	}
	if o.noCreate && !f.exists() {
		return command.ErrorReply(errNotFound)
	}
	return addItems(tx, args[1], f, &o)
}

// addItems returns for each item whether it was new. As in Redis, the reply ends with an error in place of the first
// item that does not fit, and the earlier ones stay added.
func addItems(tx command.Tx, key []byte, f *filter, o *options) command.Reply {
	if !f.exists() {
		if err := f.create(tx, o); err != nil {
			return command.ErrorReply(err)
		}
	}
	if !f.pages.store.CanReturn(len(o.items), 0) {
		return command.Reply{}
	}
	before := f.Items
	replies := make([]command.Reply, 0, len(o.items))
	err := f.add(o.items, func(added bool) { replies = append(replies, boolReply(added)) })
	if err != nil {
		replies = append(replies, command.ErrorReply(err))
	}
	if f.Items != before {
		f.save()
		tx.Event(keyevent.Module, "bf.add", key)
	}
	return command.Reply{Kind: command.ReplyArray, Array: replies}
}

var _ = commands.Add(&command.Spec{
	Name: "bf.exists", Syntax: "key item", Arity: 3, Flags: command.SpecReadOnly, Since: "1.0.0",
	Complexity: perItem, Exec: only(exists),
	Summary: "Returns whether an item may have been added to a Bloom filter",
}, &command.Spec{
	Name: "bf.mexists", Syntax: "key item [item ...]", Arity: -3, Flags: command.SpecReadOnly, Since: "1.0.0",
	Complexity: perItems, Exec: exists,
	Summary: "Like BF.EXISTS, for several items",
})

// exists treats a key of another type as an absent one, as Redis does.
func exists(tx command.Tx, args [][]byte) command.Reply {
	items := args[2:]
	if !tx.Hold(len(items) * collection.ValueBytes) {
		return command.Reply{}
	}
	absent := []command.Reply{boolReply(false)}
	reply := command.Reply{Kind: command.ReplyArray, Array: slices.Repeat(absent, len(items))}
	f, err := open(tx, args[1])
	if err != nil || !f.exists() {
		return reply
	}
	for done := 0; done < len(items) && f.pages.store.CanRead(0); {
		batch := digestsOf(items[done:min(len(items), done+f.batchItems())])
		for _, found := range f.contains(batch, len(f.Layers)) {
			reply.Array[done] = boolReply(found)
			done++
		}
	}
	return reply
}

var _ = commands.Add(&command.Spec{
	Name: "bf.card", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast, Since: "2.4.4",
	Complexity: "O(1)", Exec: open.Then(card),
	Summary: "Returns how many items a Bloom filter has counted as new",
})

func card(_ command.Tx, _ [][]byte, f *filter) command.Reply { return command.IntReply(int64(f.Items)) }

var _ = commands.Add(&command.Spec{
	Name: "bf.info", Syntax: "key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]", Arity: -2,
	Flags: command.SpecReadOnly | command.SpecFast, Since: "1.0.0", Complexity: "O(1)", Exec: open.Then(info),
	Summary: "Returns the capacity, size and item count of a Bloom filter",
})

// The size in BF.INFO includes what RedisBloom needs for a filter and for each layer, besides the bitmaps.
const filterOverheadBytes, layerOverheadBytes = 32, 64

// infoOptions select the fields of BF.INFO, in their order.
var infoOptions = []string{"capacity", "size", "filters", "items", "expansion"}

func info(_ command.Tx, args [][]byte, f *filter) command.Reply {
	switch {
	case len(args) > 3:
		return command.ErrorReply(syntax.Invalidf("wrong number of arguments for 'bf.info' command"))
	case !f.exists():
		return command.ErrorReply(errNotFound)
	}
	fields := f.infoFields()
	forRESP2 := fields
	if len(args) == 3 {
		i := slices.IndexFunc(infoOptions, func(option string) bool { return syntax.EqualFold(args[2], option) })
		if i < 0 {
			return command.ErrorReply(syntax.Invalidf("Invalid information value"))
		}
		fields = fields[2*i : 2*i+2]
		forRESP2 = fields[1:]
	}
	return command.ProtocolReply(
		command.Reply{Kind: command.ReplyArray, Array: slices.Clone(forRESP2)},
		command.Reply{Kind: command.ReplyMap, Array: fields})
}

// infoFields returns the names and values of BF.INFO in turn.
func (f *filter) infoFields() []command.Reply {
	capacity := uint64(0)
	for _, l := range f.Layers {
		capacity += l.Capacity
	}
	size := int64(f.Bytes()) + filterOverheadBytes + layerOverheadBytes*int64(len(f.Layers))
	expansion := command.IntReply(int64(f.Expansion))
	if f.NonScaling {
		expansion = command.Reply{}
	}
	return []command.Reply{
		command.StatusReply("Capacity"), command.IntReply(int64(capacity)),
		command.StatusReply("Size"), command.IntReply(size),
		command.StatusReply("Number of filters"), command.IntReply(int64(len(f.Layers))),
		command.StatusReply("Number of items inserted"), command.IntReply(int64(f.Items)),
		command.StatusReply("Expansion rate"), expansion,
	}
}

package stream

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
)

// Consumer is a member of a group. Changes of its fields are written by [Stream.Save].
//
//	+-----------+--------------+-----------------+---------------------+-----------------+
//	| its name, | uvarint, its | uvarint, when   | uvarint, when it    | uvarint, number |
//	| after its | number in    | it was seen, ms | got something, ms;  | of its pending  |
//	| length    | the group    | since 1970      | 0: never            | entries         |
//	+-----------+--------------+-----------------+---------------------+-----------------+
//
// A group's subkey holds the number of consumers, the highest consumer number ever assigned, and up to
// maxPackedConsumers in this form. In a larger group, each consumer has two subkeys:
//
//	name                                  value
//	group's prefix  'c'  its number       as above
//	group's prefix  'n'  its name         uvarint, its number
type Consumer struct {
	Name []byte
	// SeenAt is when the consumer last asked for entries, and ActiveAt when it last got any, in milliseconds since
	// 1970; ActiveAt is 0 if it never did.
	SeenAt, ActiveAt int64

	number  uint64
	pending int
	stored  []byte // its own subkey; nil if it has none
}

// Pending returns the number of the consumer's pending entries.
func (c *Consumer) Pending() int { return c.pending }

// maxPackedConsumers bounds what each delivery of an entry writes: about 30 bytes for each consumer.
const maxPackedConsumers = 16

// consumers are those of one group.
type consumers struct {
	count     int
	highest   uint64 // number that a consumer has had
	inSubkeys bool
	// opened are all consumers if they are packed, else those that the command has used, ordered by number.
	opened []*Consumer
}

// read decodes the consumers in a group's subkey. If inSubkeys is set, only the counters are there, and each consumer
// is read when it is needed.
func (c *consumers) read(r *codec.Decoder, inSubkeys bool) {
	c.inSubkeys, c.count, c.highest = inSubkeys, readCount(r), r.Uint64()
	if inSubkeys {
		return
	}
	if c.count > maxPackedConsumers {
		r.Fail()
		return
	}
	for range c.count {
		c.opened = append(c.opened, readConsumer(r))
	}
}

func readConsumer(r *codec.Decoder) *Consumer {
	return &Consumer{
		Name: r.Bytes(), number: r.Uint64(),
		SeenAt: int64(r.Uint64()), ActiveAt: int64(r.Uint64()), pending: readCount(r),
	}
}

// append encodes the consumers in their group's record: their count, and the highest consumer number ever assigned. The
// consumers themselves follow, unless the group is large and has them in subkeys of their own.
func (c *consumers) append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(c.count)), c.highest)
	if !c.inSubkeys {
		for _, one := range c.opened {
			dst = one.append(dst)
		}
	}
	return dst
}

func (c *Consumer) append(dst []byte) []byte {
	dst = appendTexts(dst, [][]byte{c.Name}, 1)
	for _, n := range [...]uint64{c.number, uint64(c.SeenAt), uint64(c.ActiveAt), uint64(c.pending)} {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

// find returns where the opened consumer with a number is, or would be.
func (c *consumers) find(number uint64) (at int, found bool) {
	return slices.BinarySearchFunc(c.opened, number, func(one *Consumer, number uint64) int {
		return cmp.Compare(one.number, number)
	})
}

// Consumers returns the number of consumers.
func (g *Group) Consumers() int { return g.consumers.count }

// Consumer returns the consumer with a name, or nil if there is none. A small group has all its consumers in its own
// record. A large one has a subkey that maps each name to a number, and another with that number's consumer.
func (g *Group) Consumer(name []byte) *Consumer {
	if !g.consumers.inSubkeys {
		for _, c := range g.consumers.opened {
			if bytes.Equal(c.Name, name) {
				return c
			}
		}
		return nil
	}
	value, found := g.stream.store.Subkey(appendName(g.subkeyPrefix(consumerNamesPrefix), name))
	if !found {
		return nil
	}
	r := &codec.Decoder{Data: value}
	c := g.consumer(r.Uint64())
	if !bytes.Equal(c.Name, name) {
		g.stream.damaged("corrupt consumer group: name index points to the wrong consumer")
	}
	return c
}

// consumer returns the consumer with a number, and caches it so that changes to it are saved with the group. The
// number comes from stored data, so a missing consumer is corruption. That fails the command, and a placeholder is
// returned so that callers need no nil check.
func (g *Group) consumer(number uint64) *Consumer {
	at, found := g.consumers.find(number)
	if found {
		return g.consumers.opened[at]
	}
	c := &Consumer{number: number}
	if value, found := g.stream.store.Subkey(appendNumber(g.subkeyPrefix(consumersPrefix), number)); found {
		c = g.stream.readConsumer(value)
	}
	if len(c.stored) == 0 || c.number != number {
		g.stream.damaged("corrupt consumer group: missing consumer")
		c.number = number
	}
	g.consumers.opened = slices.Insert(g.consumers.opened, at, c)
	return c
}

// readConsumer decodes the subkey that a consumer has in a large group. It keeps the bytes in c.stored, so that the
// consumer is written again only if it has changed. A malformed record fails the command.
func (s *Stream) readConsumer(value []byte) *Consumer {
	r := &codec.Decoder{Data: value}
	c := readConsumer(r)
	if c.stored = value; r.Failed || len(r.Data) > 0 {
		s.damaged("corrupt consumer: malformed record")
	}
	return c
}

// EachConsumer visits all consumers of the group, ordered by name, until visit returns false. They must not be
// changed. In a large group it reads them from their subkeys, but prefers those that the command has already loaded,
// which may have unsaved changes.
func (g *Group) EachConsumer(visit func(*Consumer) bool) {
	all := slices.Clone(g.consumers.opened)
	if g.consumers.inSubkeys {
		prefix := g.subkeyPrefix(consumersPrefix)
		g.stream.store.Ascend(prefix, prefixEnd(prefix), func(_, value []byte) bool {
			c := g.stream.readConsumer(bytes.Clone(value))
			if _, opened := g.consumers.find(c.number); !opened {
				all = append(all, c)
			}
			return true
		})
	}
	slices.SortFunc(all, func(a, b *Consumer) int { return bytes.Compare(a.Name, b.Name) })
	for _, c := range all {
		if !visit(c) {
			return
		}
	}
}

// prefixEnd returns the exclusive upper bound for a scan of all subkey names with a prefix: the prefix plus one, with
// carry. The first byte of a prefix is a letter, so the carry always ends.
func prefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; ; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
}

// CreateConsumer adds a consumer to the group, which must have none with that name. The consumer gets a number that is
// never reused, by which pending entries refer to it. Once the group has more than maxPackedConsumers, they move from
// the group's record to subkeys, and each needs a subkey that maps its name to its number. The journal records the
// equivalent XGROUP command, for copies of the stream.
func (g *Group) CreateConsumer(name []byte, now int64) *Consumer {
	g.stream.journal.group("CREATECONSUMER", g, name)
	c := &g.consumers
	c.highest++
	c.count++
	created := &Consumer{Name: bytes.Clone(name), SeenAt: now, number: c.highest}
	c.opened = append(c.opened, created)
	switch {
	case c.inSubkeys:
		g.nameConsumer(created)
	case c.count > maxPackedConsumers:
		c.inSubkeys = true
		for _, one := range c.opened {
			g.nameConsumer(one)
		}
	}
	return created
}

// nameConsumer writes the subkey that maps a consumer's name to its number.
func (g *Group) nameConsumer(c *Consumer) {
	g.stream.store.SetSubkey(
		appendName(g.subkeyPrefix(consumerNamesPrefix), c.Name), binary.AppendUvarint(nil, c.number))
}

// DeleteConsumer deletes a consumer with its pending entries, and returns how many it had. When the last consumer is
// gone, the group returns to the compact form, in which consumers are stored in the group's own record. The journal
// records the equivalent XGROUP command, for copies of the stream.
func (g *Group) DeleteConsumer(c *Consumer) int {
	g.stream.journal.group("DELCONSUMER", g, c.Name)
	pending := c.pending
	g.deletePendingOf(c)
	if at, found := g.consumers.find(c.number); found {
		g.consumers.opened = slices.Delete(g.consumers.opened, at, at+1)
	}
	if g.consumers.inSubkeys {
		g.stream.store.DeleteSubkey(appendNumber(g.subkeyPrefix(consumersPrefix), c.number))
		g.stream.store.DeleteSubkey(appendName(g.subkeyPrefix(consumerNamesPrefix), c.Name))
	}
	if g.consumers.count--; g.consumers.count == 0 {
		g.consumers.inSubkeys = false
	}
	return pending
}

// saveConsumers writes the subkeys of the consumers that the command has changed, which it detects by comparing their
// encoding with the stored one. A small group has nothing to write here: its consumers are in its own record.
func (g *Group) saveConsumers() {
	if !g.consumers.inSubkeys {
		return
	}
	for _, c := range g.consumers.opened {
		if value := c.append(make([]byte, 0, len(c.stored)+16)); !bytes.Equal(value, c.stored) {
			c.stored = value
			g.stream.store.SetSubkey(appendNumber(g.subkeyPrefix(consumersPrefix), c.number), value)
		}
	}
}

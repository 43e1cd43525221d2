package compare

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

// Options describe the clusters to compare.
type Options struct {
	Nodes  int `json:"nodes"`
	Add    int `json:"add"`    // nodes that join
	Remove int `json:"remove"` // nodes that leave; this is a separate case, in which none joins
	Copies int `json:"copies"` // of each key
	Shards int `json:"shards"` // of KataKV; zero means its default
}

// Comparison counts keys without storing them.
type Comparison struct {
	opts    Options
	keys    int
	methods []*method
}

// method is one way to place keys. It has three clusters: the given nodes, with joined nodes, and without those that
// left.
type method struct {
	name                 string
	before, joined, left *cluster
}

// cluster counts the keys on each of its nodes.
type cluster struct {
	layout layout
	owners []int // nodes of the key that is being counted
	moved  int   // copies on nodes that did not have them before the change
	load   []int // copies by node
}

// layout maps keys to nodes. Nodes are numbered from 0. Joining nodes get the next numbers, and the last ones leave
// first.
type layout interface {
	// appendOwners appends the nodes of a key to owners: as many distinct ones as each key has copies.
	appendOwners(owners []int, key digest) []int
}

// digest is the part of a key that placement depends on.
type digest struct {
	hash uint64
	slot katakv.Slot
}

// New prepares a comparison of KataKV's placement with modulo, ring and rendezvous hashing. Each method gets three
// clusters: the initial one, one after nodes have joined, and one after nodes have left. It returns an error if a
// cluster has fewer nodes than each key has copies.
func New(o Options) (*Comparison, error) {
	switch {
	case o.Add < 0 || o.Remove < 0:
		return nil, fmt.Errorf("%d nodes join and %d leave: want no negative numbers", o.Add, o.Remove)
	case o.Copies < 1 || o.Copies > katakv.MaxReplicas:
		return nil, fmt.Errorf("%d copies of each key: want 1 to %d", o.Copies, katakv.MaxReplicas)
	case o.Nodes-o.Remove < o.Copies:
		return nil, fmt.Errorf("%d nodes, of which %d leave, cannot hold %d copies: want more nodes", o.Nodes, o.Remove,
			o.Copies)
	case o.Nodes+o.Add > katakv.MaxNodes:
		return nil, fmt.Errorf("%d nodes: want at most %d", o.Nodes+o.Add, katakv.MaxNodes)
	}
	if o.Shards == 0 {
		o.Shards = placement.DefaultShards(o.Nodes)
	}
	c := &Comparison{opts: o}
	c.addMethod("modulo", func(nodes int) layout { return modulo{nodes, o.Copies} })
	c.addMethod(fmt.Sprintf("ring, %d points a node", ringPoints),
		func(nodes int) layout { return newRing(nodes, o.Copies) })
	c.addMethod("rendezvous", func(nodes int) layout { return newRendezvous(nodes, o.Copies) })
	maps, err := newMaps(o)
	if err != nil {
		return nil, err
	}
	c.addMethod("KataKV", func(nodes int) layout { return newTable(maps[nodes]) })
	return c, nil
}

func (c *Comparison) addMethod(name string, build func(nodes int) layout) {
	with := func(nodes int) *cluster { return &cluster{layout: build(nodes), load: make([]int, nodes)} }
	c.methods = append(c.methods, &method{
		name: name, before: with(c.opts.Nodes), joined: with(c.opts.Nodes + c.opts.Add),
		left: with(c.opts.Nodes - c.opts.Remove),
	})
}

// Add counts one key, and does not keep it.
func (c *Comparison) Add(key []byte) {
	c.keys++
	d := digest{hash: hashKey(key), slot: slot.Of(key)}
	for _, m := range c.methods {
		m.before.place(d, nil)
		m.joined.place(d, m.before.owners)
		m.left.place(d, m.before.owners)
	}
}

// place counts the key on its nodes. before are its nodes before the change, or nil: nodes that are not among them have
// received a copy.
func (c *cluster) place(key digest, before []int) {
	c.owners = c.layout.appendOwners(c.owners[:0], key)
	for _, n := range c.owners {
		c.load[n]++
		if before != nil && !slices.Contains(before, n) {
			c.moved++
		}
	}
}

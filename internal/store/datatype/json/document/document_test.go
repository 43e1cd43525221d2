package document

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
	"github.com/katakv/katakv/internal/testbed/require"
)

func useTinyPages(t *testing.T) {
	before := sizes
	t.Cleanup(func() { sizes = before })
	sizes.head, sizes.inline, sizes.leaf, sizes.links = 64, 32, 96, 8
}

// model is a plain tree. text is a scalar, or the brackets of a container.
type model struct {
	name, text string
	children   []*model
}

func (m *model) append(dst []byte) []byte {
	if len(m.children) == 0 {
		return append(dst, m.text...)
	}
	dst = append(dst, m.text[0])
	for _, child := range m.children {
		if child.name != "" {
			dst = append(append(dst, child.name...), ':')
		}
		dst = append(child.append(dst), ',')
	}
	return append(dst[:len(dst)-1], m.text[1])
}

type generator struct {
	*rand.Rand
	names int
}

// size is mostly small.
func (g *generator) size(limit int) int { return g.IntN(1 + limit>>g.IntN(8)) }

func (g *generator) string() string {
	return `"` + strings.Repeat([]string{"a", `\\`, `é\",]`, `\u0001}`}[g.IntN(4)], g.size(60)) + `"`
}

func (g *generator) value(size int) *model {
	m := &model{text: []string{"1", "null", g.string(), "[]", "{}"}[g.IntN(5)]}
	if m.text == "[]" || m.text == "{}" {
		m.children = g.children(m, size)
	}
	return m
}

func (g *generator) children(of *model, size int) []*model {
	children := make([]*model, g.size(size))
	for i := range children {
		if children[i] = g.value(size / (1 + len(children))); of.text == "{}" {
			g.names++
			children[i].name = fmt.Sprint(`"`, g.names, g.string()[1:])
		}
	}
	return children
}

// change makes the same random change in a node and its model.
func (g *generator) change(t *testing.T, n *Node, m *model) {
	count := len(m.children)
	switch at := g.IntN(count + 1); {
	case at < count && g.IntN(2) == 0:
		child := n.At(at)
		if m.text == "{}" && n.Member([]byte(m.children[at].name)) != child {
			t.Fatalf("member %s is not found: %v", m.children[at].name, n.doc.err)
		}
		g.change(t, child, m.children[at])
	case g.IntN(40) == 0 || m.text == "1" || m.text == "null":
		next := g.value(300)
		m.text, m.children = next.text, next.children
		n.Set(m.append(nil))
	case m.text[0] == '"':
		more := g.string()
		m.text = m.text[:len(m.text)-1] + more[1:]
		if n.AppendString([]byte(more)); n.Len() != len(value.Unquote([]byte(m.text))) {
			t.Fatalf("got length %d for %s", n.Len(), m.text)
		}
	case g.IntN(2) == 0:
		for _, child := range g.children(m, 700) {
			if m.text == "{}" {
				at = len(m.children)
				n.Add([]byte(child.name), child.append(nil))
			} else {
				n.Insert(at, [][]byte{child.append(nil)})
			}
			m.children = slices.Insert(m.children, at, child)
		}
	case m.text == "[]":
		from := g.size(at)
		n.Cut(from, at)
		m.children = slices.Delete(m.children, from, at)
	default:
		for range min(count, g.size(8*count)) {
			at, last := g.IntN(len(m.children)), len(m.children)-1
			n.removeMember([]byte(m.children[at].name))
			m.children[at], m.children = m.children[last], m.children[:last]
		}
	}
}

// checkSubkeys requires that the store has exactly the subkeys that are reachable, and that none is too large.
func checkSubkeys(t *testing.T, store *collectiontest.Store) {
	d := Open(store)
	d.drop(d.root.text)
	if d.deleteDropped(); len(d.staged) != store.SubkeyCount() || d.pagedBytes != 0 {
		t.Fatalf("%d of %d subkeys are reachable; %d bytes are unaccounted for", len(d.staged), store.SubkeyCount(), d.pagedBytes)
	}
	for name := range d.staged {
		data, found := store.Subkey(name.encode())
		if !found || data[0] == 0 && len(data) > 1+sizes.leaf && value.EntryEnd(data, 1) != len(data)-1 {
			t.Fatalf("subkey %v is %q", name, data)
		}
	}
}

func TestRandomChanges(t *testing.T) {
	t.Run("real pages", checkRandomChanges)
	useTinyPages(t)
	t.Run("tiny pages", checkRandomChanges)
}

func checkRandomChanges(t *testing.T) {
	steps := 1000
	if require.Full() {
		steps = 15_000
	}
	g, store, m := &generator{Rand: rand.New(rand.NewPCG(1, 1))}, collectiontest.New(), &model{text: "1"}
	for step := range steps {
		d := Open(store)
		for range 1 + g.size(12) {
			g.change(t, d.Root(), m)
		}
		want := m.append(nil)
		if step%8 == 0 && !bytes.Equal(d.Root().Text(), want) {
			t.Fatalf("step %d: the uncommitted text is wrong: %v", step, d.err)
		}
		size := d.Prepare()
		if d.Commit(); size != len(want) || !bytes.Equal(Text(store), want) {
			t.Fatalf("step %d: got %d bytes, want %d: %v %s", step, size, len(want), d.err, store.Damage)
		}
		checkSubkeys(t, store)
	}
}

func edit(store *collectiontest.Store, change func(root *Node)) {
	d := Open(store)
	change(d.Root())
	d.Prepare()
	d.Commit()
}

func TestSparsePagesAreMerged(t *testing.T) {
	store := collectiontest.New()
	edit(store, func(root *Node) { root.Set([]byte("[" + strings.Repeat("123456789,", 99_999) + "0]")) })
	for i := range 1000 {
		edit(store, func(root *Node) { root.Cut(i, i+99) })
	}
	if most := 2 + store.Size()/(sizes.leaf/8); store.SubkeyCount() > most {
		t.Errorf("%d bytes take %d subkeys, want at most %d", store.Size(), store.SubkeyCount(), most)
	}
}

// Damage must not cause a panic or an endless loop, and nothing is written once it is noticed.
func TestDamagedSubkeys(t *testing.T) {
	useTinyPages(t)
	g, sound := &generator{Rand: rand.New(rand.NewPCG(1, 1))}, collectiontest.New()
	m := &model{text: "{}"}
	for len(m.children) < 30 {
		m.children = append(m.children, g.children(m, 20)...)
	}
	edit(sound, func(root *Node) { root.Set(m.append(nil)) })
	var names [][]byte
	sound.Names(nil, nil, func(name []byte) bool { names = append(names, name); return true })
	damage := func(data []byte) []byte {
		const marks = "\x00\x01\x02\xff\"\\,:[]{}129aos"
		data = bytes.Clone(data[:len(data)-g.size(len(data)-1)])
		data[g.IntN(len(data))] = marks[g.IntN(len(marks))]
		return data
	}
	noticed := 0
	for range 5000 {
		store, name := sound.Clone(), names[g.IntN(len(names))]
		if data, _ := store.Subkey(name); g.IntN(20) > 0 {
			store.SetSubkey(name, damage(data))
		} else {
			store.Set(store.Size(), damage(store.Head()))
		}
		Text(store.Clone())
		before := store.Writes
		if edit(store, useEverything); store.Damage != "" {
			if noticed++; store.Writes != before {
				t.Fatalf("%s, but it was written", store.Damage)
			}
		}
	}
	if noticed == 0 {
		t.Error("no damage was noticed")
	}
}

func useEverything(n *Node) {
	children := slices.Collect(n.Children)
	for _, child := range children {
		useEverything(child)
	}
	switch n.doc.Remove(children[:len(children)/2]); n.Kind() {
	case value.String:
		n.AppendString([]byte(`"x"`))
	case value.Array:
		n.Insert(0, [][]byte{[]byte("1")})
	case value.Object:
		n.Merge(n.doc.Literal([]byte(`{"new":1}`)))
	}
}

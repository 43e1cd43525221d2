package definitions_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
	"github.com/katakv/katakv/internal/store/search/definitions"
	"github.com/katakv/katakv/internal/store/search/schema"
)

type cluster struct {
	*rand.Rand
	t        *testing.T
	store    *kvtest.Store
	elements int // of the last reply
}

func newCluster(t *testing.T) *cluster {
	return &cluster{Rand: rand.New(rand.NewPCG(1, 2)), t: t, store: kvtest.New(t, []placement.Shard{{ID: 1, Slots: &slot.All}})}
}

func (c *cluster) ask(op command.Operation) command.Reply {
	reply, _, _ := c.store.Execute(&op)
	c.elements = len(reply.Array)
	return reply
}

func (c *cluster) refresh(old *definitions.Catalog) *definitions.Catalog {
	next, err := old.Refresh(c.ask)
	if err != nil {
		c.t.Fatal(err)
	}
	return next
}

func (c *cluster) index(database uint8, name string) *schema.Index {
	ix, err := schema.Parse(bytes.Fields([]byte(name + " SCHEMA t TAG")))
	if err != nil {
		c.t.Fatal(err)
	}
	ix.Database = int(database)
	return ix
}

func (c *cluster) create(base *definitions.Catalog, ix *schema.Index) *katakv.Error {
	return base.Update(c.ask, c.Uint64, func(e *definitions.Edit) *katakv.Error { return e.Create(ix) })
}

// Three nodes make random changes, so that each is behind by one change or by many.
func TestSameAsModel(t *testing.T) {
	type name struct {
		database uint8
		text     string
	}
	c, nodes := newCluster(t), []*definitions.Catalog{{}, {}, {}}
	model := map[name]string{} // the index that a name or alias stands for
	for step := range 3000 {
		node, db := &nodes[c.IntN(len(nodes))], uint8(c.IntN(2))
		a, b := name{db, fmt.Sprint(c.IntN(8))}, name{db, fmt.Sprint(c.IntN(8))}
		*node = c.refresh(*node)
		ix, valid := (*node).Lookup(db, a.text), true
		if (ix == nil) != (model[a] == "") || ix != nil && (ix.Name != model[a] || (*node).ByID(ix.ID) != ix) {
			t.Fatalf("step %d: %v is %+v, want %q", step, a, ix, model[a])
		}
		if ((*node).Stamp() == 0) != (len(model) == 0) {
			t.Fatalf("step %d: stamp %d for %v", step, (*node).Stamp(), model)
		}
		err := (*node).Update(c.ask, c.Uint64, func(e *definitions.Edit) *katakv.Error {
			switch choice := c.IntN(21); {
			case choice == 20:
				maps.DeleteFunc(model, func(n name, _ string) bool { return n.database == db || step%2 == 0 })
				e.DropAll(db, step%2 == 0)
				return nil
			case ix == nil || choice < 2:
				if valid = ix == nil; valid {
					model[a] = a.text
				}
				return e.Create(c.index(db, a.text))
			case choice < 7:
				maps.DeleteFunc(model, func(n name, to string) bool { return n.database == db && to == ix.Name })
				return e.Drop(ix)
			case choice < 9:
				return e.Replace(ix, c.index(db, ix.Name))
			case choice < 12:
				if valid = ix.Name != a.text; valid {
					delete(model, a)
				}
				return e.DeleteAlias(db, a.text)
			}
			replace := step%2 == 0
			if valid = model[b] == "" || replace && model[b] != b.text; valid {
				model[b] = ix.Name
			}
			return e.SetAlias(ix, b.text, replace)
		})
		if (err == nil) != valid {
			t.Fatalf("step %d: got %v, want success: %v", step, err, valid)
		}
	}
}

func TestConcurrentChanges(t *testing.T) {
	c, empty := newCluster(t), &definitions.Catalog{}
	err := empty.Update(c.ask, c.Uint64, func(e *definitions.Edit) *katakv.Error {
		_ = c.create(empty, c.index(0, "a"))
		return e.Create(c.index(0, "a"))
	})
	if err != definitions.ErrExists {
		t.Errorf("the loser of two creations got %v", err)
	}
	old := c.refresh(empty).Lookup(0, "a")
	for _, want := range []*katakv.Error{nil, definitions.ErrChanged} {
		alter := func(e *definitions.Edit) *katakv.Error { return e.Replace(old, old) }
		if err := empty.Update(c.ask, c.Uint64, alter); err != want {
			t.Errorf("alter: got %v, want %v", err, want)
		}
	}
}

func TestOnlyChangesAreRead(t *testing.T) {
	c, catalog := newCluster(t), &definitions.Catalog{}
	for i := range 600 {
		if err := c.create(catalog, c.index(0, fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
		if i%10 != 9 {
			continue
		}
		if catalog = c.refresh(catalog); c.elements != 2+2*10 {
			t.Fatalf("index %d: the reply has %d elements", i, c.elements)
		}
	}
	if got := c.refresh(&definitions.Catalog{}).Len(); got != 600 || catalog.Len() != 600 {
		t.Errorf("got %d and %d indexes", got, catalog.Len())
	}
}

func TestLimits(t *testing.T) {
	c, empty := newCluster(t), &definitions.Catalog{}
	ix := c.index(0, "a")
	for _, aliases := range []struct{ count, bytes int }{{1, 5000}, {definitions.MaxBytes / 4000, 4000}} {
		x := definitions.Exported{Args: ix.Args()}
		for i := range aliases.count {
			x.Aliases = append(x.Aliases, fmt.Append(nil, i, strings.Repeat("a", aliases.bytes)))
		}
		change := func(e *definitions.Edit) *katakv.Error { return e.Import([]definitions.Exported{x}) }
		if err := empty.Update(c.ask, c.Uint64, change); err == nil || err.Code != katakv.CodeTooLarge {
			t.Errorf("%+v: got %v", aliases, err)
		}
	}
}

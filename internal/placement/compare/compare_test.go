package compare_test

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement/compare"
)

const keys = 40_000

func run(t *testing.T, o compare.Options) compare.Result {
	t.Helper()
	c, err := compare.New(o)
	if err != nil {
		t.Fatal(err)
	}
	for i := range keys {
		c.Add(fmt.Appendf(nil, "order:%d:lines", i))
	}
	return c.Result()
}

func sum(load []int) int {
	total := 0
	for _, n := range load {
		total += n
	}
	return total
}

func TestWhatMoves(t *testing.T) {
	for _, o := range []compare.Options{
		{Nodes: 3, Add: 1, Remove: 1, Copies: 1},
		{Nodes: 5, Add: 2, Remove: 1, Copies: 3},
		{Nodes: 10, Add: 1, Remove: 3, Copies: 3, Shards: 1000},
		{Nodes: 2, Copies: 1},
	} {
		r := run(t, o)
		for i, m := range r.Methods {
			name := fmt.Sprintf("%+v: %s", o, m.Name)
			for _, outcome := range []compare.Outcome{m.Before, m.Joined, m.Left} {
				if sum(outcome.Load) != keys*o.Copies || outcome.Surplus < 0 {
					t.Errorf("%s: %+v", name, outcome)
				}
			}
			if i == 0 {
				continue // modulo
			}
			// Nodes that join get their keys from the others, and nothing else moves. So with what leaving nodes had.
			if received := sum(m.Joined.Load[o.Nodes:]); m.Joined.Moved != received {
				t.Errorf("%s: %d copies moved, and new nodes have %d", name, m.Joined.Moved, received)
			}
			if had := sum(m.Before.Load[o.Nodes-o.Remove:]); m.Left.Moved != had {
				t.Errorf("%s: %d copies moved, and the nodes that left had %d", name, m.Left.Moved, had)
			}
			if off := math.Abs(float64(m.Joined.Moved) - r.JoinMinimum); off > 0.15*r.JoinMinimum {
				t.Errorf("%s: %d copies moved, the minimum is %.0f", name, m.Joined.Moved, r.JoinMinimum)
			}
		}
	}
}

// A key keeps its place under hash mod 3 and hash mod 4 if hash mod 12 is 0, 1 or 2.
func TestModuloMovesThreeInFour(t *testing.T) {
	r := run(t, compare.Options{Nodes: 3, Add: 1, Remove: 1, Copies: 1})
	if fraction := float64(r.Methods[0].Joined.Moved) / keys; math.Abs(fraction-0.75) > 0.01 {
		t.Errorf("%s moved %.3f of the keys", r.Methods[0].Name, fraction)
	}
}

func TestNewRefuses(t *testing.T) {
	for _, o := range []compare.Options{
		{Nodes: 3},
		{Nodes: 3, Copies: 6},
		{Nodes: 2, Copies: 3},
		{Nodes: 3, Remove: 1, Copies: 3},
		{Nodes: 3, Add: -1, Copies: 1},
		{Nodes: 1024, Add: 1, Copies: 1},
		{Nodes: 3, Copies: 1, Shards: 20000},
	} {
		if _, err := compare.New(o); err == nil {
			t.Errorf("%+v was accepted", o)
		}
	}
}

func TestSVG(t *testing.T) {
	r := run(t, compare.Options{Nodes: 3, Add: 1, Remove: 1, Copies: 1})
	drawing := r.SVG()
	for _, want := range []string{"3 → 4 nodes", "3 → 2 nodes", "rendezvous", "KataKV", "40000 keys"} {
		if !strings.Contains(drawing, want) {
			t.Errorf("the drawing does not say %q", want)
		}
	}
	for parser := xml.NewDecoder(strings.NewReader(drawing)); ; {
		if _, err := parser.Token(); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

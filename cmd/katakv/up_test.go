package main

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
)

// TestPortsOfUp has the default ports for people, who may be given others, and free ones for scripts.
func TestPortsOfUp(t *testing.T) {
	for _, test := range []struct {
		asJSON, chosen bool
		first, want    int
		required       bool
	}{
		{false, false, defaultFirstPort, defaultFirstPort, false},
		{false, true, 8101, 8101, true},
		{false, true, 0, 0, false},
		{true, false, defaultFirstPort, 0, false},
		{true, true, 8101, 8101, true},
	} {
		f := upFlags{asJSON: test.asJSON}
		f.options.FirstPort = test.first
		f.choosePorts(test.chosen)
		if f.options.FirstPort != test.want || f.options.RequirePorts != test.required {
			t.Errorf("%+v: got %d, required %v", test, f.options.FirstPort, f.options.RequirePorts)
		}
	}
}

// TestReadyNamesWhatToTry has the comments in one column, and nobody to take over where there is one node.
func TestReadyNamesWhatToTry(t *testing.T) {
	c := &localcluster.Cluster{}
	for id := 1; id <= 2; id++ {
		c.Nodes = append(c.Nodes, &localcluster.Node{ID: id, Addresses: placement.Addresses{
			Plain: "127.0.0.1:7301", Cluster: "127.0.0.1:7201", HTTP: "127.0.0.1:7401",
		}})
		var shown strings.Builder
		if err := writeReady(&shown, c, 0, "", false); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(shown.String(), "kill -9"); got != (id > 1) {
			t.Errorf("%d nodes: says how to kill one: %v", id, got)
		}
		column := 0
		for line := range strings.Lines(shown.String()) {
			at := strings.Index(line, "# ")
			if at < 0 {
				continue
			}
			if column != 0 && at != column {
				t.Errorf("%d nodes: the comment is in column %d, those above in %d: %s", id, at, column, line)
			}
			column = at
		}
	}
}

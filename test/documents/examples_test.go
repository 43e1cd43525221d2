package documents

import (
	"os"
	"strings"
	"testing"

	"github.com/katakv/katakv/test/harness"
)

func TestDocumentedBehavior(t *testing.T) {
	text, err := os.ReadFile("testdata/examples.txt")
	if err != nil {
		t.Fatal(err)
	}
	addr := harness.Borrow(t).Nodes[0].Plain
	for _, page := range strings.Split(string(text), "\n## ")[1:] {
		name, script, _ := strings.Cut(page, "\n")
		t.Run(name, func(t *testing.T) { connect(t, addr).run(script) })
	}
}

package problems

import (
	"cmp"
	"fmt"
	"strings"
	"unicode"

	"github.com/katakv/katakv"
)

// maxListed keeps a list of nodes, shards or causes within a line or two.
const maxListed = 5

// List formats items as "s1, s2, s3, s4, s5 and 7 more".
func List[T any](items []T) string { return join(items, ", ") }

// list is [List] for nodes, with their labels.
func (c *cluster) list(ids []katakv.NodeID) string {
	labels := make([]string, len(ids))
	for i, id := range ids {
		labels[i] = cmp.Or(c.labels[id], id.String())
	}
	return List(labels)
}

// join concatenates the first maxListed items, and only counts the rest, so that the text of a problem stays short in a
// large cluster.
func join[T any](items []T, separator string) string {
	names := make([]string, min(len(items), maxListed))
	for i := range names {
		names[i] = fmt.Sprint(items[i])
	}
	text := strings.Join(names, separator)
	if more := len(items) - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// groupNodes groups the nodes by the text that textOf returns, so that a cause shared by many nodes is shown once. It
// returns a line such as "n1, n3: text" for each distinct text, except the empty one.
func (c *cluster) groupNodes(textOf func(*Node) string) []string {
	var lines []string
	groups := map[string][]katakv.NodeID{}
	for i := range c.Nodes {
		text := textOf(&c.Nodes[i])
		if text != "" && groups[text] == nil {
			lines = append(lines, text)
		}
		groups[text] = append(groups[text], c.Nodes[i].ID)
	}
	for i, text := range lines {
		lines[i] = c.list(groups[text]) + ": " + text
	}
	return lines
}

// printable replaces control characters. Causes quote error messages of other servers, and are written to terminals.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}

package admin

import (
	"fmt"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// maxNamed bounds how many nodes a note names.
const maxNamed = 8

// levelNote explains to the operator why the cluster's feature level is lower than what some node supports: other nodes
// run an older release, or max-feature-level caps it. Dead nodes hold the level back, too. The note is empty if the
// level is current or about to rise.
func levelNote(m *placement.Map) string {
	highest := katakv.FeatureLevel(0)
	var behind []string
	dead := false
	for i := range m.Nodes {
		n := &m.Nodes[i]
		highest = max(highest, n.FeatureLevel)
		if n.FeatureLevel > m.FeatureLevel {
			continue
		}
		name := n.ID.String()
		if n.State == placement.NodeDead {
			name, dead = name+" (dead)", true
		}
		behind = append(behind, name)
	}
	switch limit := m.Settings.MaxFeatureLevel; {
	case highest <= m.FeatureLevel:
		return ""
	case len(behind) > 0:
		return describeBehind(behind, dead, m.FeatureLevel)
	case limit != 0 && limit <= m.FeatureLevel:
		return "limited by max-feature-level: remove the limit with 'katakv set max-feature-level=0'"
	default:
		return "" // it will rise by itself
	}
}

// describeBehind returns the message that names the nodes whose older release keeps the cluster at a feature level, and
// tells the operator what to do. It names at most maxNamed nodes. dead says that some of them are dead.
func describeBehind(names []string, dead bool, level katakv.FeatureLevel) string {
	if more := len(names) - maxNamed; more > 0 {
		names = append(names[:maxNamed:maxNamed], fmt.Sprintf("%d more", more))
	}
	verb := "support"
	if len(names) == 1 {
		verb = "supports"
	}
	note := fmt.Sprintf("%s %s %d only: start a newer katakv there", strings.Join(names, ", "), verb, level)
	if dead {
		note += ", or remove dead nodes with 'katakv remove'"
	}
	return note
}

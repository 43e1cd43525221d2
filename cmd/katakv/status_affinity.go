package main

import (
	"fmt"

	"github.com/katakv/katakv/internal/api/adminapi"
)

// describeAffinity returns lines that name the Sentinel master and explain uneven leaders, as far as each applies.
func describeAffinity(view *adminapi.ClusterView) (text string) {
	if view.SentinelMaster != 0 {
		text = fmt.Sprintf("Sentinel master: %v.\n", view.SentinelMaster)
	}
	if view.PreferredNode != 0 {
		text += fmt.Sprintf("Leaders are concentrated on %v, because most requests arrive at its plain port. "+
			"To spread them: katakv set leader-placement=even\n", view.PreferredNode)
	}
	return text
}

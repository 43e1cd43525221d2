package adminapi

import "strings"

// legacyDetail derives the detail from the message of a node whose release, up to feature level 11, sends none.
func legacyDetail(message string) Detail {
	switch {
	case strings.Contains(message, "is still handing off its clients"):
		return DetailHandOffPending
	case strings.HasPrefix(message, "this node is drained"):
		return DetailDrained
	}
	return ""
}

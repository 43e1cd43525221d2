package main

import (
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
)

// describeFollowed says how far the cluster follows another one, or that it takes no writes for another reason.
func describeFollowed(view *adminapi.ClusterView, now time.Time) string {
	switch {
	case view.Settings.Follow != "":
	case view.Settings.ReadOnly:
		return "IT TAKES NO WRITES until 'katakv set read-only=false'.\n"
	default:
		return ""
	}
	text := fmt.Sprintf("It follows %s, and takes no writes. ", view.Settings.Follow)
	if view.FollowedUntil.IsZero() {
		text += "KEYS ARE STILL MISSING: they are being copied."
	} else {
		text += fmt.Sprintf("It has everything until %s UTC, %v ago.", view.FollowedUntil.UTC().Format(time.DateTime),
			now.Sub(view.FollowedUntil).Round(100*time.Millisecond))
	}
	if view.FollowProblem != "" {
		text += "\n  REPLICATION IS INTERRUPTED: " + view.FollowProblem
	}
	if view.FollowLeftOut != "" {
		text += "\n  NOT REPLICATED: " + view.FollowLeftOut
	}
	return text + "\n"
}

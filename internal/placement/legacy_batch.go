package placement

import "slices"

// legacySteps divides a batch that leads from m to next into single changes, for clusters below feature level 12.
func legacySteps(c Change, m, next *Map) []Change {
	var users, raised, others, lowered []Change
	for _, s := range c.Batch.Steps {
		switch {
		case s.ChangeUsers != nil:
			users = append(users, s)
		case s.SetMaxBytes == nil:
			others = append(others, s)
		case next.Settings.Limits[s.SetMaxBytes.Database].below(m.Settings.Limits[s.SetMaxBytes.Database]):
			lowered = append(lowered, s)
		default:
			raised = append(raised, s)
		}
	}
	// Size limits are raised before the eviction policy changes and lowered after it, so that no intermediate map
	// evicts keys that the first and the last would both keep. Users come first, since a concurrent change can
	// invalidate them.
	steps := slices.Concat(users, raised, others, lowered)
	steps[0].Epoch = c.Epoch
	return steps
}

package placement

import "slices"

// FitsCommandEntry reports whether the first release could decode an encoded change. Its log entries hold changes
// instead of the resulting map. Its leaders also logged the changes of newer nodes, which its replicas then skipped. A
// replica that applies such an entry today must skip the same ones.
func FitsCommandEntry(encoded []byte) bool {
	c, err := DecodeChange(encoded)
	hasReason := func(s SplitShard) bool { return s.Reason != "" }
	switch {
	case err != nil:
		return false
	case c.UpdateNode != nil:
		return c.UpdateNode.Sentinel == ""
	case c.BeginMove != nil:
		return c.BeginMove.SecondTarget == 0
	case c.SetLeader != nil:
		return !c.SetLeader.Pin
	case c.SplitShard != nil:
		return !hasReason(*c.SplitShard)
	case c.SplitShards != nil:
		return !slices.ContainsFunc(c.SplitShards.Splits, hasReason)
	}
	known := Change{
		Epoch: c.Epoch, AddNode: c.AddNode, SetNodeState: c.SetNodeState, RemoveNode: c.RemoveNode,
		PromoteMove: c.PromoteMove, CancelMove: c.CancelMove, FinishMove: c.FinishMove, FinishSplit: c.FinishSplit,
		SetReplicas: c.SetReplicas, RecordAudit: c.RecordAudit, SetHold: c.SetHold,
		SetDeadAfter: c.SetDeadAfter, SetAuditEvery: c.SetAuditEvery, SetAutoSplit: c.SetAutoSplit,
		SetSplitBytes: c.SetSplitBytes, SetMoves: c.SetMoves, RaiseFeatureLevel: c.RaiseFeatureLevel,
		SetMaxFeatureLevel: c.SetMaxFeatureLevel,
	}
	return c == known
}

package main

import (
	"fmt"
	"io"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/english"
	"github.com/katakv/katakv/internal/placement"
)

// writeSplits writes the automatic splits that follow a change, if there are any.
func writeSplits(w io.Writer, plan *adminapi.Plan) {
	if len(plan.Splits) == 0 {
		return
	}
	_, _ = fmt.Fprintf(w, "%s will become %d, and shards are never merged: %v.\n",
		english.Count(plan.Shards-len(plan.Splits), "shard"), plan.Shards, &placement.SplitShards{Splits: plan.Splits})
}

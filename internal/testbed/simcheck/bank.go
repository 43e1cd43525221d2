package simcheck

import (
	"slices"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// Bank checks accounts between which money is transferred, by transactions that leave the total as it is. Every MGET of
// all accounts, at whatever level, must find that total: a replica may be behind, but never shows half a transaction.
// Absent accounts are empty.
func Bank(h check.History, accounts []string, total int64) error {
	var found check.Findings
	for i := range h {
		op := &h[i]
		if op.Kind != check.MGet || op.Outcome != katakv.OutcomeApplied ||
			slices.ContainsFunc(accounts, func(a string) bool { return !slices.Contains(op.Keys, a) }) {
			continue
		}
		sum := int64(0)
		for k, balance := range op.Reply.Array {
			n, err := strconv.ParseInt(balance.Bulk, 10, 64)
			if err != nil && balance.Kind != check.Nil {
				found.Add("account %q has no balance: %v", op.Keys[k], op)
			}
			sum += n
		}
		if sum != total {
			found.Add("the accounts have %d together, and should have %d: %v", sum, total, op)
		}
	}
	return found.Err()
}

package executor

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// The local replica lacks the provisional writes of a member's pipeline. So the member fetches its data from the
// leader, and runs again after each fetch. Beyond these limits, a sync is preferred.
const maxProvisionalRuns, maxProvisionalBytes, maxProvisionalPolls = 8, 32 << 10, 128

// ErrNeedsSync refuses a provisional batch that needs the local replica. Nothing was changed: confirm the earlier
// writes, and submit it again.
var ErrNeedsSync = katakv.Errorf(katakv.CodeInternal, "the command needs the applied state")

// provisional reports whether the lane's only member follows unconfirmed writes.
func (l *Lane) provisional() bool {
	return len(l.members) == 1 && l.members[0].batch.Provisional.Pending()
}

// needsSync reports whether such a member has fetched too often or too much.
func (l *Lane) needsSync() bool {
	return l.provisional() && (l.progress.runs > maxProvisionalRuns || l.workspace.CachedBytes() > maxProvisionalBytes)
}

// withPollLimit returns a supervisor that ends the scripts of such a member once they have run for too long in total.
func withPollLimit(scripts command.ScriptSupervisor) command.ScriptSupervisor {
	polls := 0
	return command.WithCheck(scripts, func() *katakv.Error {
		if polls++; polls > maxProvisionalPolls {
			return ErrNeedsSync
		}
		return nil
	})
}

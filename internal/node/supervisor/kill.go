package supervisor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// killableAfter is the run time that a kill grants each script, unless busy-reply-threshold is lower. A kill does
	// not say which script it means, and must spare the ordinary ones that other shards run at that moment.
	killableAfter = time.Second
	// peerTimeout is how long a kill waits for another node.
	peerTimeout = killableAfter + time.Second
)

// outcome is the result of a kill on one node. The highest one is that of the cluster. It is sent between nodes, so its
// values never change.
type outcome uint8

const (
	notBusy   outcome = iota
	otherKind         // a function for SCRIPT KILL, or a script for FUNCTION KILL
	committed
	killed
)

// killQuery and killResponse are the bodies of [activity.QueryKillScripts].
type (
	killQuery struct {
		Kind      activity.QueryKind
		Functions bool
	}
	killResponse struct{ Outcome outcome }
)

// The errors of Kill, with Redis's prefixes.
var (
	// ErrNotBusy means that there was nothing to kill.
	ErrNotBusy    = katakv.Errorf(katakv.CodeScript, "NOTBUSY No scripts in execution right now.")
	errUnkillable = katakv.Errorf(katakv.CodeScript,
		"UNKILLABLE the script belongs to a transaction that is already committed: wait until it ends")
)

func killCommand(function bool) string {
	if function {
		return "FUNCTION KILL"
	}
	return "SCRIPT KILL"
}

// busyError begins with Redis's words, which clients match.
func busyError(function bool) *katakv.Error {
	return katakv.Errorf(katakv.CodeBusy,
		"Redis is busy running a script. Nothing was changed: try again later, or call %s", killCommand(function))
}

// Kill ends the long-running scripts, or else functions, of all reachable nodes. It returns nil if there was any. Those
// then never take effect.
func (s *Supervisor) Kill(ctx context.Context, functions bool) *katakv.Error {
	q, t := killQuery{Kind: activity.QueryKillScripts, Functions: functions}, s.cfg.Topology()
	peers := t.Map.Others(t.Self)
	outcomes := make([]outcome, len(peers)+1)
	var group sync.WaitGroup
	for i, id := range peers {
		group.Go(func() {
			if r := activity.Ask[killResponse](ctx, s.cfg.Peers, id, q, peerTimeout); r != nil {
				outcomes[i] = r.Outcome
			}
		})
	}
	outcomes[len(peers)] = s.killLocal(ctx, q).Outcome
	group.Wait()
	switch slices.Max(outcomes) {
	case killed:
		return nil
	case committed:
		return errUnkillable
	case otherKind:
		return busyError(!functions)
	default:
		return ErrNotBusy
	}
}

// killLocal waits until each script that runs on this node has ended or become killable, and kills the latter.
func (s *Supervisor) killLocal(ctx context.Context, q killQuery) *killResponse {
	s.mu.Lock()
	running := slices.Collect(maps.Values(s.mu.running))
	s.mu.Unlock()
	var r killResponse
	for _, x := range running {
		grace := min(cmp.Or(s.cfg.Topology().Map.Settings.BusyAfter(), killableAfter), killableAfter)
		select {
		case <-ctx.Done():
		case <-x.ended:
		case <-clock.After(x.began + grace - clock.Monotonic()):
			r.Outcome = max(r.Outcome, s.kill(x, q.Functions))
		}
	}
	return &r
}

func (s *Supervisor) kill(x *script, functions bool) outcome {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-x.ended:
		return notBusy
	default:
	}
	switch {
	case x.function != functions:
		return otherKind
	case x.committed:
		return committed
	case functions:
		x.killed = command.ErrFunctionKilled
	default:
		x.killed = command.ErrScriptKilled
	}
	return killed
}

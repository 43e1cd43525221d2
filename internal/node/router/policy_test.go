package router

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// unaskedClient is a connection that a pure function must not check.
type unaskedClient struct{}

func (unaskedClient) Gone() bool { panic("the policy has checked the connection") }

// Unless a row says otherwise, the group is a SET without a request id that was forwarded at time zero in a healthy
// cluster. It must be accepted within 1.5 s, and answered within 5 s.
func TestDeadlinePolicy(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	type fact func(*group, *policy)
	type given []fact
	key := []byte("k")
	reads := func(op command.Operation) fact {
		return func(g *group, _ *policy) { g.writes, g.request.Operations[0] = false, op }
	}
	ids := func(source idSource) fact { // their safe time is 1 s
		return func(g *group, _ *policy) {
			g.ids, g.request.Operations[0].Idempotent = source, &command.Idempotent{Retention: 2500 * ms}
		}
	}
	blocks := func(until time.Duration) fact {
		return func(g *group, _ *policy) { g.wait, g.waitsUntil, g.sendBy = blocked, until, until }
	}
	extended := func(n int32) fact { return func(g *group, _ *policy) { g.extended = n } }
	overtime := func(by time.Duration) fact {
		return func(g *group, _ *policy) { g.overtime, g.deadline = by, g.deadline+by }
	}
	var (
		get          = reads(command.New("get", key))
		hgetall      = reads(command.New("hgetall", key))
		script       = reads(command.New("eval_ro", []byte("return 1"), []byte("0")))
		count        = reads(keyspace.CountKeys(0))
		restorePoint = reads(internode.HoldWrites(1))
		parked       = func(g *group, _ *policy) { g.state = waiting }
		doubtful     = func(g *group, _ *policy) { g.doubtful = true }
		leaderBusy   = func(g *group, _ *policy) { g.leaderBusy = true }
		nodeLost     = func(g *group, _ *policy) { g.readsAnew = true }
		fromPeer     = func(g *group, _ *policy) { g.batch = nil }
		meta         = func(g *group, _ *policy) { g.batch.Meta = true }
		noClient     = func(g *group, _ *policy) { g.batch.Client = nil }
		largeWork    = func(_ *group, p *policy) { p.allowedOvertime = 30 * s }
		unhealthy    = func(_ *group, p *policy) { p.healthy = false }
		suspect      = func(_ *group, p *policy) { p.triedSuspect = true }
		prepare      = func(g *group, _ *policy) {
			g.batch.request = &coordinator.Request{Transaction: &coordinator.Transaction{}}
		}
	)
	moved := func(deadline, sendBy, proposeLater time.Duration) decision {
		return decision{move, timing{deadline: deadline, sendBy: sendBy}, proposeLater}
	}
	waits := func(deadline, sendBy, until time.Duration) decision {
		return decision{move, timing{deadline: deadline, sendBy: sendBy, waitsUntil: until}, 0}
	}
	longRead := func(n int32) decision {
		return decision{moveIfConnected, timing{deadline: 10 * s, sendBy: 10 * s, extended: n}, 0}
	}
	late := func(deadline, sendBy time.Duration) decision {
		next := timing{deadline: deadline, sendBy: sendBy, overtime: deadline - 5*s}
		return decision{moveIfConnected, next, sendBy - 1500*ms}
	}
	var kept decision

	for e, rows := range [][]struct {
		name  string
		now   time.Duration
		given given
		want  decision
	}{
		deadlinePassed: {
			{"write", 5 * s, nil, kept},
			{"short read", 5 * s, given{get}, kept},
			{"blocked forever", 5 * s, given{blocks(forever)}, waits(10*s, forever, forever)},
			{"wait just over", 5 * s, given{blocks(s)}, waits(10*s, s, s)},
			{"wait long over", 6 * s, given{blocks(s)}, kept},
			{"long read", 5 * s, given{hgetall, extended(11)}, longRead(12)},
			{"long read at its limit", 5 * s, given{hgetall, extended(12)}, kept},
			{"script", 5 * s, given{script, extended(13)}, longRead(14)},
			{"script at its limit", 5 * s, given{script, extended(14)}, kept},
			{"count", 5 * s, given{count, extended(119)}, longRead(120)},
			{"count at its limit", 5 * s, given{count, extended(120)}, kept},
			{"read without a leader", 5 * s, given{hgetall, parked}, kept},
			{"read at a busy leader", 5 * s, given{get, parked, leaderBusy}, longRead(1)},
			{"read at a lost node", 5 * s, given{hgetall, parked, extended(1), nodeLost}, longRead(2)},
			{"overtime", 5 * s, given{largeWork, unhealthy}, late(10*s, 1500*ms)},
			{"overtime for a peer", 5 * s, given{largeWork, fromPeer}, late(10*s, 1500*ms)},
			{"last overtime", 30 * s, given{largeWork, overtime(25 * s)}, late(35*s, 1500*ms)},
			{"overtime at its limit", 35 * s, given{largeWork, overtime(30 * s)}, kept},
			{"overtime without a leader", 5 * s, given{largeWork, parked}, kept},
			{"overtime at a suspect", 5 * s, given{largeWork, suspect}, kept},
			{"overtime in doubt", 5 * s, given{largeWork, doubtful}, kept},
			{"map change", 5 * s, given{largeWork, meta}, kept},
			{"restore point", 5 * s, given{largeWork, restorePoint, leaderBusy}, kept},
		},
		sendByPassed: {
			{"grace", 2 * s, nil, moved(5*s, 2400*ms, 900*ms)},
			{"refused early", s, nil, moved(5*s, 1900*ms, 400*ms)},
			{"last grace", 4200 * ms, nil, moved(5*s, 4600*ms, 3100*ms)},
			{"no time for the answer", 4201 * ms, nil, kept},
			{"unhealthy", 2 * s, given{unhealthy}, kept},
			{"unhealthy with large work", 2 * s, given{unhealthy, largeWork}, moved(5*s, 2400*ms, 900*ms)},
			{"unhealthy without a leader", 2 * s, given{unhealthy, largeWork, parked}, kept},
			{"grace in doubt", 2 * s, given{doubtful}, kept},
			{"grace while blocked", 2 * s, given{blocks(2 * s)}, kept},
			{"grace without a connection", 2 * s, given{noClient}, kept},
			{"late with the router's id", 5 * s, given{largeWork, ids(routerIDs)}, late(10*s, 5400*ms)},
			{"late with the client's id", 5 * s, given{largeWork, ids(clientIDs)}, kept},
			{"late prepare", 15 * s, given{largeWork, prepare}, late(20*s, 15400*ms)},
			{"prepare that may be forgotten", 16 * s, given{largeWork, prepare}, kept},
		},
		keyReserved: {
			{"reserved", s, nil, moved(6*s, 2500*ms, s)},
			{"reserved with the router's id", s, given{ids(routerIDs)}, moved(6*s, 2500*ms, s)},
			{"reserved with the client's id", s, given{ids(clientIDs)}, kept},
			{"reserved in doubt", s, given{ids(routerIDs), doubtful}, kept},
			{"reserved while blocked", s, given{blocks(forever)}, kept},
		},
		tailPostponed: {
			{"tail", s, given{ids(clientIDs)}, moved(6*s, 2500*ms, s)},
			{"tail in doubt", s, given{ids(clientIDs), doubtful}, kept},
		},
		outcomeUnknown: {
			{"retry", 500 * ms, given{ids(clientIDs)}, moved(5*s, s, 0)},
			{"retry while blocked", 3 * s, given{ids(routerIDs), blocks(forever)}, waits(5*s, 4*s, forever)},
		},
		keptBlocked: {
			{"kept blocked", 3 * s, given{blocks(forever)}, kept},
			{"kept blocked in doubt", 3 * s, given{ids(routerIDs), blocks(9 * s), doubtful}, waits(5*s, 4*s, 9*s)},
		},
		clientUnblocked: {
			{"unblocked", s, given{blocks(forever)}, waits(5*s, 6*s, 6*s)},
		},
	} {
		for _, tt := range rows {
			t.Run(tt.name, func(t *testing.T) {
				g := &group{
					batch: &Batch{Client: unaskedClient{}}, state: forwarded, ids: noIDs, writes: true,
					timing: timing{deadline: 5 * s, sendBy: 1500 * ms},
				}
				g.request.Operations = []command.Operation{command.New("set", key, key)}
				p := policy{now: tt.now, timeout: 5 * s, scriptTime: 10 * s, healthy: true}
				for _, establish := range tt.given {
					establish(g, &p)
				}
				if got := p.decide(g, event(e)); got != tt.want {
					t.Errorf("got %+v; want %+v", got, tt.want)
				}
			})
		}
	}
}

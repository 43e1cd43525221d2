package membership

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/datadir"
)

const (
	// watchInterval is how often a node that serves alone asks its peers, and watchTimeout how long it waits for them.
	watchInterval, watchTimeout = time.Second, 2 * time.Second
	// conflictLinger is how long a start keeps answering after it has found a conflict, so that the other node sees it.
	conflictLinger = watchInterval + watchTimeout + time.Second
)

// startupTimeouts limit the rounds of a start. The first is short, because a node with data does not wait for silent
// peers. Later ones allow for slow name servers.
var startupTimeouts = backoff.Exponential{First: vouchTimeout, Max: seekTimeout}

// Startup runs [bootstrap.Startup] for a process that has not opened its node yet.
type Startup struct {
	Dir    string
	Peers  []string
	Dial   transport.DialFunc
	Guard  transport.Guard
	Logger *slog.Logger
	// Self is this node's address in Peers. If it is empty, Run sets it.
	Self string

	transport *transport.Transport
}

// Volume describes Redis's files, as the fields of [wire.NodeStatus] do. Files replace what the directory holds.
type Volume struct {
	Files    bool
	Snapshot katakv.ClusterID
}

// Run returns nil once the node may open its data. It answers status requests on listener until [Startup.Close].
func (s *Startup) Run(ctx context.Context, listener net.Listener, volume Volume) error {
	own := &wire.NodeStatus{Empty: true, Files: true}
	if !volume.Files {
		id, m, err := datadir.Peek(s.Dir)
		if err != nil {
			return err
		}
		own = statusOf(&id, m)
		if bootstrap.ServesAlone(own) {
			own.LastWrite = datadir.LastWrite(s.Dir, &id)
		}
	}
	own.Starting, own.Process, own.Snapshot = processName, processName, volume.Snapshot
	s.transport = transport.New(transport.Config{
		Listener: listener, Handler: statusHandler{status: own}, Restarting: own.Active, Guard: s.Guard,
		Resolve: func(katakv.NodeID) (string, bool) { return "", false },
	})
	s.transport.Start()

	decider := bootstrap.Startup{Peers: s.Peers, Self: s.Self, Own: own, HadConflict: datadir.HadConflict(s.Dir)}
	err := s.decide(ctx, &decider)
	s.Self = decider.Self
	if _, conflict := errors.AsType[*bootstrap.ConflictError](err); conflict && own.Active {
		err = errors.Join(err, datadir.RecordConflict(s.Dir))
	}
	if err != nil {
		_ = clock.Sleep(ctx, conflictLinger) // the start fails in any case
	} else if decider.HadConflict {
		err = datadir.ClearConflict(s.Dir)
	}
	return err
}

func (s *Startup) decide(ctx context.Context, decider *bootstrap.Startup) error {
	client := transport.Client{Dial: s.Dial, Credentials: s.Guard.Credentials}
	waits, peers := waitLog{logger: s.Logger}, surveyor{client: client, logger: s.Logger}
	for timeout := startupTimeouts.First; ; timeout = startupTimeouts.Next(timeout) {
		action, reason := decider.Step(ctx, peers.within(timeout))
		if ctx.Err() != nil {
			return ctx.Err()
		} else if action != bootstrap.Wait {
			return reason
		}
		waits.report(reason)
		_ = clock.Sleep(ctx, joinInterval) // the next round sees the end of ctx
	}
}

// Close stops answering, so that the node can take over the peer port. It may be called without Run, and twice.
func (s *Startup) Close() {
	if s.transport != nil {
		s.transport.Stop()
	}
}

// statusHandler answers status requests. A transport without an identity has no peers, and calls no other method.
type statusHandler struct {
	transport.Handler
	status *wire.NodeStatus
}

func (h statusHandler) Admin(request wire.Message) wire.Message {
	if _, ok := request.(*wire.NodeStatusRequest); ok {
		return h.status
	}
	return &wire.AdminError{Error: "that node is still starting"}
}

// watchPeers stops a node that serves alone once a peer turns out to have other or later data.
func (j *Joiner) watchPeers() {
	for bootstrap.ServesAlone(j.status()) {
		if err := bootstrap.CheckPeers(j.ctx, j.peers.within(watchTimeout), j.cfg.Join, j.status); err != nil {
			j.cfg.Host.Fail(errors.Join(err, datadir.RecordConflict(j.cfg.Dir.Path())))
			return
		}
		if clock.Sleep(j.ctx, watchInterval) != nil {
			return
		}
	}
}

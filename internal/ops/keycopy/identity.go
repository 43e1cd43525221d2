package keycopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/katakv/katakv/internal/ops/keycopy/remote"
)

// ErrSourceChanged reports that the source is no longer the one that the target was copied from: it restarted without
// its data, was rolled back, or was replaced. The target may then hold the only copy, so [Run] leaves it as it is.
var ErrSourceChanged = errors.New("the source's identity has changed")

// changedError is [ErrSourceChanged] with its reason.
type changedError struct{ reason string }

func (e *changedError) Error() string { return ErrSourceChanged.Error() + ": " + e.reason }
func (e *changedError) Unwrap() error { return ErrSourceChanged }

func sourceChanged(format string, args ...any) error {
	return remote.Permanentf("%w", &changedError{fmt.Sprintf(format, args...)})
}

// identitySample is how many of the target's keys in each database are looked up in a Redis whose replication history
// does not prove its identity. It is large enough that one busy queue does not decide, and takes well under a second.
const identitySample = 10000

// gate admits connections to one master. A connection never outlives the server process, so checking each new
// connection protects every read, and with it every deletion at the target.
type gate struct {
	run    *run
	master *master

	lock     chan struct{}   // has an element during a check, and owns the fields below
	admitted map[string]bool // see remote.Info.Incarnation
	changed  error           // final once set
}

// guardConnections makes every connection to a master pass that master's gate.
func (r *run) guardConnections() {
	gates := map[string]*gate{}
	admit := func(ctx context.Context, addr string, conn *remote.Conn) error {
		if g := gates[addr]; g != nil {
			return g.admit(ctx, conn)
		}
		return nil
	}
	for _, m := range r.masters.all {
		gates[m.Addr] = &gate{run: r, master: m, lock: make(chan struct{}, 1), admitted: map[string]bool{}}
		m.Admit = admit
	}
	r.config.Source.Admit = admit
}

// admit returns an error unless the server behind a new connection has the data that the target was copied from.
func (g *gate) admit(ctx context.Context, conn *remote.Conn) error {
	info, err := conn.ReadInfo(ctx)
	if err != nil {
		return err
	}
	select {
	case g.lock <- struct{}{}:
		defer func() { <-g.lock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if g.changed != nil {
		return g.changed
	}
	if g.master.Nodes != nil || g.master.info.IsKataKV() {
		err = g.checkCluster(ctx, conn, info)
	} else {
		err = g.checkRedis(ctx, conn, info)
	}
	if errors.Is(err, ErrSourceChanged) {
		g.changed = err
	}
	return err
}

// checkCluster checks a node of a KataKV cluster. The feed's position names both the cluster and its timeline; without
// a feed only the cluster id is compared.
func (g *gate) checkCluster(ctx context.Context, conn *remote.Conn, info remote.Info) error {
	f, follows := g.master.changes.(*feed)
	if !follows {
		switch was, now := g.master.info[remote.ClusterIDField], info[remote.ClusterIDField]; {
		case was == "" || now == was:
			return nil
		case now == "":
			return fmt.Errorf("%s does not report its cluster id", conn.Addr())
		default:
			return errOtherCluster
		}
	}
	from := f.position().History
	if from == "" || g.admitted[info.Incarnation()] {
		return nil
	}
	node, err := httpAddress(conn, info)
	if err == nil {
		err = f.probe(ctx, node, from)
	}
	g.admitted[info.Incarnation()] = err == nil
	return err
}

// checkRedis checks a Redis master. Redis has no lasting identity: a restart from an append-only file gives it a new
// run_id and replication id, exactly like an empty start. So where the ids prove nothing, its keys decide.
func (g *gate) checkRedis(ctx context.Context, conn *remote.Conn, info remote.Info) error {
	if err := checkMaster(info); err != nil || g.admitted[info.Incarnation()] {
		return err
	}
	if info["loading"] == "1" {
		return fmt.Errorf("%s is loading its data", g.master.Addr)
	}
	if !g.knownByIDs(info) {
		if err := g.checkKeys(ctx, conn, info); err != nil {
			if errors.Is(err, ErrSourceChanged) { // a replica may have taken over while this server restarted
				if next := g.run.successor(ctx, g.master); next != "" {
					return movedTo(next)
				}
			}
			return err
		}
	}
	g.admitted[info.Incarnation()] = true
	g.run.sameProcess(g.master, info["run_id"])
	return nil
}

// knownByIDs reports whether a server is the process that was followed, or has all changes that were received.
func (g *gate) knownByIDs(info remote.Info) bool {
	state, at := &g.run.config.State, g.master.changes.position()
	positions := append(slices.Collect(maps.Values(state.Positions)), at)
	if slices.ContainsFunc(positions, func(p Position) bool { return info.Continues(p.History, p.Offset) }) {
		return true
	}
	followed := g.followedProcess()
	if followed != info["run_id"] {
		return followed == "" && g.run.masters.onlyGrew(state) // slots were migrated to a new master
	}
	// The same process may have been a replica of another server meanwhile. That leaves a previous history.
	return info.PreviousHistory() == "" || at.History == "" || at.History == info["master_replid"]
}

// followedProcess returns the run_id that the master's address had when the run began, or "" for a new address.
func (g *gate) followedProcess() string {
	if state := &g.run.config.State; state.begun() {
		return state.Processes[g.master.Addr]
	}
	return g.master.info["run_id"]
}

// checkKeys returns [ErrSourceChanged] if a server lacks most of a sample of the keys that were copied from it, or if
// it reports a restart without any data. The latter holds even if clients have written the same keys again since.
func (g *gate) checkKeys(ctx context.Context, conn *remote.Conn, info remote.Info) error {
	r, sampled, missing := g.run, 0, 0
	for _, n := range r.config.Source.Databases() {
		keys, err := g.sample(ctx, n)
		if err != nil {
			return err
		}
		absent, err := countAbsent(ctx, conn, n, keys)
		if err != nil {
			return err
		}
		sampled, missing = sampled+len(keys), missing+absent
	}
	followed := g.followedProcess()
	switch {
	case sampled > 0 && followed != "" && followed != info["run_id"] && info.StartedEmpty():
		return sourceChanged("%s has restarted without its data", g.master.Addr)
	case 2*missing > sampled:
		return sourceChanged("%s has restarted or was replaced, and lacks %d of %d sampled keys that %s has",
			g.master.Addr, missing, sampled, r.config.Target.Name())
	}
	return conn.Select(ctx, 0)
}

// sample returns keys of the target that belong to a database of the master.
func (g *gate) sample(ctx context.Context, database int) (keys []string, err error) {
	r := g.run
	for key, err := range r.config.Target.Keys(ctx, r.databaseFor(database)) {
		if err != nil {
			return nil, fmt.Errorf("list the keys of %s: %w", r.config.Target.Name(), err)
		}
		if r.masters.of(key) != g.master {
			continue
		}
		if keys = append(keys, key); len(keys) == identitySample {
			break
		}
	}
	return keys, nil
}

// countAbsent returns how many keys a server lacks in a database. Keys for which it redirects are not counted.
func countAbsent(ctx context.Context, conn *remote.Conn, database int, keys []string) (absent int, err error) {
	if len(keys) == 0 {
		return 0, nil
	}
	if err := conn.Select(ctx, database); remote.IsRefusal(err) { // it has fewer databases
		return len(keys), nil
	} else if err != nil {
		return 0, err
	}
	for some := range slices.Chunk(keys, remote.ScanCount) {
		results, err := conn.Pipeline(ctx, false, remote.ForEach(some, "EXISTS")...)
		if err != nil {
			return 0, err
		}
		for _, exists := range results {
			if exists.Err != nil && !remote.IsRedirect(exists.Err) {
				return 0, fmt.Errorf("look up keys at the source: %w", exists.Err)
			}
			if exists.Err == nil && exists.Value.Int == 0 {
				absent++
			}
		}
	}
	return absent, nil
}

package keycopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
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

// gate checks the identity of one source master on each new connection. A connection never outlives the server process,
// so this protects every read. Otherwise a source that restarted empty would cause the deletion of all keys at the
// target.
type gate struct {
	run    *run
	master *master

	lock     chan struct{}   // a cancelable lock; held during a check, and guards the fields below
	admitted map[string]bool // see remote.Info.Incarnation
	changed  error           // final once set
}

// guardConnections installs an identity check ([gate]) on every new connection to a source master. So nothing is read
// from a server that has lost or replaced its data, which would delete or overwrite good keys at the target.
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

// admit returns an error unless the source server on a new connection still has the data that the target was copied
// from. Checks of one master run one at a time. [ErrSourceChanged] is final: all later connections get it too, even if
// clients refill the server.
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

// checkCluster checks that a node of a KataKV source belongs to the cluster that the target was copied from. With a CDC
// feed it probes the feed's position, which also reveals a rollback (another timeline), and caches success for each
// node process. Without a feed it compares only the cluster id.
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

// checkRedis checks that a Redis master still has the data that the target was copied from, and caches success for each
// incarnation of the server. Redis has no lasting identity: a restart from an append-only file gives it a new run_id
// and replication id, exactly like an empty start. So where the ids prove nothing, a sample of the target's keys is
// looked up in it.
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
	g.run.sameProcess(g.master, info["run_id"]) // resets the SCAN cursors if this is a new process
	return nil
}

// knownByIDs reports whether the ids in a Redis master's INFO prove that it is the expected source, so that no keys
// need to be sampled. They do if it was promoted or restarted with all changes up to a known position, or if it is the
// same process as before. A new master of a Redis Cluster that has only grown is accepted too.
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
	// The same process may have been a replica of another server meanwhile, which replaced its data. That leaves a
	// previous replication id.
	return info.PreviousHistory() == "" || at.History == "" || at.History == info["master_replid"]
}

// followedProcess returns the run_id that the master's address had when the run began, or "" for a new address.
func (g *gate) followedProcess() string {
	if state := &g.run.config.State; state.begun() {
		return state.Processes[g.master.Addr]
	}
	return g.master.info["run_id"]
}

// checkKeys decides whether a Redis whose ids prove nothing still has the source's data, by looking up a sample of the
// target's keys in it. It returns [ErrSourceChanged] if more than half are missing, or if the server reports a restart
// without any data. The latter holds even if clients have written the same keys again since.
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
	return conn.Select(ctx, 0) // as the caller of Dial expects
}

// sample returns up to identitySample keys of the target that were copied from one database of this gate's master.
// checkKeys looks them up at that master, to detect that it has lost its data.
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

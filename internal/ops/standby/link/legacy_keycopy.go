package link

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/keycopy"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// Below feature level 11, the key copy reads each key that the primary's change feed names. Nodes of earlier
// releases do the same, and share the state with this one during an upgrade.

// keyCopyInterval is how often the key copy's state is stored, and the feature levels are checked.
const keyCopyInterval = time.Second

var keyCopyKey = []byte("state")

// keyCopyState is the stored progress of the key copy, the replication method below feature level 11.
type keyCopyState struct {
	standby.Link
	// Until is by the standby's clock: all earlier writes of the primary are here. Zero: keys are still being copied.
	Until   time.Time     `json:"until,omitzero"`
	Problem string        `json:"problem,omitempty"`
	Import  keycopy.State `json:"import"`
}

func (s *keyCopyState) started() bool { return len(s.Import.Processes) > 0 }

// adopt returns the state from which the key copy (replication below feature level 11) continues under the current
// replication settings, link. The stored progress is valid only for the same link. A new primary or a new period as a
// standby starts from nothing. A resync copies all keys from whichever cluster answers now. After 'katakv recover',
// which may have lost writes, all keys are copied again from the same primary.
func (s *keyCopyState) adopt(link standby.Link) keyCopyState {
	next := keyCopyState{Link: link}
	switch {
	case s.Link == link:
		return *s
	case s.Follow != link.Follow || s.Since != link.Since: // clients may have written here: their keys must stay
	case link.Resync > s.Resync:
		next.Import = s.Import.Resync()
	default: // after 'katakv recover'
		next.Import = s.Import.Recopy()
	}
	return next
}

// origin converts the progress of the key copy (replication below feature level 11) into the starting point for
// replication by key patches, after an upgrade. Copied keys have other subkey names than the primary's, so all cursors
// are marked as lost, which forces a base copy. The cursors and the cluster id still ensure that this copy comes from
// the same primary, and that the primary was not rolled back. The standby's existing users count as its own, so that
// its clients keep their credentials.
func (s *keyCopyState) origin(m *placement.Map) (o standby.Origin) {
	if !s.started() {
		return o
	}
	o.OwnUsers = []string{katakv.DefaultUser}
	for i := range m.Users {
		o.OwnUsers = append(o.OwnUsers, m.Users[i].Name)
	}
	for _, stored := range s.Import.Positions { // there is one
		if position, cluster, ok := session.ParsePosition(stored.History); ok {
			o.Primary = cluster
			for _, shard := range slices.Sorted(maps.Keys(position)) {
				place := position[shard]
				o.Cursors = append(o.Cursors,
					standby.Cursor{Shard: shard, Next: place.Next, Timeline: place.Timeline, Lost: true})
			}
		}
	}
	return o
}

// runOnStateDB executes a command on the standby's internal database, which holds the replication state.
func (r *Replicator) runOnStateDB(ctx context.Context, name string, args ...[]byte) (command.Reply, error) {
	op := command.New(name, args...)
	op.DB = slot.Followed
	reply := r.Cluster(ctx).Ask([]command.Operation{op})[0]
	if reply.Err != nil {
		return reply, reply.Err
	}
	return reply, nil
}

func (r *Replicator) readKeyCopy(ctx context.Context, link standby.Link) (s keyCopyState, err error) {
	reply, err := r.runOnStateDB(ctx, "get", keyCopyKey)
	if err == nil && reply.Kind == command.ReplyBulk {
		err = json.Unmarshal(reply.Bulk, &s)
	}
	return s.adopt(link), err
}

// storeKeyCopy stores the key copy's progress, and ignores errors. Outdated progress does no harm: some changes are
// then copied twice.
func (r *Replicator) storeKeyCopy(ctx context.Context, s *keyCopyState) {
	if data, err := json.Marshal(s); err == nil {
		_, _ = r.runOnStateDB(ctx, "set", keyCopyKey, data)
	}
}

// awaitPatches blocks until both clusters have the feature level for replication by key patches, and returns the
// starting point for that. Meanwhile it replicates with the older method, which copies each changed key whole, so that
// the standby stays current during an upgrade. ready is false if the context has ended.
func (r *Replicator) awaitPatches(
	ctx context.Context, link standby.Link, followed placement.Followed,
) (origin standby.Origin, ready bool) {
	p := newPrimary(ctx, followed, r.config.Access)
	defer p.http.CloseIdleConnections()
	for first := true; first || clock.SleepUnless(ctx.Done(), retryPause); first = false {
		status, err := r.ReadStatus(ctx, link)
		if err != nil {
			continue
		}
		if status.Patches {
			return origin, true
		}
		// Nothing fences the key copy of the node that replicated before. Wait until its last writes have taken effect,
		// or they could overwrite newer values.
		if status.Started && !clock.SleepUnless(ctx.Done(), r.config.KeyCopyPause) {
			break
		}
		state, err := r.readKeyCopy(ctx, link)
		if err != nil {
			continue
		}
		// A key copy that has stopped because the primary's identity changed must not switch to patches. Their base
		// copy would replace the data before an operator has decided.
		switch supported, err := r.supportPatches(p); {
		case supported && state.Import.Stopped == "":
			return state.origin(r.config.Node.Map()), true
		case err != nil && !state.started():
			state.Problem = err.Error()
			r.storeKeyCopy(ctx, &state)
		default:
			r.copyKeys(ctx, followed, p, &state)
		}
	}
	return origin, false
}

// supportPatches reports whether both clusters have the feature level for key patches.
func (r *Replicator) supportPatches(p *primary) (bool, error) {
	if r.config.Node.Map().FeatureLevel < feature.PatchStandby {
		return false, nil
	}
	level, err := p.featureLevel()
	return err == nil && level >= feature.PatchStandby, err
}

// copyKeys runs the key copy, which replicates the primary below feature level 11 by reading each changed key. It
// returns when the copy fails, the context ends, or both clusters support key patches. One goroutine stores the
// progress periodically, so that another node can continue, and a second one polls the feature levels.
func (r *Replicator) copyKeys(ctx context.Context, followed placement.Followed, p *primary, from *keyCopyState) {
	var mu sync.Mutex
	state := *from
	// update changes state under the lock and returns a copy. With an empty change it only reads.
	update := func(change func()) keyCopyState {
		mu.Lock()
		defer mu.Unlock()
		change()
		return state
	}
	importing, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for clock.SleepUnless(importing.Done(), keyCopyInterval) {
			r.storeKeyCopy(importing, new(update(func() {})))
		}
	})
	running.Go(func() {
		for clock.SleepUnless(importing.Done(), keyCopyInterval) {
			if supported, _ := r.supportPatches(p); supported && update(func() {}).Import.Stopped == "" {
				stop()
			}
		}
	})
	copying, interrupt := context.WithCancelCause(importing)
	defer interrupt(nil)
	_, err := keycopy.Run(copying, keycopy.Config{
		Source: r.source(followed), Target: nodeTarget{keyTarget{r, from.Link, interrupt}},
		Database: remote.AllDatabases, Method: keycopy.MethodFeed, Rate: r.config.KeyCopyRate, State: from.Import,
		Save: func(s keycopy.State) error {
			update(func() { state.Import, state.Until = s, s.Until })
			return nil
		},
		OnProgress: func(p keycopy.Progress) { update(func() { state.Problem = p.Trouble }) },
		OnNote:     func(text string) { r.config.Logger.Info("replication from the primary cluster: " + text) },
	})
	if errors.Is(context.Cause(copying), errNoDocuments) {
		err = errNoDocuments
	}
	switch {
	case errors.Is(err, keycopy.ErrSourceChanged):
		r.config.Logger.Error("replication from the primary cluster has stopped. "+stoppedAdvice, "error", err)
		update(func() { state.Problem = err.Error() + ". " + stoppedAdvice })
		<-importing.Done() // no retry: the operator's decision changes the link, which ends this context
	case err != nil && importing.Err() == nil:
		r.config.Logger.Warn("replication from the primary cluster is interrupted, and will be retried", "error", err)
		update(func() { state.Problem = err.Error() })
		clock.SleepUnless(importing.Done(), 5*keyCopyInterval)
	}
	stop()
	running.Wait()
	r.storeKeyCopy(ctx, &state)
}

// source returns a primary as the key copy reads it.
func (r *Replicator) source(followed placement.Followed) remote.Server {
	source, options := remote.FromCluster(followed.Addrs), r.config.Access.options(followed)
	source.User, source.Password, source.TLS = options.User, options.Password, options.TLS
	return source
}

// keyTarget is the standby as the key copy writes to it.
type keyTarget struct {
	*Replicator
	link standby.Link
	// interrupt ends the key copy. If a write were only rejected, the copy would skip the key and report no problem.
	interrupt context.CancelCauseFunc
}

var errNoDocuments = katakv.Errorf(katakv.CodeTryAgain,
	"the primary has a JSON document, which needs feature level %d: finish upgrading the standby", feature.JSON)

var errLinkChanged = katakv.Errorf(katakv.CodeClosed, "the cluster is no longer a standby of that primary")

// Run implements [internalNode]. It executes the key copy's writes on the standby, and marks them as internal, so that
// the read-only cluster accepts them. It rejects them all if the replication settings have changed, as by a promotion.
// A JSON document that the standby's feature level cannot store ends the whole copy, so that the key is not silently
// skipped.
func (t keyTarget) Run(ctx context.Context, operations []command.Operation) []command.Reply {
	if t.Replicator.link() != t.link {
		return slices.Repeat([]command.Reply{command.ErrorReply(errLinkChanged)}, len(operations))
	}
	for i := range operations {
		if operations[i].FeatureLevel() >= feature.JSON && t.config.Node.Map().FeatureLevel < feature.JSON {
			t.interrupt(errNoDocuments)
			return slices.Repeat([]command.Reply{command.ErrorReply(errNoDocuments)}, len(operations))
		}
		operations[i].Internal = true
	}
	return t.config.Node.Ask(ctx, operations)
}

// LastSlot implements [internalNode].
func (t keyTarget) LastSlot(s katakv.Slot) katakv.Slot { return t.config.Node.LastSlot(s) }

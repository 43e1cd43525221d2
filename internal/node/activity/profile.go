package activity

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

// maxProfileKeys is how many keys of a command a HOTKEYS profile counts exactly. Of more it takes a sample.
const maxProfileKeys = 128

// ProfileOptions are the arguments of HOTKEYS START.
type ProfileOptions struct {
	CPU, Net bool
	Count    int
	Duration time.Duration // zero: until it is stopped
	// Sample says that one in so many commands is counted for its keys.
	Sample int64
	Slots  []katakv.Slot // ascending; empty: all
}

// Cost is the time and network traffic of some commands.
type Cost struct {
	Time  time.Duration
	Bytes int64
}

func (c *Cost) add(other Cost) { c.Time, c.Bytes = c.Time+other.Time, c.Bytes+other.Bytes }

// ProfileTotals describes a HOTKEYS profile, without its keys.
type ProfileTotals struct {
	Options ProfileOptions
	Active  bool
	Started time.Time
	Elapsed time.Duration
	// All covers all commands, Selected those in the selected slots, and Sampled the samples among these.
	All, Selected, Sampled Cost
	// KeyBytes is the sum of the bytes that were counted for keys.
	KeyBytes int64
	// UserCPU and SystemCPU are the CPU time of the processes during the profile.
	UserCPU, SystemCPU time.Duration
}

// Profile is the result of HOTKEYS GET: the costliest keys since HOTKEYS START.
type Profile struct {
	ProfileTotals
	// ByTime has nanoseconds, and ByBytes bytes, in descending order.
	ByTime, ByBytes []KeyAmount
}

// KeyAmount is a key's share of a [Cost].
type KeyAmount struct {
	Key    string
	Amount int64
}

// profileReport is a node's share of a profile.
type profileReport struct {
	ID              uint64
	Totals          ProfileTotals
	ByTime, ByBytes []row[key, bool]
}

// The errors of HOTKEYS, in Redis's words.
var (
	errStartWhileActive = errors.New("hotkey tracking session already in progress")
	errResetWhileActive = errors.New("hotkey tracking session in progress, stop tracking first")
)

// StartProfile replaces the stopped HOTKEYS profile by a new one.
func (h *Hub) StartProfile(ctx context.Context, scope Scope, options ProfileOptions) error {
	if h.anyActive(ctx, scope, queryProfile) {
		return errStartWhileActive
	}
	h.gather(ctx, scope, query{Kind: queryStartProfile, ID: h.queries.newID(), Options: options})
	return nil
}

// StopProfile stops the profile, and reports whether it was running.
func (h *Hub) StopProfile(ctx context.Context, scope Scope) bool {
	return h.anyActive(ctx, scope, queryStopProfile)
}

// ResetProfile discards the stopped profile.
func (h *Hub) ResetProfile(ctx context.Context, scope Scope) error {
	if h.anyActive(ctx, scope, queryResetProfile) {
		return errResetWhileActive
	}
	return nil
}

// anyActive sends a query, and reports whether it has found a running profile.
func (h *Hub) anyActive(ctx context.Context, scope Scope, kind QueryKind) bool {
	responses, _ := h.gather(ctx, scope, query{Kind: kind})
	return slices.ContainsFunc(responses, func(r *response) bool { return r.Session != nil && r.Session.Totals.Active })
}

// Profile answers HOTKEYS GET: it merges the nodes' shares of the latest HOTKEYS profile, and returns the top keys that
// the viewer may see. It returns nil if there is no profile. The highest id is the latest profile. A node that has
// missed its start may report an older one, which is ignored.
func (h *Hub) Profile(ctx context.Context, scope Scope, v Viewer) *Profile {
	responses, _ := h.gather(ctx, scope, query{Kind: queryProfile})
	var all *profileReport
	for _, r := range responses {
		switch s := r.Session; {
		case s == nil:
		case all == nil || s.ID > all.ID:
			all = s
		case s.ID == all.ID:
			all.merge(s)
		}
	}
	if all == nil {
		return nil
	}
	top := func(rows []row[key, bool]) (list []KeyAmount) {
		for _, r := range merged(len(rows), nil, rows) {
			if len(list) < all.Totals.Options.Count && sees(v, r.Key.Name) {
				list = append(list, KeyAmount{withEllipsis(r.Key.Name), r.Weight})
			}
		}
		return list
	}
	return &Profile{ProfileTotals: all.Totals, ByTime: top(all.ByTime), ByBytes: top(all.ByBytes)}
}

// merge adds another node's share of the same HOTKEYS profile to r. It sums the totals, but only concatenates the rows
// of keys: the caller combines those of the same key.
func (r *profileReport) merge(other *profileReport) {
	r.ByTime, r.ByBytes = append(r.ByTime, other.ByTime...), append(r.ByBytes, other.ByBytes...)
	t, o := &r.Totals, &other.Totals
	t.Active, t.UserCPU, t.SystemCPU = t.Active || o.Active, t.UserCPU+o.UserCPU, t.SystemCPU+o.SystemCPU
	t.KeyBytes += o.KeyBytes
	t.All.add(o.All)
	t.Selected.add(o.Selected)
	t.Sampled.add(o.Sampled)
}

// profiler holds this node's part of the latest HOTKEYS profile.
type profiler struct {
	listeners *atomic.Int32

	mu      sync.Mutex
	dice    Dice
	current *profile // nil: there is none
}

type profile struct {
	ProfileTotals
	id                         uint64
	userAtStart, systemAtStart time.Duration
	byTime, byBytes            table[key, bool]
}

// handle executes a HOTKEYS subcommand (start, stop, reset or get) on this node's share of the profile. It returns the
// profile as it was before, from which the requesting node learns whether one was running.
func (p *profiler) handle(now time.Time, q query) (before *profileReport) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c, active := p.current, p.activeLocked(now)
	if active {
		c.measure(now)
	}
	if c != nil {
		before = &profileReport{c.id, c.ProfileTotals, slices.Clone(c.byTime.rows), slices.Clone(c.byBytes.rows)}
	}
	switch {
	case q.Kind == queryStartProfile && (!active || q.ID > c.id): // of concurrent starts, the highest id wins
		if !active {
			p.listeners.Add(1)
		}
		p.current = &profile{id: q.ID, ProfileTotals: ProfileTotals{Options: q.Options, Active: true, Started: now}}
		p.current.userAtStart, p.current.systemAtStart = clock.CPUByMode()
	case q.Kind == queryStopProfile && active:
		p.stopLocked(now)
	case q.Kind == queryResetProfile && !active:
		p.current = nil
	}
	return before
}

// activeLocked stops a profile whose duration is over, and reports whether one is running.
func (p *profiler) activeLocked(now time.Time) bool {
	c := p.current
	if c != nil && c.Active && c.Options.Duration > 0 && now.Sub(c.Started) >= c.Options.Duration {
		p.stopLocked(c.Started.Add(c.Options.Duration))
	}
	return c != nil && c.Active
}

func (p *profiler) stopLocked(at time.Time) {
	p.current.measure(at)
	p.current.Active = false
	p.listeners.Add(-1)
}

func (c *profile) measure(now time.Time) {
	user, system := clock.CPUByMode()
	c.Elapsed, c.UserCPU, c.SystemCPU = now.Sub(c.Started), user-c.userAtStart, system-c.systemAtStart
}

// add counts executed commands in this node's HOTKEYS profile, if one is running and its duration is not over. p.dice
// supplies the random numbers for sampling.
func (p *profiler) add(now time.Time, commands []Command) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.activeLocked(now) {
		for i := range commands {
			p.current.add(&commands[i], &p.dice)
		}
	}
}

// add counts a command in a HOTKEYS profile: in the total of all commands, in that of the selected slots, and for its
// keys if it is sampled. As in Redis, its keys share its cost evenly, and commands without keys do not count.
func (c *profile) add(cmd *Command, dice *Dice) {
	op, cost := &cmd.Operation, Cost{cmd.Duration, cmd.bytes()}
	n := int64(op.NumKeys())
	if n == 0 {
		return
	}
	c.All.add(cost)
	if _, selected := slices.BinarySearch(c.Options.Slots, op.Slot()); !selected && len(c.Options.Slots) > 0 {
		return
	}
	c.Selected.add(cost)
	if c.Options.Sample > 1 && int64(dice.roll())%c.Options.Sample != 0 {
		return
	}
	c.Sampled.add(cost)
	for k, keys := range sampledKeys(op, maxProfileKeys, dice) {
		if c.Options.CPU {
			c.byTime.add(k, int64(cost.Time)*keys/n)
		}
		if c.Options.Net {
			c.KeyBytes += cost.Bytes * keys / n
			c.byBytes.add(k, cost.Bytes*keys/n)
		}
	}
}

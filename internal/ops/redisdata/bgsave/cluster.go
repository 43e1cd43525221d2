package bgsave

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// memberPatience is how long a member may give no report before a request fails. It covers a reconnection.
	memberPatience = 3 * time.Second
	// memberInterval is how often a member is asked while something waits for it.
	memberInterval = 25 * time.Millisecond
	// maxSavingMembers limits the members that write a snapshot at once. Each reads a stream from every leader. A node
	// sends at most four, and one is left for a backup.
	maxSavingMembers = 3
)

// Members are the nodes of a cluster.
type Members interface {
	// Nodes returns this node, and the others in ascending order.
	Nodes() (self katakv.NodeID, others []katakv.NodeID)
	// Ask returns the result of [Saver.Answer] on another node, or nil if that does not arrive promptly.
	Ask(ctx context.Context, node katakv.NodeID, request Request) *Report
}

// Cluster executes the commands of clients on the savers of all members. A client may reach any member through a shared
// name, and then copy the files of another. So a snapshot counts as complete only when all members have written it.
//
// Members are polled, and no saver waits for one with a higher id, so concurrent requests cannot deadlock.
type Cluster struct {
	// Local is this node's saver.
	Local   *Saver
	members Members

	mu sync.Mutex
	// known has the last report of each other member, or the one that is expected after a request.
	known map[katakv.NodeID]Report
	// lastSave is the last LASTSAVE that any member has given a client. No member's file was older then.
	lastSave time.Time
}

// NewCluster returns the cluster of a saver and the other members.
func NewCluster(local *Saver, members Members) *Cluster {
	return &Cluster{Local: local, members: members, known: map[katakv.NodeID]Report{}}
}

// Save is SAVE: it waits until the RDB file of each member has all writes so far.
func (c *Cluster) Save(ctx context.Context) error {
	return c.everywhere(ctx, Request{Action: actionSave})
}

// SetRewritePercentage sets auto-aof-rewrite-percentage, of which only zero has an effect. Scripts set it before they
// copy the AOF, so that its files stay the same. So each AOF is brought up to date, for which the call waits, and
// automatic snapshots are then suspended until another value is set.
func (c *Cluster) SetRewritePercentage(ctx context.Context, percent int64) error {
	return c.everywhere(ctx, Request{Action: actionPercentage, Percentage: percent})
}

// everywhere executes a request on all members, and waits for their snapshots, also if some fail.
func (c *Cluster) everywhere(ctx context.Context, request Request) error {
	var own *job
	tickets, err := c.distribute(ctx, request, func() { own = c.Local.queueAwaited(request) })
	for _, ticket := range tickets {
		err = cmp.Or(err, c.await(ctx, ticket, request.Action == actionSave))
	}
	return cmp.Or(own.wait(ctx), withAlternative(err))
}

// Background is BGSAVE, or with rewrite BGREWRITEAOF. waits is set if another requested snapshot comes first. If a
// member does not accept the request, that is an error, but the others still take their snapshots.
func (c *Cluster) Background(ctx context.Context, rewrite bool) (waits bool, err error) {
	err = c.Local.checkIdle(rewrite)
	if err != nil {
		return false, err
	}
	request := Request{Action: actionRewrite}
	if !rewrite {
		request = Request{Action: actionBackground, Hold: Hold{Saved: c.Status(ctx).Saved, Since: clock.Wall()}}
	}
	_, err = c.distribute(ctx, request, func() { waits = c.Local.queueBackground(rewrite, request.Hold) })
	return waits, withAlternative(err)
}

func withAlternative(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w. For a backup that does not need all nodes, use 'redis-cli --rdb' or 'katakv backup'", err)
}

// distribute sends a request to the other members, and calls local for this one. It returns the reports that have a
// ticket, and the first failure. It goes in the order of the ids, on which [Cluster.AwaitTurn] relies.
func (c *Cluster) distribute(ctx context.Context, request Request, local func()) (tickets []memberReport, err error) {
	self, others := c.members.Nodes()
	c.expect(request, others)
	position, _ := slices.BinarySearch(others, self)
	for _, node := range slices.Insert(slices.Clone(others), position, self) {
		if node == self {
			local()
			continue
		}
		report, failure := c.insist(ctx, node, request)
		err = cmp.Or(err, failureOf(node, textOf(failure)))
		if failure == nil && report.Ticket != 0 {
			tickets = append(tickets, memberReport{node, *report})
		}
	}
	return tickets, err
}

// insist repeats a request until a member gives a usable report, for at most memberPatience.
func (c *Cluster) insist(ctx context.Context, node katakv.NodeID, request Request) (report *Report, err error) {
	ctx, cancel := context.WithTimeout(ctx, memberPatience)
	defer cancel()
	clock.Poll(ctx, memberInterval, func() bool {
		report = c.members.Ask(ctx, node, request)
		err = report.usable()
		return err == nil || errors.Is(err, errOutdated)
	})
	return report, err
}

// await waits for the snapshot of a ticket. Its result is that of the RDB file if rdb is set, and else of the AOF.
func (c *Cluster) await(ctx context.Context, ticket memberReport, rdb bool) error {
	for {
		report, err := c.insist(ctx, ticket.node, Request{})
		switch {
		case err != nil:
			return failureOf(ticket.node, err.Error())
		case report.Run != ticket.Run:
			return failureOf(ticket.node, errRestart.Error())
		case report.Ended >= ticket.Ticket && rdb:
			return failureOf(ticket.node, report.Err)
		case report.Ended >= ticket.Ticket:
			return failureOf(ticket.node, report.RewriteErr)
		}
		if clock.Sleep(ctx, memberInterval) != nil {
			return errStopping
		}
	}
}

// Answer is [Saver.Answer] for a request that all other members get too.
func (c *Cluster) Answer(request Request) Report {
	if request.Action != actionReport {
		_, others := c.members.Nodes()
		c.expect(request, others)
	}
	c.noteLastSave(request.LastSave)
	return c.Local.Answer(request)
}

// noteLastSave notes a result of LASTSAVE, unless it is zero, and reports whether it differs from the one before.
func (c *Cluster) noteLastSave(saved time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	isNews := !saved.IsZero() && !saved.Equal(c.lastSave)
	if isNews {
		c.lastSave = saved
	}
	return isNews
}

// expect notes that members have got a request, so that their silence is not taken for its success.
func (c *Cluster) expect(request Request, nodes []katakv.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, node := range nodes {
		c.known[node] = c.known[node].expecting(request)
	}
}

// Status returns this node's status, with the time, progress and failures of all members. One that gives no report
// counts with its last one.
func (c *Cluster) Status(ctx context.Context) Status {
	self, others := c.members.Nodes()
	if len(others) == 0 {
		return c.Local.Status()
	}
	status := c.mergeAnswers(self, others, c.askAll(ctx, others, Request{}))
	// The others may have an older report of a member that fails next. Their LASTSAVE would then go back, and a script
	// would take that change for the success of its BGSAVE.
	isNews := c.noteLastSave(status.Saved)
	if isNews {
		c.askAll(ctx, others, Request{LastSave: status.Saved})
	}
	return status
}

// mergeAnswers returns the status of the cluster, given the answers of the other members.
func (c *Cluster) mergeAnswers(self katakv.NodeID, others []katakv.NodeID, answers []*Report) Status {
	reports := []memberReport{{self, c.Local.Answer(Request{})}}
	status, firstSaved := c.Local.Status(), c.Local.savedAtStart()
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, node := range others {
		report := c.known[node]
		err := answers[i].usable()
		if err == nil {
			report = *answers[i]
			c.known[node] = report
		} else {
			report = report.unanswered(err)
		}
		if report.Saved.IsZero() { // nothing is known, so LASTSAVE stays as it was
			report.Saved = firstSaved
		}
		isOutdated := err != nil && report.Saved.Before(c.lastSave)
		if isOutdated {
			report.Saved = c.lastSave
		}
		if report.Role != RoleNoFiles {
			reports = append(reports, memberReport{node, report})
		}
	}
	return merge(status, reports)
}

func (c *Cluster) askAll(ctx context.Context, nodes []katakv.NodeID, request Request) []*Report {
	reports := make([]*Report, len(nodes))
	var group sync.WaitGroup
	for i, node := range nodes {
		group.Go(func() { reports[i] = c.members.Ask(ctx, node, request) })
	}
	group.Wait()
	return reports
}

// AwaitTurn waits until fewer than maxSavingMembers members with lower ids have a snapshot running or queued.
func (c *Cluster) AwaitTurn(ctx context.Context) {
	self, others := c.members.Nodes()
	position, _ := slices.BinarySearch(others, self)
	if position < maxSavingMembers {
		return
	}
	isIdle := func(r *Report) bool { return r == nil || !r.Saving && !r.Rewriting }
	clock.Poll(ctx, memberInterval, func() bool {
		busy := slices.DeleteFunc(c.askAll(ctx, others[:position], Request{}), isIdle)
		return len(busy) < maxSavingMembers
	})
}

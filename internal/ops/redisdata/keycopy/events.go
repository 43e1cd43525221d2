package keycopy

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
)

const (
	// eventsPattern is for the channels that have a message for each event of a key, and keyspacePrefix begins them.
	eventsPattern  = keyspacePrefix + "*__:*"
	keyspacePrefix = "__keyspace@"
	// eventClasses are the letters of notify-keyspace-events for all changes, and allEvents stands for them and more.
	eventClasses, allEvents = "g$lshzxet", "A"
	// moduleEvents is the letter for changes of JSON documents.
	moduleEvents = "d"
)

// events is the [changeSource] that subscribes to a master's keyspace notifications. Redis does not resend missed
// notifications, so all keys are copied again after each broken connection. FLUSHDB, FLUSHALL and SWAPDB send none, and
// are detected by the master's command statistics.
type events struct {
	noChanges  // events have no positions
	run        *run
	master     *master
	subscribed bool          // there was a subscription before; belongs to follow
	moved      chan struct{} // wakes catchUp, which only the holder of run.settling calls
	flushes    int64         // how often databases were emptied or swapped; guarded by run.settling

	mu struct {
		sync.Mutex
		conn   net.Conn // nil while there is none
		asked  int64    // number of the latest PING
		echoed int64    // number of the latest PING that was answered
	}
}

func newEvents(r *run, m *master) *events {
	return &events{run: r, master: m, moved: make(chan struct{}, 1), flushes: -1}
}

// follow implements [changeSource]: it subscribes to the source's keyspace notifications, and resubscribes after
// each error, until the import ends.
func (e *events) follow(ctx context.Context, started func()) error {
	if err := e.run.retry(ctx, func() error { return e.checkSetting(ctx) }); err != nil {
		return err
	}
	for {
		err := e.master.Listen(ctx, "PSUBSCRIBE", eventsPattern, func(conn net.Conn, reply resp.Value) error {
			return e.receive(ctx, conn, reply, started)
		})
		e.use(nil)
		if err := e.run.awaitRetry(ctx, err, time.Second); err != nil {
			return err
		}
	}
}

// checkSetting returns a permanent error if the master's notify-keyspace-events omits some changes of keys, which the
// import would then miss. It only warns if the setting cannot be read, or lacks just the events of JSON documents. In
// the latter case the import fails later, if it meets a document.
func (e *events) checkSetting(ctx context.Context) error {
	conn, err := e.master.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	reply, err := conn.Do(ctx, "CONFIG", "GET", "notify-keyspace-events")
	if remote.IsReply(err) || err == nil && len(reply.Elems) < 2 {
		e.run.config.OnNote(
			"cannot read the source's notify-keyspace-events: make sure that it includes KA")
		return nil
	}
	if err != nil {
		return err
	}
	if now := reply.Elems[1].Text(); !sendsAll(now) {
		return remote.Permanentf("%s does not send the required keyspace notifications: set notify-keyspace-events "+
			"to KA%s, for example with CONFIG SET", e.master.Addr, strings.Trim(now, "KA"+eventClasses))
	}
	if strings.ContainsAny(reply.Elems[1].Text(), allEvents+moduleEvents) {
		return nil
	}
	e.run.lacksModuleEvents.Store(true)
	if probe, _ := conn.Do(ctx, dump.Modules[rdb.DocumentModule].Probe()...); !dump.LacksModule(probe) {
		e.run.config.OnNote(errNoModuleEvents.Error())
	}
	return nil
}

// errNoModuleEvents is only a warning as long as no document is found.
var errNoModuleEvents = remote.Permanentf("the source sends no keyspace notifications for JSON documents, so their " +
	"changes would be lost: add A to its notify-keyspace-events")

// sendsAll reports whether a value of notify-keyspace-events covers all changes of keys.
func sendsAll(setting string) bool {
	if !strings.Contains(setting, "K") {
		return false
	}
	for _, class := range eventClasses {
		if !strings.ContainsRune(setting, class) && !strings.Contains(setting, allEvents) {
			return false
		}
	}
	return true
}

// receive handles one message on the subscription to a master's keyspace notifications. A notification queues its key
// for copying. The confirmation of the subscription calls started, and after a reconnect schedules a full copy, since
// notifications were lost meanwhile. A pong wakes catchUp, which sent the numbered PING.
func (e *events) receive(ctx context.Context, conn net.Conn, reply resp.Value, started func()) error {
	if len(reply.Elems) == 0 {
		return nil
	}
	switch string(reply.Elems[0].Bytes) {
	case "psubscribe":
		e.use(conn)
		if e.subscribed {
			e.run.recopyAll("events of the source were missed")
		}
		e.subscribed = true
		started()
	case "pong":
		n, _ := strconv.ParseInt(string(reply.Elems[1].Bytes), 10, 64)
		e.mu.Lock()
		defer e.mu.Unlock()
		e.mu.echoed = n
		signal(e.moved)
	case "pmessage":
		channel := strings.TrimPrefix(string(reply.Elems[2].Bytes), keyspacePrefix)
		digits, key, _ := strings.Cut(channel, "__:")
		database, err := strconv.Atoi(digits)
		if err != nil || !e.run.config.Source.Includes(database) {
			return nil
		}
		return e.run.queue.add(ctx, Key{database, key}, taskChanged)
	}
	return nil
}

// use sets the subscribed connection on which catchUp sends its PING; nil while it is broken.
func (e *events) use(conn net.Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.conn = conn
	signal(e.moved)
}

// catchUp implements [changeSource]: it returns once the keys of all earlier keyspace notifications are queued.
// Notifications have no offsets, so it sends a numbered PING on the subscribed connection as a barrier. The reply
// arrives after every notification that the source had sent before.
func (e *events) catchUp(ctx context.Context) error {
	if err := e.checkFlushes(ctx); err != nil {
		return err
	}
	e.mu.Lock()
	e.mu.asked++
	conn, asked := e.mu.conn, e.mu.asked
	e.mu.Unlock()
	if conn == nil {
		return errUnsubscribed
	}
	if _, err := conn.Write(resp.AppendCommandStrings(nil, "PING", strconv.FormatInt(asked, 10))); err != nil {
		return err
	}
	for {
		e.mu.Lock()
		answered, broken := e.mu.echoed >= asked, e.mu.conn != conn
		e.mu.Unlock()
		switch {
		case answered:
			return nil
		case broken:
			return errUnsubscribed
		}
		select {
		case <-e.moved:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

var errUnsubscribed = errors.New("the subscription to the source's events is broken")

// checkFlushes detects FLUSHALL, FLUSHDB and SWAPDB at the source, which send no keyspace notifications. If their call
// counts in INFO commandstats have changed since the last check, it schedules a new copy of all databases. It returns
// errMoved if the master has become a replica.
func (e *events) checkFlushes(ctx context.Context) error {
	conn, err := e.master.Dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	reply, err := conn.Do(ctx, "INFO", "replication")
	if err != nil {
		return err
	}
	if err := checkMaster(remote.ParseInfo(reply.Text())); err != nil {
		return err
	}
	if reply, err = conn.Do(ctx, "INFO", "commandstats"); err != nil {
		return err
	}
	stats := remote.ParseInfo(reply.Text())
	calls := stats.Calls("flushall") + stats.Calls("flushdb") + stats.Calls("swapdb")
	if e.flushes >= 0 && calls != e.flushes { // negative before the first check
		if err := e.run.recopyDatabases(ctx, []int{remote.AllDatabases}); err != nil {
			return err
		}
	}
	e.flushes = calls
	return nil
}

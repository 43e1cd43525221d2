package sentinel

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// monitorInterval is how often the monitor looks for changes of which the node gives no signal, such as a new sentinel.
const monitorInterval = time.Second

// dismissDelay is how long a former master keeps its clients, so that all sentinels know the new one when they ask.
const dismissDelay = 500 * time.Millisecond

// event is a message on one of Sentinel's channels.
type event struct{ channel, message string }

// monitor runs until Stop, and publishes changes of the cluster as Sentinel events. published is the view to compare
// with first. It also makes the clients of the plain port look for another master: it disconnects them while this node
// is isolated, dismisses them shortly after the node has lost the master role, and arms the watchdog that kills a hung
// master.
func (s *Server) monitor(published *view) {
	ticks := clock.NewTicker(monitorInterval)
	defer ticks.Stop()
	dog := watchdog{timeout: s.config.Watchdog, logger: s.config.Logger, deadlines: s.config.WatchdogDeadlines}
	defer dog.reset(false)
	var demoted <-chan time.Time
	hadClients, wasMaster, wasIsolated := false, false, published.isolated()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.config.Backend.MembersChanged():
		case <-ticks.C:
		case <-demoted:
			if !wasMaster && !published.leaving { // a shutdown dismisses clients after its own delay
				s.group.Go(s.config.DismissClients)
			}
		}
		isMaster := s.config.Backend.ServesSentinelClients()
		// Clients may return to a former master without asking a sentinel. electable is set once a client may choose
		// this node although it was never the master.
		hadClients = hadClients || isMaster || s.electable.Load()
		if !hadClients && s.config.Listener == nil {
			continue
		}
		v := s.view()
		if s.config.Listener == nil && len(v.others) == 0 { // Sentinel was turned off
			hadClients, isMaster = false, false
		}
		if hadClients && (wasMaster && !isMaster || v.standby && !published.standby) {
			demoted = clock.After(dismissDelay)
		}
		// Let the watchdog kill this node only if the sentinels and all shards would keep their quorums.
		dog.reset(isMaster && s.dispensable(v))
		if v.isolated() && hadClients && s.config.DisconnectClients != nil {
			if !wasIsolated {
				s.config.Logger.Warn("this node cannot reach a majority: closing the connections of its plain port, " +
					"so that Sentinel clients look for another master")
			}
			s.config.DisconnectClients()
		}
		s.publish(changes(s.config.MasterName, published, v), v.abstains())
		published, wasMaster, wasIsolated = v, isMaster, v.isolated()
	}
}

// publish queues events for all subscribers, and disconnects those whose queue is full. If abstains is set, this
// sentinel's view cannot be trusted: all subscribers are disconnected, so that they try another sentinel.
func (s *Server) publish(events []event, abstains bool) {
	if len(events) == 0 && !abstains {
		return
	}
	for _, c := range s.connections() {
		if c.subscribed.Load() && (abstains || !c.offer(events)) {
			c.abort()
		}
	}
}

// changes returns the pub/sub events that a Redis Sentinel would publish for the difference between two views of the
// cluster: a new master, new sentinels, and instances that went down (+sdown) or came back (-sdown). name is the
// master's name.
func changes(name string, before, now *view) (events []event) {
	if before.master.id == "" {
		return nil // the node had no cluster
	}
	add := func(channel, format string, args ...any) {
		events = append(events, event{channel, fmt.Sprintf(format, args...)})
	}
	old, master := before.master, name+" "+now.master.words()
	switch {
	case old.address() != now.master.address():
		add("+new-epoch", "%d", uint64(now.epoch))
		add("+switch-master", "%s %s %s", name, old.words(), now.master.words())
		// The old master is not available as a replica. node-redis needs this event: it misses +switch-master.
		add("+sdown", "slave %s %s @ %s", old.address(), old.words(), master)
	case old.down != now.master.down:
		add(downChannel(now.master), "master %s", master)
	}
	for _, other := range now.others {
		at := slices.IndexFunc(before.others, func(i instance) bool { return i.id == other.id })
		switch {
		case at < 0 || before.others[at].address() != other.address():
			add("+sentinel", "sentinel %s %s @ %s", other.id, other.words(), master)
		case before.others[at].down != other.down:
			add(downChannel(other), "sentinel %s %s @ %s", other.id, other.words(), master)
		}
	}
	return events
}

func downChannel(i instance) string {
	if i.down {
		return "+sdown"
	}
	return "-sdown"
}

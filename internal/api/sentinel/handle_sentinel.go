package sentinel

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/syntax"
)

// currentView returns the cluster's state for a reply about the master, and records that the cluster has Sentinel
// clients. It returns nil if this sentinel cannot name a master. It has then marked the connection for closing,
// so that the client tries another sentinel.
func (c *conn) currentView() *view {
	v := c.server.view()
	if v.abstains() {
		c.closing = true
		return nil
	}
	c.server.config.Backend.MarkSentinelUsed()
	return v
}

// checkName writes an error and returns false unless name is the master's.
func (c *conn) checkName(name string) bool {
	if name != c.server.config.MasterName {
		c.fail("No such master with that name")
		return false
	}
	return true
}

// viewOf is currentView for a command that names the master.
func (c *conn) viewOf(name string) *view {
	if !c.checkName(name) {
		return nil
	}
	return c.currentView()
}

// masterAddress answers SENTINEL GET-MASTER-ADDR-BY-NAME with the host and port of the master. An unknown name gets a
// null reply, which in RESP2 is a null array.
func (c *conn) masterAddress(args []string) {
	switch v := c.currentView(); {
	case v == nil:
	case args[0] == c.server.config.MasterName:
		c.w.StringArray(v.master.host, v.master.port)
	case c.w.Protocol() == resp.Protocol2:
		c.w.Raw([]byte("*-1\r\n"))
	default:
		c.w.Null()
	}
}

func (c *conn) master(args []string) {
	if v := c.viewOf(args[0]); v != nil {
		c.describeMaster(v)
	}
}

func (c *conn) masters([]string) {
	if v := c.currentView(); v != nil {
		c.w.ArrayHeader(1)
		c.describeMaster(v)
	}
}

// sentinels answers SENTINEL SENTINELS name with the sentinels of the other nodes, so that clients can discover them.
func (c *conn) sentinels(args []string) {
	if v := c.viewOf(args[0]); v != nil {
		c.w.ArrayHeader(len(v.others))
		for _, other := range v.others {
			c.describeSentinel(other)
		}
	}
}

func (c *conn) myID([]string) { c.w.Strings(c.server.view().id) }

// checkQuorum answers SENTINEL CKQUORUM: whether a failover is possible. It counts nodes instead of sentinels, because
// nodes without a Sentinel port take part in a failover too.
func (c *conn) checkQuorum(args []string) {
	switch v := c.server.view(); {
	case !c.checkName(args[0]):
	case v.reachable < v.quorum:
		c.w.Error(fmt.Sprintf("NOQUORUM %d usable Sentinels. A failover needs %d nodes", v.reachable, v.quorum))
	case v.standby:
		c.fail("this cluster is a standby and has no master: ask the primary's sentinels, or run 'katakv promote'")
	default:
		c.w.SimpleString(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached",
			v.reachable))
	}
}

// probeTimeout is how long a candidate for a manual failover may take to answer.
const probeTimeout = time.Second

// planFailover returns the change of the cluster map that makes the best candidate the Sentinel master, or nil if there
// is none. Each candidate is probed, and skipped unless it responds: failure detection may not have noticed a recent
// crash yet.
func (s *Server) planFailover() *placement.SetMaster {
	m, reports := s.config.Backend.Members()
	for {
		change := affinity.Failover(m, reports)
		if change == nil || s.responds(change.Node) {
			return change
		}
		reports = slices.DeleteFunc(reports, func(r affinity.Report) bool { return r.Node == change.Node })
	}
}

func (s *Server) responds(node katakv.NodeID) bool {
	ctx, cancel := context.WithTimeout(s.ctx, probeTimeout)
	defer cancel()
	return s.config.Backend.Responds(ctx, node)
}

// failover answers SENTINEL FAILOVER: it makes another node the master by changing the cluster map.
func (c *conn) failover(args []string) {
	if c.viewOf(args[0]) == nil {
		return
	}
	backend := c.server.config.Backend
	change := c.server.planFailover()
	if change == nil {
		c.w.Error("NOGOODSLAVE No suitable replica to promote")
	} else if err := backend.Change(c.server.ctx, placement.Change{SetMaster: change}); err != nil {
		c.fail("%v", err)
	} else {
		c.ok()
	}
}

// reset returns the number of masters that match a pattern. There is no state to forget: all comes from the cluster.
func (c *conn) reset(args []string) {
	if syntax.Matches([]byte(args[0]), []byte(c.server.config.MasterName)) {
		c.w.Int(1)
	} else {
		c.w.Int(0)
	}
}

func (c *conn) refuseConfiguration([]string) {
	c.fail("this sentinel monitors its own KataKV cluster and is configured by the settings of 'katakv serve'")
}

func (c *conn) help([]string) {
	c.w.StringArray(
		"SENTINEL GET-MASTER-ADDR-BY-NAME <name>: host and port of the master",
		"SENTINEL MASTER <name>, SENTINEL MASTERS: state of the master",
		"SENTINEL SENTINELS <name>: the sentinels of the other nodes",
		"SENTINEL REPLICAS <name>: empty, except for StackExchange.Redis",
		"SENTINEL CKQUORUM <name>: whether this node can reach a majority",
		"SENTINEL FAILOVER <name>: make another node the master",
		"SENTINEL MYID: the id of this sentinel",
	)
}

package sentinel

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/raft/liveness"
)

// describe writes the fields of an instance, in Redis's order: Predis reads them by position. The fields about Redis
// Sentinel's own links and pings have no counterpart here, and are constant.
func (c *conn) describe(i instance, name, flags string, more ...string) {
	fields := append([]string{
		"name", name, "ip", i.host, "port", i.port, "runid", i.id, "flags", flags,
		"link-pending-commands", "0", "link-refcount", "1",
		"last-ping-sent", "0", "last-ok-ping-reply", "0", "last-ping-reply", "0",
		"down-after-milliseconds", fmt.Sprint(liveness.DefaultTimeout.Milliseconds()),
	}, more...)
	c.w.MapHeader(len(fields) / 2)
	c.w.Strings(fields...)
}

// describeMaster writes the master's entry in the reply to SENTINEL MASTER or MASTERS. The flags s_down and o_down
// (subjectively and objectively down) are always set together, because these sentinels hold no vote of their own.
func (c *conn) describeMaster(v *view) {
	flags := "master"
	if v.master.down {
		flags = "s_down,o_down,master"
	}
	c.describe(v.master, c.server.config.MasterName, flags,
		"info-refresh", "0", "role-reported", "master", "role-reported-time", "0",
		"config-epoch", fmt.Sprint(uint64(v.epoch)), "num-slaves", "0",
		"num-other-sentinels", strconv.Itoa(len(v.others)), "quorum", strconv.Itoa(v.quorum),
		"failover-timeout", fmt.Sprint(katakv.DefaultRequestTimeout.Milliseconds()), "parallel-syncs", "1")
}

func (c *conn) describeSentinel(i instance) {
	flags := "sentinel"
	if i.down {
		flags = "s_down,sentinel,disconnected"
	}
	c.describe(i, i.id, flags, "last-hello-message", "0", "voted-leader", "?", "voted-leader-epoch", "0")
}

// describeReplica writes a node's entry in the reply to SENTINEL REPLICAS. Its role-reported is master, because every
// node's plain port accepts writes.
func (c *conn) describeReplica(i, master instance) {
	flags, link := "slave", "ok"
	if i.down {
		flags, link = "s_down,slave,disconnected", "err"
	}
	c.describe(i, i.address(), flags,
		"info-refresh", "0", "role-reported", "master", "role-reported-time", "0", "master-link-down-time", "0",
		"master-link-status", link, "master-host", master.host, "master-port", master.port)
}

func (c *conn) role([]string) {
	c.w.ArrayHeader(2)
	c.w.Strings("sentinel")
	c.w.StringArray(c.server.config.MasterName)
}

// info answers INFO [section ...] with the sections of a Redis Sentinel: Server, Clients and Sentinel. The master's
// status is odown (objectively down) whenever this sentinel cannot name a usable master.
func (c *conn) info(args []string) {
	s, v := c.server, c.server.view()
	_, port, _ := net.SplitHostPort(c.net.LocalAddr().String())
	status := "ok"
	if v.master.down || v.abstains() {
		status = "odown"
	}
	var sections []string
	add := func(name string, lines ...string) {
		selectors := []string{strings.ToLower(name), "default", "all", "everything"}
		selects := func(arg string) bool { return slices.Contains(selectors, strings.ToLower(arg)) }
		if len(args) == 0 || slices.ContainsFunc(args, selects) {
			sections = append(sections, "# "+name+"\r\n"+strings.Join(lines, "\r\n")+"\r\n")
		}
	}
	add("Server", "redis_version:"+s.config.RedisVersion, "redis_mode:sentinel", "run_id:"+v.id, "tcp_port:"+port,
		fmt.Sprintf("uptime_in_seconds:%.0f", (clock.Monotonic()-s.started).Seconds()))
	add("Clients", fmt.Sprint("connected_clients:", len(s.connections())),
		fmt.Sprint("maxclients:", s.config.MaxConnections.Load()))
	add("Sentinel", "sentinel_masters:1", "sentinel_tilt:0", "sentinel_tilt_since_seconds:-1",
		"sentinel_running_scripts:0", "sentinel_scripts_queue_length:0", "sentinel_simulate_failure_flags:0",
		fmt.Sprintf("master0:name=%s,status=%s,address=%s,slaves=0,sentinels=%d",
			s.config.MasterName, status, v.master.address(), len(v.others)+1))
	c.w.Strings(strings.Join(sections, "\r\n")) // not a verbatim string, unlike that of a Redis server
}

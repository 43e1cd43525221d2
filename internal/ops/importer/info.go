package importer

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// ClusterIDField is the field of INFO in which a KataKV node reports the id of its cluster.
const ClusterIDField = "katakv_cluster_id"

// serverInfo is what a server says about itself in INFO.
type serverInfo map[string]string

// readInfo reads INFO, whose lines are "name:value".
func (c *sourceConn) readInfo(ctx context.Context) (serverInfo, error) {
	reply, err := c.Do(ctx, "INFO")
	if err != nil {
		return nil, fmt.Errorf("read INFO of %s: %w", c.Addr(), err)
	}
	return parseInfo(reply.Text()), nil
}

// readInfo reads INFO on a new connection.
func (s *Source) readInfo(ctx context.Context) (serverInfo, error) {
	reply, err := s.Do(ctx, "INFO")
	return parseInfo(reply.Text()), err
}

// peer is another server of the source's replication group.
type peer struct {
	addr string
	info serverInfo
	err  error // why there is no info
}

// inspect reads the INFO of servers, all at once.
func (s *Source) inspect(ctx context.Context, addrs []string) []peer {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	peers := make([]peer, len(addrs))
	var group sync.WaitGroup
	for i, addr := range addrs {
		group.Go(func() {
			info, err := new(s.at(addr)).readInfo(ctx)
			peers[i] = peer{addr, info, err}
		})
	}
	group.Wait()
	return peers
}

// parseInfo parses a reply to INFO.
func parseInfo(text string) serverInfo {
	info := serverInfo{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ":"); ok {
			info[name] = value
		}
	}
	if info.isKataKV() { // cursors of SCAN hold at any node
		info["node_run_id"], info["run_id"] = info["run_id"], "katakv"
	}
	return info
}

// number returns a field as a number, or 0.
func (i serverInfo) number(name string) int64 {
	n, _ := strconv.ParseInt(i[name], 10, 64)
	return n
}

// isKataKV reports whether the server is a KataKV node.
func (i serverInfo) isKataKV() bool { return i["katakv_version"] != "" }

// incarnation changes whenever a server may have got other data: by a restart, or by a time as a replica.
func (i serverInfo) incarnation() string {
	return i["run_id"] + i["node_run_id"] + "/" + i.previousHistory()
}

// previousHistory returns the replication id that a server had before it was promoted or loaded a snapshot, or "".
func (i serverInfo) previousHistory() string {
	if id := i["master_replid2"]; strings.Trim(id, "0") != "" {
		return id
	}
	return ""
}

// continues reports whether a server that was promoted or restarted has all changes up to a position.
func (i serverInfo) continues(history string, offset int64) bool {
	return history != "" && history == i.previousHistory() && offset < i.number("second_repl_offset")
}

// startedEmpty reports whether a master says that it has loaded no data. Redis reports that since version 7.0, and not
// for an append-only file.
func (i serverInfo) startedEmpty() bool {
	return i["rdb_last_load_keys_loaded"] == "0" && i["aof_enabled"] == "0" && i.previousHistory() == ""
}

// shares reports whether a replication id is a server's current or previous one.
func (i serverInfo) shares(history string) bool {
	return history != "" && (history == i["master_replid"] || history == i.previousHistory())
}

// related reports whether two servers have a common replication history.
func (i serverInfo) related(other serverInfo) bool {
	return other.shares(i["master_replid"]) || other.shares(i.previousHistory())
}

// promotedFrom reports whether a server is a master that has branched off another one's history.
func (i serverInfo) promotedFrom(master serverInfo) bool {
	return i["role"] == "master" && i["run_id"] != master["run_id"] && master.shares(i.previousHistory())
}

// wroteSincePromotion reports whether a former replica has accepted writes as a master.
func (i serverInfo) wroteSincePromotion() bool {
	return i.number("master_repl_offset") >= i.number("second_repl_offset")
}

// replicas returns the addresses of the attached replicas, from lines such as slave0:ip=10.0.0.2,port=6379.
// Imports and other tools that report no port are left out.
func (i serverInfo) replicas() (addrs []string) {
	for n := range i.number("connected_slaves") {
		if fields := i.values(fmt.Sprint("slave", n)); fields.number("port") != 0 {
			addrs = append(addrs, net.JoinHostPort(fields["ip"], fields["port"]))
		}
	}
	return addrs
}

// calls returns how often a command was called, from a line such as cmdstat_config|get:calls=2,usec=40.
func (i serverInfo) calls(command string) int64 {
	return i.values("cmdstat_" + command).number("calls")
}

// values parses a field of the form a=1,b=2.
func (i serverInfo) values(field string) serverInfo {
	values := serverInfo{}
	for pair := range strings.SplitSeq(i[field], ",") {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}
	return values
}

// name returns the kind of server and its version.
func (i serverInfo) name() string {
	if version := i["valkey_version"]; version != "" {
		return "Valkey " + version
	}
	return "Redis " + i["redis_version"]
}

// atLeast reports whether the server has the commands of a version of Redis. Valkey has those of Redis 7.2.
func (i serverInfo) atLeast(major, minor int) bool {
	var has [2]int
	for at, part := range strings.SplitN(i["redis_version"], ".", 3)[:] {
		if at < len(has) {
			has[at], _ = strconv.Atoi(part)
		}
	}
	return has[0] > major || has[0] == major && has[1] >= minor
}

// Database is a database of the source that has keys.
type Database struct {
	Number int   `json:"number"`
	Keys   int64 `json:"keys"`
}

// databases returns the databases that have keys, from lines such as db0:keys=12,expires=3,avg_ttl=0.
func (i serverInfo) databases() []Database {
	var found []Database
	for name := range i {
		digits, ok := strings.CutPrefix(name, "db")
		number, err := strconv.Atoi(digits)
		if keys := i.values(name).number("keys"); ok && err == nil && keys > 0 {
			found = append(found, Database{Number: number, Keys: keys})
		}
	}
	slices.SortFunc(found, func(a, b Database) int { return a.Number - b.Number })
	return found
}

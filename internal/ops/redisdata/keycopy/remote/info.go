package remote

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

// Info is what a server says about itself in INFO.
type Info map[string]string

// ReadInfo reads INFO, whose lines are "name:value".
func (c *Conn) ReadInfo(ctx context.Context) (Info, error) {
	reply, err := c.Do(ctx, "INFO")
	if err != nil {
		return nil, fmt.Errorf("read INFO of %s: %w", c.Addr(), err)
	}
	return ParseInfo(reply.Text()), nil
}

// ReadInfo reads INFO on a new connection.
func (s *Server) ReadInfo(ctx context.Context) (Info, error) {
	reply, err := s.Do(ctx, "INFO")
	return ParseInfo(reply.Text()), err
}

// DialWithInfo opens a connection, which the caller closes, and reads the server's INFO on it.
func (s *Server) DialWithInfo(ctx context.Context) (*Conn, Info, error) {
	conn, err := s.Dial(ctx)
	if err != nil {
		return nil, nil, err
	}
	info, err := conn.ReadInfo(ctx)
	if err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	return conn, info, nil
}

// Peer is another server of the source's replication group.
type Peer struct {
	Addr string
	Info Info
	Err  error // why there is no info
}

// Inspect reads the INFO of the servers at addrs in parallel, with the credentials of s, and returns a result for each
// in order. All share one NodeTimeout, so that unreachable servers do not delay a failover check for long.
func (s *Server) Inspect(ctx context.Context, addrs []string) []Peer {
	ctx, cancel := context.WithTimeout(ctx, NodeTimeout)
	defer cancel()
	peers := make([]Peer, len(addrs))
	var group sync.WaitGroup
	for i, addr := range addrs {
		group.Go(func() {
			info, err := new(s.At(addr)).ReadInfo(ctx)
			peers[i] = Peer{addr, info, err}
		})
	}
	group.Wait()
	return peers
}

// ParseInfo parses a reply to INFO into its fields. For a KataKV node it moves run_id to node_run_id, and sets run_id
// to a constant. Callers discard their SCAN cursors when run_id changes, but a cluster's cursors are valid at any node.
func ParseInfo(text string) Info {
	info := Info{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimRight(line, "\r\n"), ":"); ok {
			info[name] = value
		}
	}
	if info.IsKataKV() {
		info["node_run_id"], info["run_id"] = info["run_id"], "katakv"
	}
	return info
}

// Number returns a field as a number, or 0.
func (i Info) Number(name string) int64 {
	n, _ := strconv.ParseInt(i[name], 10, 64)
	return n
}

// IsKataKV reports whether the server is a KataKV node.
func (i Info) IsKataKV() bool { return i["katakv_version"] != "" }

// Incarnation returns an id that changes whenever a server's data may have been replaced: by a restart, or by a period
// as a replica.
func (i Info) Incarnation() string {
	return i["run_id"] + i["node_run_id"] + "/" + i.PreviousHistory()
}

// PreviousHistory returns the replication id that a server had before it was promoted or loaded a snapshot, or "".
func (i Info) PreviousHistory() string {
	if id := i["master_replid2"]; strings.Trim(id, "0") != "" {
		return id
	}
	return ""
}

// Continues reports whether a server that was promoted or restarted has all changes up to a position.
func (i Info) Continues(history string, offset int64) bool {
	return history != "" && history == i.PreviousHistory() && offset < i.Number("second_repl_offset")
}

// StartedEmpty reports whether a master says that it has loaded no data. Redis reports that since version 7.0, and not
// for an append-only file.
func (i Info) StartedEmpty() bool {
	return i["rdb_last_load_keys_loaded"] == "0" && i["aof_enabled"] == "0" && i.PreviousHistory() == ""
}

// shares reports whether a replication id is a server's current or previous one.
func (i Info) shares(history string) bool {
	return history != "" && (history == i["master_replid"] || history == i.PreviousHistory())
}

// Related reports whether two servers have a common replication history.
func (i Info) Related(other Info) bool {
	return other.shares(i["master_replid"]) || other.shares(i.PreviousHistory())
}

// PromotedFrom reports whether a server is a master that has branched off another one's history.
func (i Info) PromotedFrom(master Info) bool {
	return i["role"] == "master" && i["run_id"] != master["run_id"] && master.shares(i.PreviousHistory())
}

// WroteSincePromotion reports whether a former replica has accepted writes as a master.
func (i Info) WroteSincePromotion() bool {
	return i.Number("master_repl_offset") >= i.Number("second_repl_offset")
}

// Replicas returns the addresses of the attached replicas, from lines such as slave0:ip=10.0.0.2,port=6379.
// Imports and other tools that report no port are left out.
func (i Info) Replicas() (addrs []string) {
	for n := range i.Number("connected_slaves") {
		if fields := i.values(fmt.Sprint("slave", n)); fields.Number("port") != 0 {
			addrs = append(addrs, net.JoinHostPort(fields["ip"], fields["port"]))
		}
	}
	return addrs
}

// Calls returns how often a command was called, from a line such as cmdstat_config|get:calls=2,usec=40.
func (i Info) Calls(command string) int64 {
	return i.values("cmdstat_" + command).Number("calls")
}

// values parses a field of the form a=1,b=2.
func (i Info) values(field string) Info {
	values := Info{}
	for pair := range strings.SplitSeq(i[field], ",") {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}
	return values
}

// Name returns the kind of server and its version.
func (i Info) Name() string {
	if version := i["valkey_version"]; version != "" {
		return "Valkey " + version
	}
	return "Redis " + i["redis_version"]
}

// AtLeast reports whether the server has the commands of a version of Redis. Valkey has those of Redis 7.2.
func (i Info) AtLeast(major, minor int) bool {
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

// Databases returns the databases that have keys, from lines such as db0:keys=12,expires=3,avg_ttl=0.
func (i Info) Databases() []Database {
	var found []Database
	for name := range i {
		digits, ok := strings.CutPrefix(name, "db")
		number, err := strconv.Atoi(digits)
		if keys := i.values(name).Number("keys"); ok && err == nil && keys > 0 {
			found = append(found, Database{Number: number, Keys: keys})
		}
	}
	slices.SortFunc(found, func(a, b Database) int { return a.Number - b.Number })
	return found
}

package monitoring

import (
	"strconv"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/placement"
)

// primary reports whether this cluster is a standby. If so, it returns the address of a plain port of the primary
// cluster, which ROLE reports as the master.
func (s *Info) primary() (address string, standby bool) {
	m := s.Backend.Topology().Map
	if m == nil {
		return "", false
	}
	followed, err := placement.ParseFollowed(m.Settings.Follow)
	if err != nil { // the setting is empty
		return "", false
	}
	return followed.Addrs[0], true
}

// RoleName returns the role as HELLO reports it.
func (s *Info) RoleName() string {
	if _, standby := s.primary(); standby {
		return "replica"
	}
	return "master"
}

// Role answers ROLE in Redis's format. A node of a standby cluster reports itself as a replica ("slave") of the primary
// cluster, with the state of the replication link. Any other node reports itself as a master, with its replicas. All
// replication offsets are zero.
func (s *Info) Role(r *control.Request) {
	if primary, standby := s.primary(); standby {
		host, port := control.HostPort(primary)
		info := s.Backend.Info()
		if current := valueOf(info, "master_host"); current != "" { // the node in the setting may have been replaced
			host = current
			port, _ = strconv.Atoi(valueOf(info, "master_port")) // it is from a checked address
		}
		r.W.ArrayHeader(5)
		r.W.BulkString("slave")
		r.W.BulkString(host)
		r.W.Int(int64(port))
		r.W.BulkString(linkState(info))
		r.W.Int(0)
		return
	}
	replicas := s.replicas()
	r.W.ArrayHeader(3)
	r.W.BulkString("master")
	r.W.Int(0)
	r.W.ArrayHeader(len(replicas))
	for _, address := range replicas {
		host, port := control.HostPort(address)
		r.W.StringArray(host, strconv.Itoa(port), "0")
	}
}

// linkState returns the state of a standby's link to its primary cluster as ROLE names it: "connect" while the link is
// down, "sync" during a full copy, and otherwise "connected". It derives the state from the fields of INFO.
func linkState(info []InfoSection) string {
	switch {
	case valueOf(info, "master_link_status") == "down":
		return "connect"
	case valueOf(info, "master_sync_in_progress") == "1":
		return "sync"
	}
	return "connected"
}

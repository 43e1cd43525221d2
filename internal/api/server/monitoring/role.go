package monitoring

import (
	"strconv"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/placement"
)

// primary returns a plain port of the cluster of which this one is a standby.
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

// Role is ROLE.
func (s *Info) Role(r *control.Request) {
	if primary, standby := s.primary(); standby {
		host, port := control.HostPort(primary)
		r.W.ArrayHeader(5)
		r.W.BulkString("slave")
		r.W.BulkString(host)
		r.W.Int(int64(port))
		r.W.BulkString(linkState(s.Backend.Info()))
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

// linkState returns ROLE's name for the state of replication that INFO reports.
func linkState(info []InfoSection) string {
	switch {
	case valueOf(info, "master_link_status") == "down":
		return "connect"
	case valueOf(info, "master_sync_in_progress") == "1":
		return "sync"
	}
	return "connected"
}

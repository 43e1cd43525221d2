package server

import (
	"strconv"

	"github.com/katakv/katakv/internal/placement"
)

// primary returns a plain port of the cluster of which this one is a standby.
func (s *Server) primary() (address string, standby bool) {
	m := s.config.Backend.Topology().Map
	if m == nil {
		return "", false
	}
	followed, err := placement.ParseFollowed(m.Settings.Follow)
	if err != nil { // the setting is empty
		return "", false
	}
	return followed.Addrs[0], true
}

// roleName returns the role as HELLO reports it.
func (s *Server) roleName() string {
	if _, standby := s.primary(); standby {
		return "replica"
	}
	return "master"
}

// role is ROLE.
func (r *request) role() {
	if primary, standby := r.server.primary(); standby {
		host, port := hostPort(primary)
		r.w.ArrayHeader(5)
		r.w.BulkString("slave")
		r.w.BulkString(host)
		r.w.Int(int64(port))
		r.w.BulkString(linkState(r.server.config.Backend.Info()))
		r.w.Int(0)
		return
	}
	replicas := r.server.replicas()
	r.w.ArrayHeader(3)
	r.w.BulkString("master")
	r.w.Int(0)
	r.w.ArrayHeader(len(replicas))
	for _, n := range replicas {
		r.w.ArrayHeader(3)
		r.w.BulkString(n.host)
		r.w.BulkString(strconv.Itoa(n.port))
		r.w.BulkString("0")
	}
}

// linkState returns ROLE's name for the state of replication that INFO reports.
func linkState(info []InfoSection) string {
	state := "connected"
	for _, section := range info {
		for _, field := range section.Fields {
			switch field {
			case InfoField{"master_link_status", "down"}:
				return "connect"
			case InfoField{"master_sync_in_progress", "1"}:
				state = "sync"
			}
		}
	}
	return state
}

package server

import (
	"fmt"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
)

// keyspaceInfo returns the section Keyspace of INFO. named says that the client has asked for it by name.
func (s *Server) keyspaceInfo(named bool) (fields []InfoField) {
	count := s.keys.Recent
	if named {
		count = s.keys.Current
	}
	for db, t := range count(s.ctx).Databases {
		if t.Keys > 0 {
			fields = append(fields, InfoField{fmt.Sprintf("db%d", db), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%.0f",
				t.Keys, t.Expires, max(t.TTL, 0)/float64(max(t.Expires, 1)))})
		}
	}
	return fields
}

// countedParts returns what DBSIZE covers on this port, for all databases.
func (s *Server) countedParts(t *router.Topology) (parts []activity.Part) {
	for db := range uint8(s.databases()) {
		if db == 0 && s.database0InOneSlot(t.Map) {
			db = slot.Single
		}
		parts = append(parts, activity.Parts(t, db, s.clustered())...)
	}
	return parts
}

// databases returns the number of databases: one on the cluster port, as in Redis Cluster.
func (s *Server) databases() int {
	if s.clustered() {
		return 1
	}
	return slot.Single
}

package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/fanout"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/syntax"
)

// databaseChoice is the database that a connection uses.
type databaseChoice struct {
	clustered bool  // the cluster port has only database 0
	count     int   // see Server.databases
	zero      uint8 // see Server.DefaultDatabase
	selected  uint8 // by SELECT
	override  databaseOverride
}

// current returns the number of the database for the connection's next operation. On the plain port database 0 may lie
// in a single slot: see the setting plain-database-0.
func (d *databaseChoice) current() uint8 {
	if d.override.set {
		return d.override.database
	}
	return d.internal(d.selected)
}

// databaseOverride is the database that KATA IN chose for the present command, if set. Its number means the same on all
// ports: 0 is the sharded database.
type databaseOverride struct {
	set      bool
	database uint8
}

// inSpec is the command KATA IN.
var inSpec = kataSpec("in")

// parseIn removes KATA IN from the front of a command, and records its database.
func (d *databaseChoice) parseIn(args [][]byte) (*command.Spec, [][]byte, *katakv.Error) {
	database, spec, args, err := kata.ParseIn(args)
	d.override = databaseOverride{set: err == nil, database: database}
	return spec, args, err
}

var selectSpec, _ = command.Lookup([]byte("select"))

// checkIn returns an error unless the client may SELECT the database that KATA IN has chosen. Users are commonly
// confined to one database by denying them SELECT. The directive databases does not apply: tools visit all of them.
func (c *collector) checkIn() *katakv.Error {
	database := c.db.override.database
	mayBeDenied := c.identity.restricted || c.server.renames != nil
	if !mayBeDenied || database == c.db.selected {
		return nil
	}
	args := [][]byte{[]byte(selectSpec.Name), syntax.Number(uint64(database))}
	if !c.server.renames.Translate(args) {
		return katakv.Errorf(katakv.CodeNoPermission, "the 'select' command is renamed or disabled")
	}
	return c.identity.checkAccess(selectSpec, args)
}

// internal returns the number that operations use for a database that the client selected.
func (d *databaseChoice) internal(selected uint8) uint8 {
	if selected == 0 {
		return d.zero
	}
	return selected
}

// parseSelect returns the database that SELECT chooses, or the error. The cluster port allows only database 0, as Redis
// Cluster does.
func (d *databaseChoice) parseSelect(args [][]byte) (selected uint8, err *katakv.Error) {
	n, err := command.ParseDatabase(args[1])
	switch {
	case err != nil:
		return 0, err
	case n != 0 && d.clustered:
		return 0, errSelectClustered
	case !command.DatabaseExists(n) || int(n) >= d.count:
		return 0, command.ErrNoDatabase
	}
	return uint8(n), nil
}

// selectedAfter returns the database that is selected after a command of a transaction, given the one before it. Only a
// valid SELECT changes it.
func (d *databaseChoice) selectedAfter(q queuedCommand, selected uint8) uint8 {
	if q.spec.Name == "select" {
		if chosen, err := d.parseSelect(q.args); err == nil {
			return chosen
		}
	}
	return selected
}

// DefaultDatabase returns the number that operations use for database 0 of this port.
func (s *Server) DefaultDatabase(m *placement.Map) uint8 {
	if !s.clustered() && m.Settings.PlainDatabase0 == placement.DatabaseSingle {
		return slot.Single
	}
	return 0
}

// selectDatabase is SELECT index.
func (r *request) selectDatabase() {
	selected, err := r.db.parseSelect(r.Args)
	if r.Failed(err) {
		return
	}
	r.setDatabase(selected)
	r.OK()
}

var errSelectClustered = katakv.Errorf(katakv.CodeInvalid, "SELECT is not allowed in cluster mode")

func (r *request) setDatabase(selected uint8) {
	r.db.selected = selected
	r.status.withInfo(func(s *connInfo) { s.database = selected })
}

// keyspace returns the database of the request. Clients of a Redis Cluster ask every node, so the cluster port lists
// only the slots that this node leads, except after KATA IN.
func (r *request) keyspace() fanout.Database {
	return fanout.Database{
		Port: r.server.keyspace, Number: r.db.current(), Topology: r.Topology,
		LocalOnly: r.server.clustered() && !r.db.override.set,
		Conn:      r,
	}
}

// countedRanges returns the slot ranges that DBSIZE covers on this port, for all databases.
func (s *Server) countedRanges(t *router.Topology) (ranges []activity.ShardRange) {
	for db := range uint8(s.databases()) {
		if db == 0 {
			db = s.DefaultDatabase(t.Map)
		}
		ranges = append(ranges, activity.ShardRanges(t, db, s.clustered())...)
	}
	return ranges
}

// databases returns the number of databases: one on the cluster port, as in Redis Cluster.
func (s *Server) databases() int {
	if s.clustered() {
		return 1
	}
	if d := s.config.Directives; d != nil {
		return d.Databases
	}
	return slot.Single
}

package monitoring

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/api/server/clusterinfo"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/ops/redisdata/bgsave"
	"github.com/katakv/katakv/internal/placement"
)

// InfoConfig names the sources of INFO.
type InfoConfig struct {
	Backend  Backend
	Port     Port
	Recorder *Recorder

	Version, RedisVersion, Mode string
	Clustered                   bool
	TCPPort                     int
	MaxConnections              *atomic.Int64
	// LimitedBytes, unless nil, returns the size that a limit of all databases applies to.
	LimitedBytes func() (bytes int64, counted bool)
	// Savers is nil unless the node writes snapshots.
	Savers *bgsave.Cluster
}

// Backend is the node as INFO uses it.
type Backend interface {
	clusterinfo.Backend
	Topology() *router.Topology
	Channels() *channels.Hub
	Tracking() *tracking.Table
	// Info returns the node's own sections of INFO, in order.
	Info() []InfoSection
}

// Port is the Redis port as INFO uses it.
type Port interface {
	ClientCounts() ClientCounts
	ClientBytes() int64
	DefaultDatabase(*placement.Map) uint8
}

// ClientCounts are the numbers in the section Clients of INFO.
type ClientCounts struct{ Connected, Blocked, BlockingKeys, InputBytes, ReplyBytes int }

// InfoSection is one section of INFO, such as "Replication".
type InfoSection struct {
	Name   string
	Fields []InfoField
}

// InfoField is one line of INFO.
type InfoField struct {
	Name, Value string
}

// Info answers INFO and ROLE for one port.
type Info struct {
	InfoConfig
	started time.Time
	// runID differs after each start, as in Redis. Exporters detect by it that the counters have restarted at zero.
	runID [20]byte
}

// NewInfo returns the Info of a port that starts now.
func NewInfo(config InfoConfig) *Info {
	s := &Info{InfoConfig: config, started: config.Recorder.now()}
	_, _ = rand.Read(s.runID[:]) // never fails
	return s
}

// nonDefaultSections are the sections that INFO shows only if it is asked for them by name, or for all or everything,
// as in Redis.
var nonDefaultSections = []string{"commandstats", "latencystats"}

// KeyCounter supplies the section Keyspace. named is set if the client has requested this section by name, and then the
// keys are counted anew. Otherwise a recent count may be reused, so that monitoring tools that poll INFO cost little.
type KeyCounter func(named bool) activity.Count

// sectionNames has the arguments of INFO, in lower case.
type sectionNames map[string]bool

func requestedSections(args [][]byte) sectionNames {
	wanted := sectionNames{"default": len(args) == 1}
	for _, arg := range args[1:] {
		wanted[strings.ToLower(string(arg))] = true
	}
	return wanted
}

func (s sectionNames) shows(name string) bool {
	name = strings.ToLower(name)
	return s[name] || s["all"] || s["everything"] || s["default"] && !slices.Contains(nonDefaultSections, name)
}

// Report answers INFO [section ...]. As in Redis, "all" and "everything" select every section. Without arguments, or
// with "default", the per-command statistics are omitted.
func (s *Info) Report(r *control.Request, count KeyCounter) {
	wanted := requestedSections(r.Args)
	var parts []string
	keyspace := func() []InfoField { return keyspaceInfo(count(wanted["keyspace"])) }
	for _, section := range s.infoSections(wanted.shows, keyspace) {
		if wanted.shows(section.Name) {
			parts = append(parts, section.text())
		}
	}
	r.W.Verbatim("txt", strings.Join(parts, "\r\n"))
}

// infoSections returns the sections of INFO: those of this Redis port for which shown is true, and all that the node
// supplies. Sections with the same name are merged. If both have a field with the same name, the node's value wins.
func (s *Info) infoSections(shown func(name string) bool, keyspace func() []InfoField) []InfoSection {
	ofNode := s.Backend.Info()
	sections := s.ownInfo(shown, keyspace, cmp.Or(valueOf(ofNode, "master_repl_offset"), "0"))
	for _, theirs := range ofNode {
		at := slices.IndexFunc(sections, func(own InfoSection) bool { return own.Name == theirs.Name })
		if at < 0 {
			sections = append(sections, theirs)
			continue
		}
		sections[at].Fields = mergeFields(sections[at].Fields, theirs.Fields)
	}
	return sections
}

// mergeFields merges the node's fields of an INFO section (theirs) into the port's (own). A field with the same name is
// replaced in place, which preserves Redis's order, and other fields are appended.
func mergeFields(own, theirs []InfoField) []InfoField {
	for _, field := range theirs {
		at := slices.IndexFunc(own, func(f InfoField) bool { return f.Name == field.Name })
		if at < 0 {
			own = append(own, field)
		} else {
			own[at] = field
		}
	}
	return own
}

// ownInfo returns the sections of INFO that the Redis port produces itself, in Redis's order. It computes only those
// for which shown is true, since some are expensive. offset is this node's replication offset.
func (s *Info) ownInfo(shown func(name string) bool, keyspace func() []InfoField, offset string) []InfoSection {
	var sections []InfoSection
	for _, section := range []struct {
		name   string
		fields func() []InfoField
	}{
		{"Server", s.serverInfo},
		{"Clients", s.clientsInfo},
		{"Memory", s.memoryInfo},
		{"Persistence", s.persistenceInfo},
		{"Stats", s.statsInfo},
		{"Replication", func() []InfoField { return s.replicationInfo(offset) }},
		{"CPU", cpuInfo},
		{"Modules", s.modulesInfo},
		{"Commandstats", s.commandStats},
		{"Errorstats", s.errorStats},
		{"Latencystats", s.latencyStats},
		{"Cluster", s.clusterModeInfo},
		{"Keyspace", keyspace},
	} {
		if shown(section.name) {
			sections = append(sections, InfoSection{section.name, section.fields()})
		}
	}
	return sections
}

// replicas returns the addresses of this node's replicas. The plain port looks like a single server and has none.
func (s *Info) replicas() []string {
	topology := s.Backend.Topology()
	if !s.Clustered || topology.Map == nil {
		return nil
	}
	return clusterinfo.Cluster{Backend: s.Backend}.Replicas(topology)
}

// valueOf returns the value of a field in any section, or an empty string.
func valueOf(sections []InfoSection, name string) string {
	for _, section := range sections {
		for _, field := range section.Fields {
			if field.Name == name {
				return field.Value
			}
		}
	}
	return ""
}

// replicationInfo returns the section Replication of INFO, which presents this node as a Redis master and the followers
// of its shards as replicas. Each replica is listed with this node's own offset. The offsets of different nodes cover
// different shards, and exporters would report any difference as lag.
func (s *Info) replicationInfo(offset string) []InfoField {
	replicas := s.replicas()
	fields := []InfoField{{"role", "master"}, {"connected_slaves", strconv.Itoa(len(replicas))}}
	for i, address := range replicas {
		host, port := control.HostPort(address)
		fields = append(fields, InfoField{
			Name:  fmt.Sprintf("slave%d", i),
			Value: fmt.Sprintf("ip=%s,port=%d,state=online,offset=%s,lag=0", host, port, offset),
		})
	}
	return fields
}

// text returns the section in the format of INFO.
func (s *InfoSection) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s\r\n", s.Name)
	for _, f := range s.Fields {
		fmt.Fprintf(&b, "%s:%s\r\n", f.Name, f.Value)
	}
	return b.String()
}

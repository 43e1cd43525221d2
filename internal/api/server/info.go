package server

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/api/server/control"
)

// beyondDefault are the sections that INFO shows only if it is asked for them by name, or for all or everything, as in
// Redis.
var beyondDefault = []string{"commandstats", "latencystats"}

// info is INFO [section ...].
func (r *request) info() {
	if len(r.Args) == 1 {
		r.Args = append(r.Args, []byte("default"))
	}
	wanted := make(map[string]bool, len(r.Args))
	for _, arg := range r.Args[1:] {
		wanted[strings.ToLower(string(arg))] = true
	}
	shown := func(name string) bool {
		name = strings.ToLower(name)
		return wanted[name] || wanted["all"] || wanted["everything"] ||
			wanted["default"] && !slices.Contains(beyondDefault, name)
	}
	var parts []string
	for _, section := range r.server.infoSections(shown, wanted["keyspace"]) {
		if shown(section.Name) {
			parts = append(parts, section.text())
		}
	}
	r.W.Verbatim("txt", strings.Join(parts, "\r\n"))
}

// infoSections returns the server's own sections together with the node's. Sections with the same name are merged; of
// fields with the same name the node's counts.
func (s *Server) infoSections(shown func(name string) bool, recount bool) []InfoSection {
	ofNode := s.config.Backend.Info()
	sections := s.ownInfo(shown, recount, replicationOffset(ofNode))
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

// ownInfo returns the sections that the server itself knows, in Redis's order. recount asks for a new count of keys.
func (s *Server) ownInfo(shown func(name string) bool, recount bool, offset string) []InfoSection {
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
		{"CPU", processorInfo},
		{"Commandstats", s.commandStats},
		{"Errorstats", s.errorStats},
		{"Latencystats", s.latencyStats},
		{"Cluster", s.clusterModeInfo},
		{"Keyspace", func() []InfoField { return s.keyspaceInfo(recount) }},
	} {
		if shown(section.name) {
			sections = append(sections, InfoSection{section.name, section.fields()})
		}
	}
	return sections
}

// replicas returns the addresses of this node's replicas. The plain port looks like a single server and has none.
func (s *Server) replicas() []string {
	topology := s.config.Backend.Topology()
	if !s.clustered() || topology.Map == nil {
		return nil
	}
	return s.cluster.Replicas(topology)
}

// replicationOffset returns the master_repl_offset in the node's sections.
func replicationOffset(sections []InfoSection) string {
	for _, section := range sections {
		for _, field := range section.Fields {
			if field.Name == "master_repl_offset" {
				return field.Value
			}
		}
	}
	return "0"
}

// replicationInfo lists each replica with this node's own offset. The offsets of different nodes cover different
// shards, and exporters would report any difference as lag.
func (s *Server) replicationInfo(offset string) []InfoField {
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

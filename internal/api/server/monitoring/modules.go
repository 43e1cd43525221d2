package monitoring

import (
	"fmt"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/store/command"
)

// modules returns the names of the Redis modules whose commands are built in, once the node is in a cluster.
func (s *Info) modules() []string {
	if s.Backend.Topology().Map != nil {
		return command.Modules()
	}
	return nil
}

// ListModules answers MODULE LIST, and writes the same list in the reply of HELLO. KataKV loads no modules. It lists
// those whose commands are built in, with an empty path and no arguments, because clients detect features this way.
func (s *Info) ListModules(r *control.Request) {
	modules := s.modules()
	r.W.ArrayHeader(len(modules))
	for _, name := range modules {
		r.W.MapHeader(4)
		r.W.Strings("name", name)
		r.W.IntField("ver", command.ModuleVersion)
		r.W.Strings("path", "", "args")
		r.W.ArrayHeader(0)
	}
}

func (s *Info) modulesInfo() (fields []InfoField) {
	for _, name := range s.modules() {
		fields = append(fields, InfoField{"module", fmt.Sprintf(
			"name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]", name, command.ModuleVersion)})
	}
	return fields
}

package monitoring

import (
	"fmt"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/store/command"
)

// modules returns the Redis modules that are built in, once all nodes have their commands.
func (s *Info) modules() []string {
	if m := s.Backend.Topology().Map; m != nil {
		return command.Modules(m.FeatureLevel)
	}
	return nil
}

// ListModules is MODULE LIST, whose reply is also part of HELLO's.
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

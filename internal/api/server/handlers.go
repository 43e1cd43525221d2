package server

import (
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/server/clusterinfo"
	"github.com/katakv/katakv/internal/api/server/commandinfo"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/fanout"
	"github.com/katakv/katakv/internal/api/server/ft"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/command"
)

// handlerNames has the handlers of control commands, by full name. init adds those of the components.
var handlerNames = map[string]func(*request){
	"ping":     (*request).ping,
	"echo":     (*request).echo,
	"hello":    (*request).hello,
	"auth":     (*request).auth,
	"select":   (*request).selectDatabase,
	"quit":     (*request).quit,
	"reset":    (*request).reset,
	"readonly": (*request).markReadOnly, "readwrite": (*request).markReadOnly, "asking": (*request).OK,

	"multi":      (*request).multi,
	"exec":       (*request).exec,
	"discard":    (*request).discard,
	"watch":      (*request).watch,
	"unwatch":    (*request).unwatch,
	"kata|watch": (*request).kataWatch,

	"flushdb":  (*request).flush,
	"flushall": (*request).flush,

	"client|id":      (*request).clientID,
	"client|getname": (*request).clientGetName,
	"client|setname": (*request).clientSetName,
	"client|setinfo": (*request).clientSetInfo,
	"client|info":    (*request).clientInfo,
	"client|list":    (*request).clientList,

	"info":       func(r *request) { r.server.info.Report(&r.Request, r.countKeys) },
	"config|get": func(r *request) { r.server.parameters.Get(&r.Request, r.db.current()) },
	"role":       func(r *request) { r.server.info.Role(&r.Request) },
	"time":       (*request).time,
	"wait":       (*request).wait,

	"cluster|info":       (*request).clusterInfo,
	"cluster|slots":      onClusterPort((*request).clusterSlots),
	"cluster|slot-stats": onClusterPort(func(r *request) { r.keyspace().SlotStats(&r.Request) }),
	"cluster|help":       onClusterPort((*request).help),

	"publish":      (*request).publish,
	"spublish":     (*request).publish,
	"subscribe":    (*request).subscribe,
	"psubscribe":   (*request).subscribe,
	"ssubscribe":   (*request).subscribe,
	"unsubscribe":  (*request).unsubscribe,
	"punsubscribe": (*request).unsubscribe,
	"sunsubscribe": (*request).unsubscribe,

	"kata|consistency": (*request).kataConsistency,
	"kata|session":     (*request).kataSession,
	"kata|order":       (*request).kataOrder,
	"kata|crossslot":   (*request).kataCrossSlot,
	"kata|conflicts":   (*request).kataConflicts,
	"kata|last":        (*request).kataLast,
	"kata|observe":     (*request).kataObserve,
	"kata|range":       (*request).kataRange,

	"client|capa":     (*request).OK,
	"client|kill":     (*request).clientKill,
	"client|pause":    (*request).clientPause,
	"client|unpause":  (*request).clientUnpause,
	"client|unblock":  (*request).clientUnblock,
	"client|reply":    (*request).clientReply,
	"client|no-evict": (*request).clientNoEvict,
	"client|no-touch": (*request).clientNoTouch,

	"migrate": (*request).migrate,
	"move":    (*request).move,
	"swapdb":  (*request).swapDatabases,

	"lolwut":   (*request).lolwut,
	"save":     (*request).save,
	"lastsave": (*request).lastSave,
	"waitaof":  (*request).waitAOF,

	"sync":      (*request).sync,
	"replconf":  (*request).replConf,
	"replicaof": (*request).replicaOf,
	"slaveof":   (*request).replicaOf,
	"kata|http": (*request).kataHTTP,

	"config|set": func(r *request) { r.server.parameters.Set(&r.Request, r.db.current(), r.changedBy()...) },

	"debug|sleep":    (*request).debugSleep,
	"debug|error":    (*request).debugError,
	"debug|protocol": (*request).debugProtocol,

	"debug|set-active-expire":          (*request).OK,
	"debug|quicklist-packed-threshold": (*request).OK,

	"module|list": func(r *request) { r.server.info.ListModules(&r.Request) },

	"acl|setuser": (*request).aclSetUser,
	"acl|getuser": (*request).aclGetUser,
	"acl|deluser": (*request).aclDelUser,
	"acl|list":    func(r *request) { r.listUsers((*access.User).String) },
	"acl|users":   func(r *request) { r.listUsers((*access.User).Name) },
	"acl|whoami":  (*request).aclWhoAmI,
	"acl|cat":     (*request).aclCat,
	"acl|genpass": (*request).aclGenPass,
	"acl|dryrun":  (*request).aclDryRun,

	// These are refused except under `katakv redis-server`; see collector.resolve.
	"acl|load":     (*request).aclLoad,
	"acl|save":     (*request).aclSave,
	"shutdown":     (*request).shutdown,
	"bgsave":       (*request).backgroundSave,
	"bgrewriteaof": (*request).rewriteAOF,
}

// handlers is handlerNames by spec. Commands without a handler are data commands.
var handlers map[*command.Spec]func(*request)

// init adds the commands of the components, and fills handlers. A plain initializer would be a cycle, because EXEC
// calls other handlers. It panics unless the handlers and the command table match.
func init() {
	for name, handle := range commandinfo.Handlers {
		handlerNames[name] = func(r *request) { handle(&r.Request) }
	}
	for name, handle := range clusterinfo.Handlers {
		handlerNames[name] = onClusterPort(func(r *request) { handle(r.server.cluster, &r.Request) })
	}
	for name := range ft.Commands() {
		handlerNames[name] = (*request).search
	}
	register(fanout.Handlers, (*request).keyspace)
	register(monitoring.Handlers, func(r *request) *monitoring.Recorder { return r.server.recorder })
	register(monitoring.HotKeysHandlers, func(r *request) monitoring.HotKeys {
		s := r.server
		return monitoring.HotKeys{Context: s.ctx, Hub: s.config.Activity, Scope: s.scope(), User: r.identity.user}
	})
	register(pubsub.Handlers, func(r *request) *pubsub.Client { return r.push })
	handlers = make(map[*command.Spec]func(*request), len(handlerNames))
	add := func(s *command.Spec) {
		if s.Name == "help" && s.Refusal == "" && handlerNames[s.FullName()] == nil {
			handlerNames[s.FullName()] = (*request).help
		}
		handler := handlerNames[s.FullName()]
		if handler != nil {
			handlers[s] = handler
			return
		}
		invariant.Check(s.RunsOnShards() || s.Refusal != "" || s.Container(), "nothing answers %s", s.FullName())
	}
	for _, s := range command.All() {
		add(s)
		for _, sub := range s.Subcommands {
			add(sub)
		}
	}
	invariant.Check(len(handlers) == len(handlerNames), "a handler has no command in the table")
}

// register adds the commands of a component. of returns the instance that answers a request.
func register[C any](commands control.Handlers[C], of func(*request) C) {
	for name, handle := range commands {
		handlerNames[name] = func(r *request) { handle(of(r), &r.Request) }
	}
}

func (r *request) help() { commandinfo.Help(&r.Request) }

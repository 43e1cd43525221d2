package server

// toolHandlers are those [handlerNames] that tools use more than applications.
var toolHandlers = map[string]func(*request){
	"client|capa":         (*request).ok,
	"client|kill":         (*request).clientKill,
	"client|pause":        (*request).clientPause,
	"client|unpause":      (*request).clientUnpause,
	"client|unblock":      (*request).clientUnblock,
	"client|reply":        (*request).clientReply,
	"client|no-evict":     (*request).acceptOnOff,
	"client|no-touch":     (*request).clientNoTouch,
	"client|getredir":     (*request).clientGetRedir,
	"client|trackinginfo": (*request).clientTrackingInfo,
	"client|tracking":     (*request).clientTracking,
	"client|caching":      (*request).clientCaching,

	"command|getkeysandflags": (*request).commandGetKeysAndFlags,

	"migrate": (*request).migrate,
	"move":    (*request).move,
	"swapdb":  (*request).swapDatabases,

	"lolwut":   (*request).lolwut,
	"save":     (*request).ok,
	"lastsave": (*request).lastSave,
	"waitaof":  (*request).waitAOF,

	"config|set":       (*request).configSet,
	"config|resetstat": (*request).configResetStat,

	"commandlog|get":   onNamedLog((*request).logGet),
	"commandlog|len":   onNamedLog((*request).logLen),
	"commandlog|reset": onNamedLog((*request).logReset),
	"commandlog|help":  (*request).help,

	"monitor":       (*request).startMonitor,
	"hotkeys|start": (*request).hotKeysStart,
	"hotkeys|stop":  (*request).hotKeysStop,
	"hotkeys|get":   (*request).hotKeysGet,
	"hotkeys|reset": (*request).hotKeysReset,
	"hotkeys|help":  (*request).help,

	"slowlog|get":   onSlowLog((*request).logGet),
	"slowlog|len":   onSlowLog((*request).logLen),
	"slowlog|reset": onSlowLog((*request).logReset),
	"slowlog|help":  (*request).help,

	"latency|histogram": (*request).latencyHistogram,
	"latency|latest":    (*request).latencyLatest,
	"latency|history":   (*request).latencyHistory,
	"latency|reset":     (*request).latencyReset,
	"latency|doctor":    (*request).latencyDoctor,
	"latency|help":      (*request).help,

	"memory|stats":  (*request).memoryStats,
	"memory|doctor": (*request).memoryDoctor,
	"memory|purge":  (*request).memoryPurge,
	"memory|help":   (*request).help,

	"debug|sleep":             (*request).debugSleep,
	"debug|error":             (*request).debugError,
	"debug|protocol":          (*request).debugProtocol,
	"debug|set-active-expire": (*request).ok,

	"debug|quicklist-packed-threshold": (*request).ok,
	"debug|help":                       (*request).help,

	"script|show": (*request).scriptShow,

	"module|list": (*request).emptyList,
	"module|help": (*request).help,

	"function|delete":  (*request).function,
	"function|dump":    (*request).function,
	"function|flush":   (*request).function,
	"function|list":    (*request).function,
	"function|load":    (*request).function,
	"function|restore": (*request).function,
	"function|stats":   (*request).function,
	"function|kill":    (*request).scriptKill,
	"function|help":    (*request).help,

	"cluster|myshardid":             onClusterPort((*request).clusterMyShardID),
	"cluster|replicas":              onClusterPort((*request).clusterReplicas),
	"cluster|slaves":                onClusterPort((*request).clusterReplicas),
	"cluster|slot-stats":            onClusterPort((*request).clusterSlotStats),
	"cluster|links":                 onClusterPort((*request).clusterLinks),
	"cluster|count-failure-reports": onClusterPort((*request).clusterFailureReports),
}

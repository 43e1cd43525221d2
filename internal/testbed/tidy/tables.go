package tidy

// Module is the import path of the repository's root package.
const Module = "github.com/katakv/katakv"

// tablePath is the path of this file.
const tablePath = "internal/testbed/tidy/tables.go"

// Layers are the folders of the tree, from the bottom up. A package may import packages of its own layer and of those
// below.
var Layers = []string{
	".", // the vocabulary
	"internal/base",
	"internal/placement",
	"internal/store",
	"client",
	"internal/raft",
	"internal/ops",
	"internal/node",
	"internal/api",
	"internal/lab",
	"internal/testbed",
	"bench",
	"cmd",
	"katakvtest",
	"examples",
	"test",
}

// Rule has the exceptions and restrictions of one package.
type Rule struct {
	// Pure packages have no goroutine, channel, lock, clock or global randomness, and use no process, file, socket or
	// Pebble. The simulator relies on that.
	Pure bool

	// Except are imports that a pure package may have all the same; a comment says why.
	Except []string

	// Driver is the one file of a pure package that connects it to the clock. The simulator does not run it.
	Driver string

	// Goroutines allows `go` statements.
	Goroutines bool

	// TestHelp marks a package for tests, which product code must not import.
	TestHelp bool

	// OnlyFrom are the only packages besides tests that may import this one. The layer alone would allow more.
	OnlyFrom []string
}

// Packages are the rules of the packages of the main module, by directory. A package without a rule is not pure and
// starts no goroutines.
var Packages = map[string]Rule{
	".": {Pure: true},

	"internal/base/backoff":      {Pure: true},
	"internal/base/bytesize":     {Pure: true},
	"internal/base/cast":         {Pure: true},
	"internal/base/codec":        {Pure: true},
	"internal/base/english":      {Pure: true},
	"internal/base/feature":      {Pure: true},
	"internal/base/journey":      {Pure: true},
	"internal/base/keyrange":     {Pure: true},
	"internal/base/keyevent":     {Pure: true},
	"internal/base/logqueue":     {Goroutines: true},
	"internal/testbed/memnet":    {TestHelp: true},
	"internal/base/murmur":       {Pure: true},
	"internal/base/ratelimit":    {Pure: true},
	"internal/base/panics":       {Goroutines: true},
	"internal/base/requestid":    {Pure: true},
	"internal/testbed/redisproc": {TestHelp: true, Goroutines: true},
	"internal/testbed/require":   {TestHelp: true},
	"internal/testbed/resptest":  {TestHelp: true, Goroutines: true},
	"internal/node/supervisor":   {Goroutines: true},
	"internal/base/rollback":     {Pure: true},
	"internal/base/session":      {Pure: true},
	"internal/base/slot":         {Pure: true},
	"internal/base/subcode":      {Pure: true},
	"internal/base/strictjson":   {Pure: true},
	"internal/base/workers":      {Goroutines: true},
	"internal/base/group": {Goroutines: true, OnlyFrom: []string{
		"internal/node", "internal/node/backupsource", "internal/node/membership", "internal/node/statetransfer",
		"internal/node/clientaffinity", "internal/raft/transport", "internal/api/watching",
	}},
	"internal/base/socket": {OnlyFrom: []string{
		"internal/base/tlsconfig", "internal/raft/transport",
		"internal/api/server", "internal/api/server/pubsub", "client",
		"internal/node", // its reply loop yields to the connections
	}},

	"client":      {Goroutines: true},
	"client/lock": {Goroutines: true},

	"internal/placement":         {Pure: true},
	"internal/placement/compare": {Pure: true},

	"internal/store/aof":                       {Pure: true},
	"internal/store/collection":                {Pure: true},
	"internal/store/collection/collectiontest": {TestHelp: true},
	"internal/store/command":                   {Pure: true},
	"internal/store/commandlog":                {Pure: true},
	"internal/store/command/catalog":           {Pure: true},
	"internal/store/command/cdc":               {Pure: true},
	"internal/store/command/internode":         {Pure: true},
	"internal/store/command/kata":              {Pure: true},
	"internal/store/command/keyspace":          {Pure: true},
	"internal/store/command/patch":             {Pure: true},
	"internal/store/command/scripting":         {Pure: true},
	"internal/store/command/txn":               {Pure: true},
	"internal/store/datatype":                  {Pure: true},
	"internal/store/datatype/hash":             {Pure: true},
	"internal/store/search/aggregate":          {Pure: true},
	"internal/store/search/expression":         {Pure: true},
	"internal/store/search/heap":               {Pure: true},
	"internal/store/search/highlight":          {Pure: true},
	"internal/store/search/match":              {Pure: true},
	"internal/store/search/query":              {Pure: true},
	"internal/store/search/schema":             {Pure: true},
	"internal/store/search/segment":            {Pure: true},
	"internal/store/search/text":               {Pure: true},
	"internal/store/search/vector":             {Pure: true},
	"internal/store/datatype/bloom":            {Pure: true},
	"internal/store/datatype/json":             {Pure: true},
	"internal/store/datatype/json/document":    {Pure: true},
	"internal/store/datatype/json/jsonpath":    {Pure: true},
	"internal/store/datatype/json/value":       {Pure: true},
	"internal/store/datatype/list":             {Pure: true},
	"internal/store/datatype/set":              {Pure: true},
	"internal/store/datatype/str":              {Pure: true},
	"internal/store/datatype/zset":             {Pure: true},
	"internal/store/space":                     {Pure: true},
	"internal/store/quota":                     {Pure: true},
	"internal/store/syntax":                    {Pure: true},
	// any goroutine may read the in-memory engine, as it may read one on disk
	"internal/store/engine":                  {Pure: true, Except: []string{"sync"}},
	"internal/store/engine/enginetest":       {TestHelp: true, Goroutines: true},
	"internal/store/engine/pebble":           {Goroutines: true},
	"internal/store/engine/pebble/tablemap":  {Goroutines: true},
	"internal/store/engine/pebble/spancache": {Goroutines: true},
	"internal/store/disk":                    {Goroutines: true},
	"internal/store/geo":                     {Pure: true},
	"internal/store/hyperloglog":             {Pure: true},
	"internal/store/kv":                      {Pure: true},
	"internal/store/kv/dbsize":               {Pure: true},
	"internal/store/kv/eviction":             {Pure: true},
	"internal/store/kv/expiry":               {Pure: true},
	"internal/store/kv/lookahead":            {Pure: true},
	"internal/store/kv/history":              {Pure: true},
	"internal/store/kv/inventory":            {Pure: true},
	"internal/store/kv/kvtest":               {TestHelp: true},
	"internal/store/kv/layout":               {Pure: true},
	"internal/store/kv/locks":                {Pure: true},
	"internal/store/kv/logical":              {Pure: true},
	"internal/store/kv/dirtykeys":            {Pure: true},
	"internal/store/kv/subkeycache":          {Pure: true},
	"internal/store/kv/subkeytree":           {Pure: true},
	"internal/store/kv/snapshot":             {Pure: true},
	"internal/store/kv/workspace":            {Pure: true},
	"internal/store/lcs":                     {Pure: true},
	"internal/store/lua":                     {Pure: true},
	"internal/store/rdb":                     {Pure: true},
	// a cache of compiled scripts, which does not affect results
	"internal/store/lualib": {Pure: true, Except: []string{"sync"}},

	// reads outside the core update the statistics too; in the simulator nothing runs at the same time
	"internal/store/lrustats": {Pure: true, Except: []string{"sync/atomic"}},

	// a count outside the core publishes its table, which does not affect results
	"internal/store/keycounts": {Pure: true, Except: []string{"sync/atomic"}},

	// queries and jobs share the indexes; in the simulator nothing runs at the same time
	"internal/store/search":         {Pure: true, Except: []string{"sync/atomic"}},
	"internal/store/search/block":   {Pure: true, Except: []string{"sync/atomic"}},
	"internal/store/search/indexer": {Pure: true, Except: []string{"sync", "sync/atomic"}},

	"internal/store/search/definitions": {Pure: true},
	"internal/store/search/gather":      {Pure: true},

	"internal/raft/core":                  {Pure: true},
	"internal/raft/liveness":              {Pure: true},
	"internal/raft/replica":               {Pure: true},
	"internal/raft/retained":              {Pure: true},
	"internal/raft/retained/retainedtest": {Pure: true},
	"internal/raft/transport":             {Goroutines: true},
	"internal/raft/wire":                  {Pure: true},

	"internal/ops/archive":           {Goroutines: true},
	"internal/ops/archive/archiver":  {Goroutines: true},
	"internal/ops/backup":            {Goroutines: true},
	"internal/ops/bootstrap":         {Pure: true},
	"internal/ops/affinity":          {Pure: true},
	"internal/ops/controller":        {Pure: true},
	"internal/ops/consistentcut":     {Pure: true},
	"internal/ops/feed":              {Pure: true},
	"internal/ops/redisdata/keycopy": {Goroutines: true},
	"internal/ops/bulkload":          {Goroutines: true},
	"internal/ops/recovery":          {Pure: true},
	"internal/ops/redisdata/replay":  {Goroutines: true},
	"internal/ops/redisdata/bgsave":  {Goroutines: true},
	"internal/ops/slowness":          {Pure: true},
	"internal/ops/standby":           {Pure: true},
	"internal/ops/recovery/survivor": {Goroutines: true},
	"internal/ops/usage":             {Pure: true},

	"internal/ops/archive/archivetest":      {TestHelp: true},
	"internal/ops/redisdata/keycopy/dump":   {Goroutines: true},
	"internal/ops/redisdata/keycopy/remote": {Goroutines: true},
	"internal/ops/standby/link":             {Goroutines: true},

	"internal/node":              {Goroutines: true},
	"internal/node/activity":     {Goroutines: true},
	"internal/node/archiving":    {Goroutines: true},
	"internal/node/peermemory":   {Goroutines: true},
	"internal/node/backupsource": {Goroutines: true},
	"internal/node/streamsink":   {Goroutines: true},
	"internal/node/indexing":     {Goroutines: true},
	"internal/node/membership":   {Goroutines: true},
	"internal/node/mapchange":    {Goroutines: true},
	"internal/node/spool":        {Goroutines: true},
	"internal/node/queries":      {Goroutines: true},
	"internal/node/pinning":      {Goroutines: true},
	"internal/node/blocking":     {Goroutines: true},
	"internal/node/coordinator":  {Pure: true},
	"internal/node/executor":     {Pure: true},
	"internal/node/readahead":    {Goroutines: true},
	"internal/node/reactor":      {Pure: true},
	"internal/node/backpressure": {Pure: true},
	"internal/node/pipeline":     {Pure: true},
	"internal/node/router":       {Pure: true},

	// connections share the table of keys; in the simulator nothing runs at the same time
	"internal/node/tracking": {Pure: true, Except: []string{"sync"}, Driver: "reporter.go"},

	"internal/node/router/routertest": {TestHelp: true},

	"internal/api/access":        {Pure: true},
	"internal/api/adminapi":      {Goroutines: true},
	"internal/api/admin":         {Goroutines: true},
	"internal/api/server":        {Goroutines: true},
	"internal/api/startupserver": {Goroutines: true},

	"internal/api/events":    {Pure: true},
	"internal/api/problems":  {Pure: true},
	"internal/api/discovery": {Goroutines: true},
	"internal/api/sentinel":  {Goroutines: true},

	"internal/api/server/ft":        {Goroutines: true},
	"internal/api/server/pubsub":    {Goroutines: true},
	"internal/api/server/sequencer": {Pure: true},

	"internal/lab/bench": {Goroutines: true},
	"internal/lab/chaos": {Goroutines: true},
	// Linearizable can search groups in parallel
	"internal/lab/check":        {Goroutines: true},
	"internal/lab/failover":     {Goroutines: true},
	"internal/lab/faultfs":      {Goroutines: true},
	"internal/lab/faultnet":     {Goroutines: true},
	"internal/lab/localcluster": {Goroutines: true},
	"internal/lab/tour":         {Goroutines: true},
	"internal/lab/workload":     {Pure: true},

	"internal/testbed/checktest":   {TestHelp: true},
	"internal/testbed/commandtest": {TestHelp: true, Goroutines: true},

	"internal/testbed/crashfs":    {OnlyFrom: []string{"internal/testbed/sim"}}, // and tests
	"internal/testbed/forgetful":  {OnlyFrom: []string{"internal/testbed/sim"}}, // and tests
	"internal/testbed/manual":     {TestHelp: true},
	"internal/testbed/memgroup":   {TestHelp: true},
	"internal/testbed/searchload": {Pure: true},
	"internal/testbed/sim":        {OnlyFrom: []string{"cmd/katasim"}},
	"internal/testbed/simcheck":   {Pure: true},

	"internal/testbed/simformation": {OnlyFrom: []string{"internal/testbed/sim"}},

	"internal/testbed/tidy": {TestHelp: true},

	"cmd/katakv":        {Goroutines: true},
	"cmd/katakv/daemon": {Goroutines: true},
	"cmd/katakv/gate":   {Goroutines: true},

	"cmd/katakv/reconfig": {Pure: true},
	"cmd/katakv/rediscli": {Goroutines: true},
	"cmd/katakv/contact":  {Goroutines: true},

	"cmd/katasim": {Goroutines: true},

	"katakvtest": {Goroutines: true, TestHelp: true},

	"bench/beyond":            {TestHelp: true},
	"bench/internal/beyond":   {Goroutines: true, TestHelp: true},
	"bench/steady":            {TestHelp: true},
	"bench/internal/steady":   {Goroutines: true, TestHelp: true},
	"bench/wide":              {TestHelp: true},
	"bench/internal/wide":     {Goroutines: true, TestHelp: true},
	"bench/scale":             {TestHelp: true},
	"bench/internal/scale":    {TestHelp: true},
	"bench/internal/servers":  {Goroutines: true, TestHelp: true},
	"bench/internal/traffic":  {TestHelp: true},
	"bench/internal/fio":      {TestHelp: true},
	"bench/internal/slowdisk": {TestHelp: true},

	"examples/wallet": {Goroutines: true},

	"test/chaos":         {Goroutines: true, TestHelp: true},
	"test/costs":         {TestHelp: true},
	"test/documents":     {Goroutines: true, TestHelp: true},
	"test/e2e":           {Goroutines: true, TestHelp: true},
	"test/failures":      {Goroutines: true, TestHelp: true},
	"test/harness":       {Goroutines: true, TestHelp: true},
	"test/history":       {Goroutines: true, TestHelp: true},
	"test/manual":        {Goroutines: true, TestHelp: true},
	"test/memory":        {Goroutines: true, TestHelp: true},
	"test/operation":     {Goroutines: true, TestHelp: true},
	"test/search":        {Goroutines: true, TestHelp: true},
	"test/redisserver":   {TestHelp: true},
	"test/restores":      {Goroutines: true, TestHelp: true},
	"test/realdata":      {TestHelp: true, OnlyFrom: []string{"test/realdata/dump"}},
	"test/realdata/dump": {TestHelp: true},
}

// Owner says which packages may import a dependency: an import path and everything below it, unless a longer path has
// an owner of its own. Tests may import anything.
type Owner struct {
	Path     string
	Packages []string
}

const (
	pebblePath   = "github.com/cockroachdb/pebble"
	pebbleV2Path = pebblePath + "/v2"
	raftPath     = "go.etcd.io/raft/v3"
)

// osOwners start processes or use files outside the engine and the log.
var osOwners = []string{
	"cmd/katakv", "cmd/katasim", "cmd/katakv/config", "internal/ops/archive", "internal/ops/backup",
	"internal/base/tlsconfig", "internal/base/system", "internal/base/filelock", "internal/base/freeport",
	"internal/store/engine/pebble", "internal/store/datadir", "cmd/katakv/daemon", "cmd/katakv/kubernetes",
	"internal/lab/localcluster", "internal/lab/chaos", "internal/testbed/require", "internal/testbed/tidy",
	"internal/testbed/manual", "internal/ops/bulkload", "internal/ops/redisdata/exporter",
	"internal/lab/faultnet", "internal/lab/faultfs", "internal/lab/powercut", "internal/node/indexing",
	"internal/ops/redisdata/redisfiles", "internal/lab/loopdev",
	"cmd/katakv/privileges", "cmd/katakv/contact",
	"cmd/katakv/redisconf",
}

// kernelOwners make system calls, but use no processes or files. The clock reads CLOCK_BOOTTIME, the admin interface
// reports the process's own resources, transport and server set options of sockets, and disk recognises the error of a
// full disk, which the simulator causes.
var kernelOwners = []string{
	"internal/testbed/sim", "internal/base/clock", "internal/base/socket", "internal/api/admin",
	"internal/raft/transport", "internal/api/server", "internal/api/server/monitoring", "internal/store/disk",
	"cmd/katakv/rediscli", "cmd/katakv/gate", "cmd/katakv/contact",
}

// Owners are the owners of dependencies. A third-party import without an owner is a finding. Of the standard library
// only these parts have owners.
var Owners = []Owner{
	{pebblePath, []string{
		"internal/store/engine/pebble", "internal/store/engine/pebble/tablemap",
		"internal/store/engine/pebble/spancache", "internal/api/watching",
	}},
	{pebbleV2Path + "/vfs", []string{
		"internal/store/disk", "internal/store/engine/pebble", "internal/store/engine/pebble/tablemap",
		"internal/store/raftlog", "internal/testbed/crashfs", "internal/testbed/sim",
	}},
	{raftPath, []string{"internal/raft/replica"}},
	{raftPath + "/raftpb", []string{
		"internal/store/kv/inventory", "internal/store/kv/layout",
		"internal/store/kv/kvtest", "internal/store/raftlog", "internal/raft/wire", "internal/raft/retained",
		"internal/store/kv", "internal/raft/replica", "internal/raft/core", "internal/node", "internal/testbed/sim",
	}},
	// Raft's messages are protobuf messages whose scalars are pointers, which need the helpers of protobuf.
	{"google.golang.org/protobuf", []string{
		"internal/store/raftlog", "internal/raft/wire", "internal/raft/replica",
		"internal/raft/core",
	}},
	{"github.com/prometheus", []string{"internal/api/admin"}},
	{"github.com/spf13", []string{"cmd/katakv"}},
	{"go.yaml.in/yaml", []string{"cmd/katakv/config"}},
	{"golang.org/x/sync", []string{"internal/node"}},
	{"golang.org/x/text", []string{"internal/base/textfile", "internal/ops/bulkload", "internal/store/search/text"}},
	{"go.opentelemetry.io/collector/pdata", []string{"internal/base/journey/otlp"}},
	{"github.com/google/btree", []string{
		"internal/store/engine", "internal/store/engine/memtable", "internal/store/kv/subkeytree",
		"internal/store/collection/collectiontest", "internal/store/engine/pebble/spancache", "internal/api/watching",
	}},
	{"github.com/klauspost/compress", []string{"internal/ops/archive"}},
	{"github.com/blevesearch/snowballstem", []string{"internal/store/search/text"}},
	{"github.com/klauspost/cpuid", []string{"internal/store/search/vector"}},
	{"github.com/RoaringBitmap/roaring", []string{
		"internal/store/search/indexer", "internal/store/search/match", "internal/store/search/segment",
		"internal/store/search/vector",
	}},
	{"github.com/minio/minio-go", []string{"internal/ops/archive"}},
	{"gopkg.in/ini.v1", []string{"internal/ops/archive"}}, // the parser that minio-go uses for the same file
	{"github.com/anishathalye/porcupine", []string{"internal/lab/check"}},
	{"github.com/hanwen/go-fuse", []string{"internal/lab/faultfs", "bench/internal/slowdisk"}},
	{"github.com/zeebo/xxh3", []string{
		"internal/store/command/txn", "internal/store/datatype/str", "internal/store/datatype/stream",
		"internal/store/kv/workspace", "internal/store/datatype/json/document", "internal/store/datatype/json/value",
		"internal/store/search/segment", "internal/store/search/schema", "internal/store/kv",
		"internal/store/kv/expiry",
	}},

	// localcluster asks its processes whether they are ready. daemon opens the listeners, and node and
	// membership pass one on. keycopy follows a Redis as its replicas do.
	{"net", []string{
		"internal/testbed/sim", // only the types that the server's connections have
		"internal/base/socket", "internal/base/tlsconfig", "internal/raft/transport", "internal/api/server",
		"internal/api/admin", "client", "internal/lab/localcluster", "internal/node", "cmd/katakv",
		"internal/ops/redisdata/keycopy", "internal/ops/redisdata/keycopy/remote",
		"internal/ops/redisdata/exporter", "internal/ops/redisdata/migrate",
		"internal/api/discovery", "internal/ops/standby/link", "internal/api/sentinel",
		"internal/base/freeport", "internal/api/server/control", "cmd/katakv/daemon", "cmd/katakv/kubernetes",
		"cmd/katakv/rediscli", "cmd/katakv/gate", "cmd/katakv/contact",
		"internal/api/startupserver", "cmd/katakv/config", "internal/api/adminapi", "internal/node/membership",
	}},
	{"net/http", []string{
		"examples/cdc", "examples/wallet", "cmd/katakv/kubernetes",
		"internal/api/admin", "internal/api/adminapi", "internal/api/httpapi", "internal/api/discovery",
		"internal/ops/archive",           // watches the requests of the S3 client
		"internal/ops/redisdata/keycopy", // reads a cluster's feed of changes
		"internal/lab/localcluster", "internal/ops/standby/link",
	}},
	// disk and socket use files to wait in Go's poller.
	{"os", append([]string{
		"internal/store/disk", "internal/base/socket", "internal/base/textfile", "examples/cdc", "cmd/katakv/rediscli",
		"internal/node/spool",
	}, osOwners...)},
	{"syscall", append(kernelOwners, osOwners...)},
	{"golang.org/x/sys", append(append(kernelOwners, osOwners...), "bench/internal/slowdisk")},
	{"testing", []string{"internal/testbed/require"}},
	// These pass pointers to system calls, or to an instruction of the processor, or overwrite the command line.
	{"unsafe", []string{
		"internal/base/clock", "internal/base/socket", "internal/store/disk", "internal/base/prefetch",
		"cmd/katakv/privileges", "internal/base/system",
	}},
	{"C", nil}, // the product is one static binary
	{"plugin", nil},
}

// free are parts of owned paths that every package may import: they parse text and use no descriptor.
var free = map[string]bool{"net/netip": true, "net/url": true, "net/textproto": true}
